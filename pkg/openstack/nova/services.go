package nova

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// Service is one nova-compute of GET /os-services.
type Service struct {
	// ID is the service's uuid.
	ID string
	// Host is Nova's name of the compute host.
	Host string
	// Zone is the availability zone that the host is in.
	Zone string
	// Up is true if Nova believes that the service runs: its heartbeat is fresh, and nobody has forced it down.
	Up bool
	// Enabled is false if the scheduler must not use the host.
	Enabled bool
	// ForcedDown is Nova's forced_down flag, which declares the host dead. It makes Up false regardless of
	// heartbeats.
	ForcedDown bool
	// DisabledReason is the reason that was given when the service was disabled. WhyDisabled decodes it.
	DisabledReason string
	// Updated is Nova's updated_at. Each heartbeat changes it, and each PUT, too (seen on Nova 26.2).
	Updated time.Time
	// Partial is true if the host's cell is down. Nova then returns only the host name (since 2.69), and the other
	// fields are unknown.
	Partial bool
}

// service is a service in Nova's JSON.
type service struct {
	ID             string    `json:"id"`
	Binary         string    `json:"binary"`
	Host           string    `json:"host"`
	Zone           string    `json:"zone"`
	State          string    `json:"state"`
	Status         string    `json:"status"`
	ForcedDown     bool      `json:"forced_down"`
	DisabledReason string    `json:"disabled_reason"`
	Updated        timestamp `json:"updated_at"`
}

func (s service) id() string {
	if s.Binary == "" || s.Host == "" {
		return ""
	}
	return s.Binary + " " + s.Host + " " + s.ID
}

// Services lists the nova-computes of all cells. The hosts of a cell that is down are Partial. Before 2.69 they are
// missing.
func (c *Client) Services(ctx context.Context) ([]Service, error) {
	services, err := c.services(ctx, "list compute services", "nova-compute")
	if mayLackKeystone(err) {
		err = c.withDependencyFailure(ctx, err, Keystone)
	}
	return services, err
}

// Conductors lists the nova-conductors. Only their IDs, hosts and heartbeats mean anything.
func (c *Client) Conductors(ctx context.Context) ([]Service, error) {
	return c.services(ctx, "list Nova's conductors", "nova-conductor")
}

// services lists the services of one kind, and notes their newest heartbeat.
func (c *Client) services(ctx context.Context, op, binary string) ([]Service, error) {
	r := request{op: op, path: "os-services", query: url.Values{"binary": {binary}}}
	all, err := list[service](ctx, c, r, "services")
	if err != nil {
		return nil, err
	}
	services, newest := make([]Service, 0, len(all)), time.Time{}
	for _, s := range all {
		if s.Binary != binary {
			continue
		}
		one := Service{Host: s.Host, Partial: true}
		if s.ID != "" && s.State != "" {
			one = Service{
				ID: s.ID, Host: s.Host, Zone: s.Zone, Up: s.State == "up", Enabled: s.Status == "enabled",
				ForcedDown: s.ForcedDown, DisabledReason: s.DisabledReason, Updated: s.Updated.Time,
			}
		}
		services = append(services, one)
		if one.Up && one.Updated.After(newest) {
			newest = one.Updated
		}
	}
	if !newest.IsZero() {
		c.skew.beat(newest, time.Now())
	}
	return services, nil
}

// MissingServices returns which of nova-conductor and nova-scheduler have no service that is up. An evacuation needs
// both.
func (c *Client) MissingServices(ctx context.Context) ([]string, error) {
	all, err := list[service](ctx, c, request{op: "list Nova's services", path: "os-services"}, "services")
	if err != nil {
		return nil, err
	}
	up := map[string]bool{}
	for _, s := range all {
		up[s.Binary] = up[s.Binary] || s.State == "up"
	}
	var missing []string
	for _, binary := range []string{"nova-conductor", "nova-scheduler"} {
		if !up[binary] {
			missing = append(missing, binary)
		}
	}
	return missing, nil
}

// ServiceChange is the body of PUT /os-services/{id}. A field that is nil changes nothing.
type ServiceChange struct {
	DisabledReason *string `json:"disabled_reason,omitempty"`
	ForcedDown     *bool   `json:"forced_down,omitempty"`
	// Status is "enabled" or "disabled". Setting either clears the previous reason.
	Status *string `json:"status,omitempty"`
}

