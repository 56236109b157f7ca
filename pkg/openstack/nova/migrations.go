package nova

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/prefetch"
)

// Status is the status of a migration record, as Nova reports it.
type Status string

const (
	// StatusAccepted: nova-api has accepted the request (nova/compute/api.py, evacuate).
	StatusAccepted Status = "accepted"
	// StatusPreMigrating: the destination has begun (nova/compute/resource_tracker.py, _claim).
	StatusPreMigrating Status = "pre-migrating"
	// StatusDone: the destination has finished, and the instance is there (nova/compute/manager.py,
	// rebuild_instance).
	StatusDone Status = "done"
	// StatusCompleted: the source's nova-compute has restarted. It sets this status on all evacuations from its
	// host, even those still in progress (nova/compute/manager.py, _destroy_evacuated_instances).
	StatusCompleted Status = "completed"
	// StatusError: no host could take the instance (nova/conductor/manager.py, rebuild_instance).
	StatusError Status = "error"
	// StatusFailed: the destination has failed (nova/compute/manager.py, rebuild_instance).
	StatusFailed Status = "failed"

	// StatusQueued: a live migration waits for one of the source's max_concurrent_live_migrations.
	StatusQueued Status = "queued"
	// StatusPreparing: the destination prepares for a live migration (nova/compute/manager.py, _do_live_migration).
	StatusPreparing Status = "preparing"
	// StatusCancelled: a live migration was aborted, on request or by Nova's own time limit.
	StatusCancelled Status = "cancelled"
	// StatusRunning: a live migration copies the memory, or has just switched the guest over.
	StatusRunning Status = "running"
	// StatusPostCopy: a live migration has switched the guest over, and still copies the memory
	// (nova/virt/libvirt/migration.py, trigger_postcopy_switch). Nova's filter by status is exact.
	StatusPostCopy Status = "running (post-copy)"

	// StatusConfirming: nova-api has asked the source to confirm a resize (nova/compute/api.py, confirm_resize).
	StatusConfirming Status = "confirming"
	// StatusConfirmed: the source has done so (nova/compute/resource_tracker.py, drop_move_claim_at_source).
	StatusConfirmed Status = "confirmed"
	// StatusReverting: nova-api has asked the destination to revert a resize (nova/compute/api.py, revert_resize).
	StatusReverting Status = "reverting"
	// StatusReverted: the destination has destroyed its guest, and asks the source to start one. The status remains
	// when the source has done so (nova/compute/resource_tracker.py, drop_move_claim_at_dest).
	StatusReverted Status = "reverted"
)

// Migration is a record of GET /os-migrations, usually of an evacuation.
type Migration struct {
	ID       int
	Instance string
	// Live is true for a live migration, and Evacuation for an evacuation.
	Live, Evacuation bool
	// Source and Dest are the compute hosts. Dest is empty until the destination has begun, and always if a policy
	// hides it.
	Source  string
	Dest    string
	Status  Status
	Created time.Time
	// Updated is when Nova last changed the record. It is zero if Nova never has.
	Updated time.Time
}

// Open reports whether the evacuation may still be in progress, which is possible even in StatusCompleted.
func (m Migration) Open() bool {
	return m.Status == StatusAccepted || m.Status == StatusPreMigrating || m.Status == StatusCompleted
}

// AwaitsSource reports whether the source's nova-compute has yet to complete the evacuation. When it starts, it destroys
// its own guest of the instance.
func (m Migration) AwaitsSource() bool {
	return m.Status == StatusAccepted || m.Status == StatusPreMigrating || m.Status == StatusDone
}

// DecisionHost returns the host that was last asked to confirm or revert a resize, or "" if none was.
func (m Migration) DecisionHost() string {
	switch m.Status {
	case StatusConfirming, StatusReverted:
		return m.Source
	case StatusReverting:
		return m.Dest
	}
	return ""
}

// migration is a record in Nova's JSON.
type migration struct {
	ID       int       `json:"id"`
	Instance string    `json:"instance_uuid"`
	Type     string    `json:"migration_type"`
	Source   string    `json:"source_compute"` // null if a policy hides it
	Dest     string    `json:"dest_compute"`
	Status   Status    `json:"status"`
	Created  timestamp `json:"created_at"`
	Updated  timestamp `json:"updated_at"`
}

func (m migration) id() string {
	if m.ID == 0 || m.Instance == "" {
		return ""
	}
	return strconv.Itoa(m.ID)
}

// Evacuations lists the evacuation records with host as source or destination that were created at or after since,
// newest first. A zero since selects all. since is on Nova's clock (see Skew), and is truncated to whole seconds.
//
// Nova's changes-since filter is unsuitable: it compares the last update, and a stuck record is not updated.
func (c *Client) Evacuations(ctx context.Context, host string, since time.Time) ([]Migration, error) {
	return c.evacuations(ctx, "list evacuation records of "+host, url.Values{"host": {host}}, since)
}

// EvacuationsOf lists all evacuation records of an instance, newest first.
func (c *Client) EvacuationsOf(ctx context.Context, id string) ([]Migration, error) {
	return c.evacuations(ctx, "list evacuation records of instance "+id, url.Values{"instance_uuid": {id}}, time.Time{})
}

