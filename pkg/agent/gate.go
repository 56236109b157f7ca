package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Errors of Wait when its context ends.
var (
	// ErrHeld: instances have not left the host yet, or no supervisor has released it.
	ErrHeld = errors.New("the host is still being evacuated")
	// ErrUnknown: neither the records nor Nova could be asked, or they do not know the host.
	ErrUnknown = errors.New("cannot determine whether the host is being evacuated")
)

// suspicion is the error of a poll that could not determine the host's state, but found a sign of a fencing.
type suspicion struct{ error }

func (s suspicion) Unwrap() error { return s.error }

// Gate keeps nova-compute from starting on a fenced host until the host's instances have left it, and a supervisor has
// released it. When nova-compute starts, it destroys the guests and the disks of all instances whose evacuation has
// begun, even of those that are not elsewhere yet (nova/compute/manager.py, _destroy_evacuated_instances). Then it
// executes the requests in its RPC queue. The gate reads the records. If they are unreachable it queries Nova, which
// shows the instances but not the release.
type Gate struct {
	// Host is any name of the host: Nova's, the cluster's, or the machine's own.
	Host string
	// Node gives the cluster's name of this machine, or an empty name if nobody can tell. It may be nil.
	Node    func(ctx context.Context) string
	Records cib.Records
	// Members tells whether the records can be trusted: until a node
	// has joined the cluster, its CIB is from before its fencing.
	Members interface {
		View(ctx context.Context) (cluster.View, error)
	}
	// Nova may be nil.
	Nova interface {
		Services(ctx context.Context) ([]nova.Service, error)
		Servers(ctx context.Context, host string) ([]nova.Server, error)
	}
	// OpenUnknown is the time after which the gate opens although neither
	// the records nor Nova could be asked. With 0 the gate stays closed.
	OpenUnknown time.Duration
	// Stamp lets the gate open in an unknown state if it has opened before in this boot, and nothing suggests a
	// fencing. It may be nil.
	Stamp *Stamp
	// Override is the command with which an operator writes Stamp while the state is unknown.
	Override string
	// Poll is the pause between two looks.
	Poll time.Duration
	// Attest tells the cluster whether the gate holds nova-compute back. Without that,
	// no instance is evacuated from a host that is on. It is nil if there is no cluster.
	Attest func(ctx context.Context, holds bool) error
	// Say is called with the reason for waiting, whenever that changes.
	Say func(string)
}

// lostTime is how long a gate stays closed after the record that held it has vanished. An operator may have had the host
// forgotten, or the CIB has lost the record. Supervisors look for lost records every 30 s, and write them again.
const lostTime = time.Minute

// joinTime is how long the gate of a fenced host waits for the cluster before it opens on Nova's word alone. A booting
// node reaches Nova before a controller has connected to it.
const joinTime = 2 * time.Minute

// Wait returns nil when nova-compute may start.
func (g Gate) Wait(ctx context.Context) error {
	tick := time.NewTicker(g.Poll)
	defer tick.Stop()
	said, began := "", time.Now()
	joinDeadline := began.Add(joinTime)
	untold := ""
	var last error
	var heldBy *cib.Stored // the record that has held the gate last, at heldAt
	var heldAt time.Time
	stampRevoked := false // the stamp should be gone, but could not be removed
	for {
		found, err := g.look(ctx)
		held := found.why
		if found.record != nil {
			heldBy, heldAt = found.record, time.Now()
		} else if err == nil && held == "" && time.Since(heldAt) < lostTime && g.lost(ctx, heldBy) {
			held = "its record has disappeared, and may be restored within a minute"
		} else if found.unreleased && time.Now().Before(joinDeadline) {
			held = "Nova has the host as fenced, and only the cluster knows whether it is released; the gate waits up to " +
				"two minutes for the cluster"
		}
		blocked := held != "" || errors.As(err, new(suspicion))
		if blocked && !stampRevoked {
			stampRevoked = !g.removeStamp()
		}
		// An interrupted poll may have missed a record.
		stampApplies := g.Stamp != nil && !blocked && !stampRevoked && ctx.Err() == nil
		switch {
		case err != nil && ctx.Err() != nil && last != nil:
			return last // this look was cut off, and says nothing
		case err == nil && held == "":
			g.open(ctx, true)
			return nil
		case err != nil && stampApplies && g.Stamp.isCurrent():
			g.Say(fmt.Sprintf("%v: the gate opens anyway, because it has already opened since this host booted", err))
			g.open(ctx, false)
			return nil
		case err != nil && g.OpenUnknown > 0 && time.Since(began) >= g.OpenUnknown:
			g.Say(fmt.Sprintf("%v: the gate opens anyway, because --open-if-unknown has expired", err))
			g.open(ctx, stampApplies)
			return nil
		case err == nil:
			if trouble := g.attest(ctx, true); trouble != untold && ctx.Err() == nil {
				if untold = trouble; trouble != "" {
					g.Say(trouble)
				}
			}
			err = fmt.Errorf("%w: %s", ErrHeld, held)
			began = time.Now()
		default:
			err = fmt.Errorf("%w: %w", ErrUnknown, err)
		}
		if text := err.Error(); text != said && ctx.Err() == nil {
			said = text
			g.Say(strings.TrimSuffix(text, ".") + ". " + g.advice(err, heldBy))
		}
		last = err
		select {
		case <-ctx.Done():
			return err
		case <-tick.C:
		}
	}
}

