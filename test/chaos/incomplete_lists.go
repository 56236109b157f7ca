package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// ---- lists that blink: queries to the cell's database are lost

// lostQueries are the queries that a failover of the cell's database, or a cut connection, loses. Nova leaves a cell
// that does not answer out of a list, and answers 200. The list is empty, or ends after a page
// (nova/compute/multi_cell_list.py, get_records_sorted). If Nova asks the cell for one instance or its actions, it
// answers 500.
type lostQueries struct {
	kind  string // servers or migrations, or empty for both
	at    string // the controller that asks, or empty for any
	lists int    // how many of the next lists are lost
	until time.Time
	share float64 // of the queries until then
}

// loseLists loses queries to the cell's database.
func (w *world) loseLists(some injector) {
	some("one list is lost", 0.5, 1, 3, func(about string) {
		w.loseQueries("a list is lost", lostQueries{kind: []string{"", "servers", "migrations"}[int(w.chance("kind "+about)*3)], lists: 1})
	})
	some("queries are lost", 0.4, 1, 2, func(about string) {
		lasts := time.Duration((0.1 + w.chance("lasts "+about)) * float64(20*time.Second))
		w.loseQueries("queries are lost for seconds", lostQueries{until: time.Now().Add(lasts), share: 0.2 + 0.8*w.chance("share "+about)})
	})
	w.env.mu.Lock()
	defer w.env.mu.Unlock()
	w.env.losesFirst = w.chance("the first look is lost") < 0.4
}

func (w *world) loseQueries(what string, l lostQueries) {
	w.count(what)
	s := w.env
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lostQueries = append(s.lostQueries, l)
}

// loseFirstLists loses the first lists that a new owner of a host asks for.
func (p *process) loseFirstLists(host string) {
	w := p.w
	w.env.mu.Lock()
	loses := w.env.losesFirst
	w.env.mu.Unlock()
	if about := w.nth("first look " + p.id + " " + host); loses && w.chance(about) < 0.3 {
		w.loseQueries("a new owner's first lists are lost", lostQueries{at: p.node.name, lists: 1 + int(w.chance("lists "+about)*3)})
	}
}

// isQueryLost reports whether the query of a request to Nova is lost.
func (d novaDirect) isQueryLost(kind, about string) bool {
	w, s := d.w, d.w.env
	s.mu.Lock()
	defer s.mu.Unlock()
	for n := range s.lostQueries {
		l := &s.lostQueries[n]
		switch {
		case l.kind != "" && l.kind != kind, l.at != "" && l.at != d.at:
		case l.lists > 0 && kind != singleQuery:
			l.lists--
			return true
		case time.Now().Before(l.until) && w.chance(about) < l.share:
			return true
		}
	}
	return false
}

// truncateIfLost returns a list. If a query for it is lost, the list is empty, or ends after some entries.
func truncateIfLost[T any](d novaDirect, kind, about string, list []T, err error) ([]T, error) {
	if about = d.w.nthMoment("list " + d.at + " " + kind + " " + about); err != nil || !d.isQueryLost(kind, about) {
		return list, err
	}
	page := 0
	if d.w.chance("page "+about) < 0.3 {
		page = int(d.w.chance("pages "+about) * float64(len(list)))
	}
	d.w.log("Nova shows %d of %d: the %s", page, len(list), about)
	return list[:page], nil
}

// singleQuery is the kind of a query for one thing.
const singleQuery = "single"

