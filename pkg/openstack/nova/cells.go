package nova

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
)

// This file keeps a cell whose database is down from failing the requests about another cell. Nova serves some requests
// by querying the cells in turn, and fails at the first that does not respond (nova/compute/api.py, get_migrations,
// compute_node_get and _find_service_in_cell).

// failedElsewhere reports whether a query about a host failed for a reason other than the host's own cell: a policy
// denies it, or only another cell is down. The caller then falls back to fetching the list a second time, as both
// lists are unlikely to miss the same instance.
func (c *Client) failedElsewhere(ctx context.Context, err error, host string) bool {
	return errors.Is(err, ErrRefused) || mayBeCellFailure(err) && c.onlyAnotherCellIsDown(ctx, host)
}

// failedElsewhereFor is failedElsewhere for a query about an instance.
func (c *Client) failedElsewhereFor(ctx context.Context, err error, id string) bool {
	if !mayBeCellFailure(err) {
		return false
	}
	server, showErr := c.Server(ctx, id)
	ownCellResponds := showErr == nil && !server.Partial || errors.Is(showErr, ErrNotFound)
	return ownCellResponds && c.onlyAnotherCellIsDown(ctx, server.Host)
}

// mayBeCellFailure reports whether a request has failed as it does if a database refuses connections, or hangs.
func mayBeCellFailure(err error) bool {
	return errors.Is(err, ErrAnswered) || errors.Is(err, ErrUnknownOutcome)
}

// onlyAnotherCellIsDown reports whether Nova shows a cell as down, and host is not in such a cell.
func (c *Client) onlyAnotherCellIsDown(ctx context.Context, host string) bool {
	services, err := c.Services(ctx)
	down := func(s Service) bool { return s.Partial }
	ours := func(s Service) bool { return s.Partial && s.Host == host }
	return err == nil && slices.ContainsFunc(services, down) && !slices.ContainsFunc(services, ours)
}

// hypervisorByProvider finds a host's hypervisor without Nova's list of them, which needs every cell. Placement has a
// provider of the same ID, whose name is usually the host's, with or without a domain. Nova shows a hypervisor by its
// ID unless it queries the dead cell first.
func (c *Client) hypervisorByProvider(ctx context.Context, host string) (h Hypervisor, found bool) {
	short := func(name string) string { label, _, _ := strings.Cut(name, "."); return strings.ToLower(label) }
	providers, _ := c.Providers(ctx) // without them, the error of the list stands
	for _, p := range providers {
		if short(p.Name) != short(host) {
			continue
		}
		shown, err := c.showHypervisor(ctx, "find the hypervisor of "+host, p.ID, nil)
		if err == nil && strings.EqualFold(shown.Service.Host, host) {
			return shown.hypervisor(), true
		}
	}
	return Hypervisor{}, false
}

// servicesByName is the highest microversion at which a request names a service by its host. Nova then queries only the
// host's cell (nova/compute/api.py, service_update_by_host_and_binary).
const servicesByName microversion = 52

// forceDownByName is ForceDown at that microversion, where it takes two requests. forced_down comes first: a marker on
// a service that is up would say that the host has run since its fencing.
//
// ForceUp has no such fallback, because Nova would look for the host's open evacuations in the wrong database
// (nova/api/openstack/compute/services.py, _forced_down).
func (c *Client) forceDownByName(ctx context.Context, host, disable string) error {
	put := func(action, key string, value any) error {
		_, err := c.do(ctx, request{
			op: "force down " + host, method: http.MethodPut, path: "os-services/" + action, exactly: servicesByName,
			body: map[string]any{"host": host, "binary": "nova-compute", key: value},
		})
		return err
	}
	if err := put("force-down", "forced_down", true); err != nil || disable == "" {
		return err
	}
	return put("disable-log-reason", "disabled_reason", Disabled(disable).DisabledReason)
}