// open withdraws the attestation, and writes the stamp if asked to. A missing stamp only makes a later start wait.
func (g Gate) open(ctx context.Context, stamp bool) {
	g.attest(ctx, false)
	if !stamp || g.Stamp == nil {
		return
	}
	if err := g.Stamp.write(); err != nil {
		g.Say(fmt.Sprintf("warning: cannot record that the gate has opened: %v", err))
	}
}

// removeStamp reports whether the stamp is gone.
func (g Gate) removeStamp() bool {
	if g.Stamp == nil {
		return true
	}
	err := g.Stamp.remove()
	if err != nil {
		g.Say(fmt.Sprintf("warning: cannot record that the gate is closed: %v", err))
	}
	return err == nil
}

// advice tells the operator how to get past a gate that waits because of err. heldBy may be nil.
func (g Gate) advice(err error, heldBy *cib.Stored) string {
	const ifSafe = "nova-compute waits until the cluster or Nova responds. If 'nova-evac status' on a controller shows " +
		"no evacuation of this host, "
	host := g.Host
	if heldBy != nil {
		host = heldBy.Host
	}
	switch {
	case errors.Is(err, ErrHeld) && heldBy != nil && heldBy.Err == nil && !heldBy.Unfinished():
		return fmt.Sprintf("nova-compute waits until a supervisor has checked that its start is harmless. If none runs, "+
			"run 'nova-evac admit %s' on a controller.", host)
	case errors.Is(err, ErrHeld):
		return fmt.Sprintf("nova-compute waits until the instances have moved. To return the host to service with "+
			"those that remain, run 'nova-evac admit %s' on a controller.", host)
	case errors.As(err, new(suspicion)):
		return "nova-compute waits, because this host may be fenced. Run 'nova-evac status' on a controller. If it shows " +
			"no evacuation of this host, add --open-if-unknown=1s to the gate's options, and restart nova-compute."
	case g.Stamp == nil:
		return ifSafe + "add --open-if-unknown=1s to the gate's options, and restart nova-compute."
	}
	return ifSafe + fmt.Sprintf("run '%s' here to let it start.", g.Override)
}

// lost reports whether a record has vanished, or has gone back to an earlier fencing. The record of an evacuated host
// stays until its nova-compute runs.
func (g Gate) lost(ctx context.Context, was *cib.Stored) bool {
	all, err := g.Records.Query(ctx)
	r, found := cib.Find(all, was.Host)
	return err == nil && (!found || r.ID != was.ID || r.Gen < was.Gen)
}

// attest calls Attest, and gives its error as a text. Until the cluster is told, the evacuation waits.
func (g Gate) attest(ctx context.Context, holds bool) string {
	if g.Attest == nil {
		return ""
	}
	if err := g.Attest(ctx, holds); err != nil {
		return fmt.Sprintf("cannot notify the cluster that the gate is closed: %v", err)
	}
	return ""
}

// Look returns the reason why nova-compute may not start; held is empty if
// it may. An error says that neither the records nor Nova could be asked.
func (g Gate) Look(ctx context.Context) (held string, err error) {
	found, err := g.look(ctx)
	return found.why, err
}

// closure is why a gate is closed. The zero closure is an open gate.
type closure struct {
	why    string
	record *cib.Stored // nil if Nova has told why
	// unreleased is true if Nova would open the gate of a fenced host, whose cluster may yet become reachable.
	unreleased bool
}

func (g Gate) look(ctx context.Context) (closure, error) {
	found, err := g.records(ctx)
	if err == nil || g.Nova == nil {
		return found, err
	}
	found, other := g.nova(ctx)
	if other != nil {
		return closure{}, errors.Join(err, other)
	}
	hasCluster := g.Attest != nil && !errors.Is(err, exec.ErrNotFound)
	found.unreleased = found.unreleased && hasCluster
	return found, nil
}

func (g Gate) records(ctx context.Context) (closure, error) {
	view, err := g.Members.View(ctx)
	if err == nil && !view.Quorum {
		err = fmt.Errorf("%w: this node's partition has no quorum, so its records may be stale", cib.ErrUnavailable)
	}
	if err != nil {
		if g.Stamp != nil && g.staleRecordsSuggestFencing(ctx, view) {
			err = suspicion{fmt.Errorf("%w; an unfinished record may be this host's", err)}
		}
		return closure{}, err
	}
	all, err := g.Records.Query(ctx)
	if err != nil {
		return closure{}, err
	}
	return g.match(ctx, view, all)
}