// failIfLost fails if the query for one thing is lost.
func (d novaDirect) failIfLost(about string) error {
	if about = d.w.nthMoment("single " + d.at + " " + about); !d.isQueryLost(singleQuery, about) {
		return nil
	}
	return &nova.Error{Op: about, Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
}

// Servers returns the instances that the role and the cell show. It completes the list as nova.Client does.
func (d novaDirect) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	if d.w.guards.noListProof || d.w.guards.noByID {
		l, err := d.listing(ctx, host)
		if d.w.guards.noByID && err == nil && len(l.Servers) < len(l.OnHost) {
			return nil, &nova.Error{Op: "list", Kind: nova.ErrAnswered, Message: "the list lacks an instance"}
		}
		return l.Servers, err
	}
	servers, err := nova.ReconcileLists(ctx, host, d.listing, d.Server)
	if err == nil && !d.w.guards.noFaultsByID {
		d.faults.Complete(ctx, host, servers, d.Server)
	}
	for _, i := range servers {
		if i.Partial {
			d.w.env.noteHidden(i.ID)
		}
	}
	return servers, err
}

// listing returns Nova's two lists of a host's instances.
func (d novaDirect) listing(ctx context.Context, host string) (l nova.Listing, err error) {
	all, err := d.lists().Servers(ctx, host)
	all = slices.DeleteFunc(all, func(i nova.Server) bool { return d.w.env.isUnreadable(i.ID) })
	if d.w.guards.noFaultsByID || d.w.chance("nova-api has cell0's database") < 0.5 {
		for n := range all {
			all[n].Fault, all[n].FaultDetail, all[n].Exception = "", "", nova.Exception{}
		}
	}
	if l.Servers, err = truncateIfLost(d, "servers", host, all, err); err != nil {
		return l, err
	}
	l.OnHost, _ = d.InstanceIDsOn(ctx, host)
	return l, d.failIfLost("hypervisor of " + host)
}

// provenComplete returns evacuation records. If some are missing, nova.Client asks for all of them
// in a way in which a lost query is an error.
func (d novaDirect) provenComplete(about string, all []nova.Migration, err error) ([]nova.Migration, error) {
	records, err := truncateIfLost(d, "migrations", about, all, err)
	if err != nil || len(records) == len(all) || d.w.guards.noListProof {
		return records, err
	}
	return all, d.failIfLost("records of " + about)
}

// Rebuilding returns the instances that the role and the cell show.
func (d novaDirect) Rebuilding(ctx context.Context, host string) ([]string, error) {
	all, err := d.lists().Rebuilding(ctx, host)
	ids, err := truncateIfLost(d, "servers", host, all, err)
	if len(ids) < len(all) {
		ids = nil // the list has one page, which is one query
	}
	return ids, err
}

// Evacuations returns the records that the role and the cell show.
func (d novaDirect) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	records, err := d.lists().Evacuations(ctx, host, since)
	return d.provenComplete(host, records, err)
}

// EvacuationsOf returns the records that the role and the cell show.
func (d novaDirect) EvacuationsOf(ctx context.Context, id string) ([]nova.Migration, error) {
	records, err := d.lists().EvacuationsOf(ctx, id)
	return d.provenComplete(id, records, err)
}

// Server fails if the query to the cell is lost.
func (d novaDirect) Server(ctx context.Context, id string) (nova.Server, error) {
	if err := d.failIfLost(id); err != nil {
		return nova.Server{}, err
	}
	if d.w.env.isUnreadable(id) {
		return nova.Server{}, &nova.Error{Op: id, Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
	}
	return d.Direct.Server(ctx, id)
}

// Actions fails if the query to the cell is lost.
func (d novaDirect) Actions(ctx context.Context, id string) ([]nova.Action, error) {
	if err := d.failIfLost(id); err != nil {
		return nil, err
	}
	return d.Direct.Actions(ctx, id)
}

// RebuildEvents fails if the query to the cell is lost.
func (d novaDirect) RebuildEvents(ctx context.Context, id string, created time.Time) (nova.RebuildEvents, error) {
	if err := d.failIfLost(id); err != nil {
		return nova.RebuildEvents{}, err
	}
	return d.Direct.RebuildEvents(ctx, id, created)
}

// EvacuateActions fails if the query to the cell is lost.
func (d novaDirect) EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error) {
	if err := d.failIfLost(id); err != nil {
		return nil, err
	}
	return d.Direct.EvacuateActions(ctx, id, since)
}