// Disabled returns the change that stops the scheduler from using a host. The reason is truncated to Nova's limit of
// 255 characters.
func Disabled(reason string) ServiceChange {
	r := []rune(reason)
	return ServiceChange{Status: new("disabled"), DisabledReason: new(string(r[:min(len(r), 255)]))}
}

// Enabled returns the change that lets the scheduler use a host.
func Enabled() ServiceChange { return ServiceChange{Status: new("enabled")} }

// Down returns the change that sets forced_down. Unless disable is empty, it also disables the host with that
// reason.
func Down(disable string) (change ServiceChange) {
	if disable != "" {
		change = Disabled(disable)
	}
	change.ForcedDown = new(true)
	return change
}

// Up returns the change that clears forced_down.
func Up() ServiceChange { return ServiceChange{ForcedDown: new(false)} }

// ForceDown sets forced_down on a service. Unless disable is empty, the same request disables the service with that
// reason. It is idempotent; Services shows whether it took effect.
func (c *Client) ForceDown(ctx context.Context, svc Service, disable string) error {
	err := c.update(ctx, "force down "+svc.Host, svc, Down(disable))
	if errors.Is(err, ErrAnswered) && c.onlyAnotherCellIsDown(ctx, svc.Host) {
		return c.forceDownByName(ctx, svc.Host, disable)
	}
	return err
}

// ForceUp clears forced_down, so that the host's heartbeat counts again. A disabled service remains disabled.
//
// Nova refuses this (ErrRefused, 400) while evacuation records of the host are done but not yet completed: the
// host's nova-compute must restart first. Nova checks this since 24.0; with older versions the caller must.
func (c *Client) ForceUp(ctx context.Context, svc Service) error {
	return c.update(ctx, "force up "+svc.Host, svc, Up())
}

// Enable lets the scheduler use a host. The caller must ask Service.MayEnable first.
func (c *Client) Enable(ctx context.Context, svc Service) error {
	return c.update(ctx, "enable "+svc.Host, svc, Enabled())
}

// Disable keeps the scheduler from using a host, and replaces its disabled_reason. forced_down does not change.
func (c *Client) Disable(ctx context.Context, svc Service, reason string) error {
	return c.update(ctx, "disable "+svc.Host, svc, Disabled(reason))
}

// HoldInReserve disables a host with ReserveReason, until Enable is called.
func (c *Client) HoldInReserve(ctx context.Context, svc Service) error {
	return c.update(ctx, "hold "+svc.Host+" in reserve", svc, Disabled(ReserveReason))
}

// Disown hands a disabled host over to the operator, by changing the reason so that Service.Marked is false. The host
// remains disabled, and forced_down does not change.
func (c *Client) Disown(ctx context.Context, svc Service) error {
	return c.update(ctx, "disown "+svc.Host, svc, svc.Disowned())
}

// Unmark removes the marker of a fencing that is over. The host remains disabled, and forced_down does not change.
func (c *Client) Unmark(ctx context.Context, svc Service) error {
	return c.update(ctx, "remove the marker of "+svc.Host, svc, svc.Unmarked())
}

func (c *Client) update(ctx context.Context, op string, svc Service, change ServiceChange) error {
	if svc.ID == "" {
		return &Error{Op: op, Kind: ErrNotSent,
			Message: "Nova does not show the service's id, because its cell is down"}
	}
	_, err := c.do(ctx, request{
		op: op, method: http.MethodPut, path: "os-services/" + url.PathEscape(svc.ID), body: change,
	})
	return err
}

// noService is an ID that no service has, because Nova generates its IDs randomly.
const noService = "00000000-0000-0000-0000-000000000000"

// MayChangeServices returns an error of kind ErrRefused with code 403 if the user's role may not set forced_down. It
// changes nothing: it updates a nonexistent service, and Nova checks the policy before it looks the service up
// (nova/api/openstack/compute/services.py, update).
func (c *Client) MayChangeServices(ctx context.Context) error {
	err := c.update(ctx, "check whether services may be changed", Service{ID: noService}, Up())
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}