// staleRecordsSuggestFencing reports whether records that cannot be trusted would keep the gate closed. They prove
// nothing, but they outweigh the stamp.
func (g Gate) staleRecordsSuggestFencing(ctx context.Context, view cluster.View) bool {
	all, err := g.Records.Query(ctx)
	if err != nil {
		return false
	}
	found, err := g.match(ctx, view, all)
	return err != nil || found.why != ""
}

// match finds the record that holds this host's gate. It returns a suspicion if an unfinished record may or may not be
// this host's. A finished one must be attributable: it can be months old, and of a host that is gone.
func (g Gate) match(ctx context.Context, view cluster.View, all []cib.Stored) (closure, error) {
	names, nodes := []string{g.Host}, slices.Collect(maps.Keys(view.Nodes))
	if g.Node != nil {
		if node := g.Node(ctx); node != "" {
			names = append(names, node)
		}
	}
	node, elsewhere := hostname.NodeOf(nodes, names...), true
	var unfinished []cib.Stored
	for _, r := range all {
		if r.Err == nil && !r.HoldsGate() {
			continue
		}
		on := hostname.NodeOf(nodes, r.NodeName())
		if slices.ContainsFunc(names, hostname.Of(r.Record).Matches) || node != "" && on == node {
			return holds(r), nil
		}
		if r.Err != nil || r.Unfinished() {
			unfinished, elsewhere = append(unfinished, r), elsewhere && on != ""
		}
	}
	if len(unfinished) == 0 {
		return closure{}, nil // there is no record that could be this host's
	}
	// No unfinished record has a name of this host. That is enough only if it is known which host this is.
	if g.Nova != nil {
		if held, known, err := g.sameInNova(ctx, names, unfinished); known || err != nil {
			return held, err
		}
	}
	if node != "" && elsewhere {
		return closure{}, nil // this host is a known node, and all the records are of other nodes
	}
	return closure{}, suspicion{fmt.Errorf("%s matches no record and no cluster node, and %s, which may be this host, "+
		"is being evacuated: set the gate's host parameter to this host's name in Nova",
		strings.Join(names, ", "), hostname.Hosts(unfinished))}
}

// holds says why a record keeps nova-compute from starting.
func holds(r cib.Stored) closure {
	if r.Err != nil {
		return closure{why: r.Err.Error(), record: &r}
	}
	return closure{record: &r, why: fmt.Sprintf("%d of %d instances have moved from %s; %s", r.Done, r.Total, r.Host,
		cmp.Or(r.Status.String(), "its record is "+string(r.Phase)))}
}

// sameInNova asks Nova whether one of the records is of this host. known
// is false if Nova does not know this host, or the host of a record.
func (g Gate) sameInNova(ctx context.Context, names []string, records []cib.Stored) (
	held closure, known bool, err error) {
	services, err := g.Nova.Services(ctx)
	if err != nil {
		return closure{}, false, nil // the cluster may know
	}
	cloud := hostname.NewDirectory(services, "", history.Clock{})
	for _, name := range names {
		m := cloud.Named(name)
		if m.State != hostname.Unique {
			continue
		}
		known = true
		for _, r := range records {
			of := cloud.Of(r.Record)
			switch {
			case slices.Contains(of.Names(), m.Service.Host):
				return holds(r), true, nil
			case of.State != hostname.Unique:
				known = false
			}
		}
	}
	return closure{}, known, nil
}

// fenced reports whether nova-evac has told Nova that a host is fenced.
func fenced(service nova.Service) bool { return service.ForcedDown && service.Marked() }

// nova asks Nova why nova-compute may not start: if nova-evac has
// forced the host down, some instances may still have to leave it.
func (g Gate) nova(ctx context.Context) (closure, error) {
	services, err := g.Nova.Services(ctx)
	if err != nil {
		return closure{}, err
	}
	m := hostname.NewDirectory(services, "", history.Clock{}).Named(g.Host)
	service := m.Service
	switch {
	case m.State != hostname.Unique && slices.ContainsFunc(services, fenced):
		return closure{}, suspicion{fmt.Errorf("%w; Nova has fenced hosts, and this may be one of them: set the gate's host "+
			"parameter to this host's name in Nova", m.Err())}
	case m.State != hostname.Unique:
		return closure{}, nil // a host that Nova does not know has no instances
	case service.Partial:
		return closure{}, fmt.Errorf("the cell of %s is down, so Nova has no data about the host", service.Host)
	}
	if !fenced(service) {
		return closure{}, nil
	}
	servers, err := g.Nova.Servers(ctx, service.Host)
	if err != nil {
		return closure{}, suspicion{fmt.Errorf("%s is marked as fenced in Nova, and its instances cannot be listed: %w",
			service.Host, err)}
	}
	left := 0
	for _, s := range servers {
		if s.Partial || s.Evacuable() {
			left++
		}
	}
	if left > 0 {
		return closure{why: fmt.Sprintf("Nova has %d instances on %s that still have to move", left, service.Host)}, nil
	}
	return closure{unreleased: true}, nil
}
