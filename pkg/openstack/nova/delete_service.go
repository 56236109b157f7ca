package nova

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"
)

// closedStatuses are those of the records that Nova does not count as in progress (nova/db/main/api.py,
// migration_get_in_progress_by_host_and_node).
var closedStatuses = []Status{
	StatusConfirmed, StatusReverted, StatusError, StatusFailed, StatusCompleted, StatusCancelled, StatusDone,
}

// UnclosedMigrations lists the records of all types and ages that keep Nova from deleting a host's service, newest
// first. The host is their source or their destination.
func (c *Client) UnclosedMigrations(ctx context.Context, host string) ([]Migration, error) {
	records, err := c.Migrations(ctx, host, time.Time{})
	return slices.DeleteFunc(records, func(m Migration) bool { return slices.Contains(closedStatuses, m.Status) }), err
}

// DeleteService deletes a host's nova-compute service, and with it the host's place in all aggregates. Nova refuses
// that while the host has instances or UnclosedMigrations. Stop nova-compute first: one that runs registers again at
// its next start, enabled.
func (c *Client) DeleteService(ctx context.Context, svc Service) error {
	_, err := c.do(ctx, request{
		op: "delete the service of " + svc.Host, method: http.MethodDelete,
		path: "os-services/" + url.PathEscape(svc.ID),
	})
	return err
}
