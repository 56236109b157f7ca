package nova

import (
	"context"
	"net/http"
	"net/url"
	"strings"
)

// The queries in this file show whether a rebuild could succeed now, without requesting one.

// Dependency is a service that Nova calls during an evacuation.
type Dependency string

// The dependencies, by the names that operators know.
const (
	Keystone  Dependency = "Keystone"
	Placement Dependency = "placement"
	Neutron   Dependency = "Neutron"
	Cinder    Dependency = "Cinder"
)

// CheckPlacement asks placement for allocation candidates, as Nova's scheduler does. The scheduler reports any failure
// of that request as "No valid host" (nova/scheduler/manager.py, select_destinations). Placement may still answer
// other queries then.
func (c *Client) CheckPlacement(ctx context.Context) error {
	_, err := c.do(ctx, request{op: "ask placement for allocation candidates", service: placement,
		path: "allocation_candidates", query: url.Values{"resources": {"MEMORY_MB:1"}, "limit": {"1"}}})
	return err
}

// CheckNeutron lists one port.
func (c *Client) CheckNeutron(ctx context.Context) error {
	_, err := c.do(ctx, request{op: "list a port", service: network, path: "v2.0/ports",
		query: url.Values{"fields": {"id"}, "limit": {"1"}}})
	return err
}

// IsServerError reports whether a service, or its proxy, has responded that it fails (5xx).
func IsServerError(err error) bool {
	return details(err).Code >= http.StatusInternalServerError && !IsDenied(err)
}

// VolumeStatus is the status of a Cinder volume, such as in-use.
type VolumeStatus string

// Attachable reports whether Cinder lets another host attach a volume that an instance has. It refuses while the volume
// is backing-up, uploading, retyping, extending, attaching, detaching or in maintenance (cinder/volume/api.py,
// _attachment_reserve; seen on Cinder 21). An unknown, empty status is no obstacle.
func (s VolumeStatus) Attachable() bool {
	return s == "" || s == "in-use" || s == "reserved" || s == "available" || s == "downloading"
}

// InError reports whether the volume stays unattachable until an operator resets its status. This is
// Cinder's own test (cinder/volume/api.py, attachment_create).
func (s VolumeStatus) InError() bool { return strings.Contains(string(s), "error") }

// VolumeStatuses returns the statuses of volumes by ID, with one request for every 50. It omits those that Cinder does
// not list.
func (c *Client) VolumeStatuses(ctx context.Context, volumes []string) (map[string]VolumeStatus, error) {
	listed, err := c.summariesOf(ctx, volumes)
	if err != nil {
		return nil, err
	}
	statuses := map[string]VolumeStatus{}
	for _, v := range listed {
		statuses[v.ID] = VolumeStatus(v.Status)
	}
	return statuses, nil
}