// evacuations lists the evacuation records of a host or of an instance.
func (c *Client) evacuations(ctx context.Context, op string, query url.Values, since time.Time) ([]Migration, error) {
	query.Set("migration_type", "evacuation")
	return c.completeMigrations(ctx, op, query, since, allPages)
}

// completeMigrations is migrations for the records of a host or of an instance, and never omits one silently. Every
// list on which a decision depends goes through it.
//
// If the cell's database is unavailable, Nova returns an empty page with status 200 (see Listing). A non-empty page
// is complete, because all records of a host or instance are in one cell. After an empty page, the query is
// repeated with a microversion below 2.59, at which Nova returns an error if the database is unavailable
// (nova/compute/api.py, get_migrations; seen on Nova 26.2). That query fails for any cell that is down. If it is only
// another one, a second page has to confirm the first.
//
// Most hosts have no evacuation records when they fail. So until a host is known to have some, its two queries for them
// are sent concurrently.
func (c *Client) completeMigrations(
	ctx context.Context, op string, query url.Values, since time.Time, enough func(page []migration) bool,
) ([]Migration, error) {
	host, id := query.Get("host"), query.Get("instance_uuid")
	paged, unpaged := request{op: op, query: query}, request{op: op, query: maps.Clone(query), maxVersion: noPages}
	listUnpaged := func(ctx context.Context) ([]Migration, error) {
		records, _, err := c.migrations(ctx, unpaged, since, allPages)
		return records, err
	}
	confirm := func() ([]Migration, error) { return listUnpaged(ctx) }
	ofEvacuations := host != "" && query.Get("migration_type") == "evacuation"
	if _, hasSome := c.evacuated.Load(host); ofEvacuations && !hasSome {
		var stop func()
		confirm, stop = prefetch.Start(ctx, listUnpaged)
		defer stop()
	}
	records, empty, err := c.migrations(ctx, paged, since, enough)
	if err != nil || !empty {
		if err == nil && ofEvacuations {
			c.evacuated.Store(host, true)
		}
		return records, err
	}
	records, err = confirm()
	if host != "" && c.failedElsewhere(ctx, err, host) || id != "" && c.failedElsewhereFor(ctx, err, id) {
		records, _, err = c.migrations(ctx, paged, since, allPages)
	}
	return records, err
}

// LatestEvacuations lists up to limit of the latest evacuation records of the whole cloud, newest first. It silently
// omits unavailable cells, so no decision may depend on it.
func (c *Client) LatestEvacuations(ctx context.Context, limit int) ([]Migration, error) {
	r := request{op: "list the latest evacuation records", query: url.Values{"migration_type": {"evacuation"}}}
	records, _, err := c.migrations(ctx, r, time.Time{}, func([]migration) bool { return true })
	return records[:min(limit, len(records))], err
}

// DecidedResizes lists the resizes and cold migrations whose DecisionHost is host.
func (c *Client) DecidedResizes(ctx context.Context, host string) ([]Migration, error) {
	var decided []Migration
	for _, status := range []Status{StatusConfirming, StatusReverting, StatusReverted} { // no other type has these
		query := url.Values{"host": {host}, "status": {string(status)}}
		records, err := c.completeMigrations(ctx, "list resizes of "+host, query, time.Time{}, allPages)
		if err != nil {
			return nil, err
		}
		decided = append(decided, records...)
	}
	return slices.DeleteFunc(decided, func(m Migration) bool { return m.DecisionHost() != host }), nil
}

// noPages is the highest microversion at which Nova returns all migration records in one response.
const noPages microversion = 58

func allPages([]migration) bool { return false }

// migrations lists the records that match a query and were created at or after since, newest first. It reads no page
// after one for which enough returns true. empty is true if the last page read was empty.
func (c *Client) migrations(
	ctx context.Context, r request, since time.Time, enough func(page []migration) bool,
) (found []Migration, empty bool, err error) {
	since = since.Truncate(time.Second)
	r.path = "os-migrations"
	r.query.Set("limit", cmp.Or(r.query.Get("limit"), pageSize)) // it has no effect before 2.59
	all, err := listUntil(ctx, c, r, "migrations", func(page []migration) bool {
		empty = len(page) == 0
		return enough(page) || slices.ContainsFunc(page, func(m migration) bool { return m.Created.Before(since) })
	})
	for _, m := range all {
		switch {
		case m.Created.Before(since) || r.query.Has("migration_type") && m.Type != r.query.Get("migration_type"):
			continue
		case m.Source == "":
			return nil, false, hidden(r.op, "from which host instance "+m.Instance+" was moved",
				"os_compute_api:os-migrations:index:host")
		}
		found = append(found, Migration{
			ID: m.ID, Instance: m.Instance, Source: m.Source, Dest: m.Dest, Status: m.Status,
			Live: m.Type == "live-migration", Evacuation: m.Type == "evacuation",
			Created: m.Created.Time, Updated: m.Updated.Time,
		})
	}
	slices.SortStableFunc(found, func(a, b Migration) int {
		return cmp.Or(b.Created.Compare(a.Created), b.ID-a.ID)
	})
	return found, empty, err
}

// NewestFrom returns each instance's newest evacuation from a host.
func NewestFrom(host string, evacuations []Migration) map[string]Migration {
	newest := map[string]Migration{}
	for _, m := range evacuations {
		if m.Source == host && m.ID > newest[m.Instance].ID {
			newest[m.Instance] = m
		}
	}
	return newest
}
