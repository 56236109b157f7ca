package nova

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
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
	// ForcedDown is true if somebody has told Nova that the host is dead. Then Up is false, whatever the heartbeat
	// says.
	ForcedDown bool
	// DisabledReason is the reason that was given when the service was disabled.
	DisabledReason string
	// Updated is Nova's updated_at. Each heartbeat changes it, and each PUT, too (seen on Nova 26.2).
	Updated time.Time
	// Partial is true if the host's cell is down. Then Nova gives the host's name alone (since 2.69), and all else is
	// unknown.
	Partial bool
}

// DisabledByUs reports whether the service was disabled because its host was fenced, so that nova-evac enables it again. It is
// false if an operator has disabled it. Masakari's reason counts, because it overwrites nova-evac's.
func (s Service) DisabledByUs() bool {
	return strings.HasPrefix(s.DisabledReason, record.ReasonPrefix) || s.DisabledReason == MasakariReason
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
	all, err := list[service](ctx, c, request{
		op: "list compute services", path: "os-services", query: url.Values{"binary": {"nova-compute"}},
	}, "services")
	if err != nil {
		return nil, err
	}
	services, newest := make([]Service, 0, len(all)), time.Time{}
	for _, s := range all {
		if s.Binary != "nova-compute" {
			continue
		}
		one := Service{Host: s.Host, Partial: true}
		if s.ID != "" && s.State != "" {
			one = Service{
				ID: s.ID, Host: s.Host, Zone: s.Zone, Up: s.State == "up", Enabled: s.Status == "enabled",
				ForcedDown: s.ForcedDown, DisabledReason: s.DisabledReason, Updated: s.Updated.Time,
			}
		}
		if services = append(services, one); one.Up && one.Updated.After(newest) {
			newest = one.Updated
		}
	}
	if !newest.IsZero() {
		c.skew.beat(newest, time.Now())
	}
	return services, nil
}

// MissingServices names nova-conductor if no nova-conductor is up, and nova-scheduler likewise. Without either, no evacuation
// begins.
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
	// Status is enabled or disabled. Either takes the old reason away.
	Status *string `json:"status,omitempty"`
}

// Disabled keeps the scheduler from using a host. The reason is cut after 255 characters, which is all that Nova
// allows.
func Disabled(reason string) ServiceChange {
	r := []rune(reason)
	return ServiceChange{Status: new("disabled"), DisabledReason: new(string(r[:min(len(r), 255)]))}
}

// Enabled lets the scheduler use a host.
func Enabled() ServiceChange { return ServiceChange{Status: new("enabled")} }

// Down says that a host is dead. It also disables the host, with disable as the reason, unless that is empty.
func Down(disable string) (change ServiceChange) {
	if disable != "" {
		change = Disabled(disable)
	}
	change.ForcedDown = new(true)
	return change
}

// Up says that a host is no longer dead.
func Up() ServiceChange { return ServiceChange{ForcedDown: new(false)} }

// The reasons for which nova-evac disables hosts that are not, or no longer, fenced. Service.DisabledByUs is false for both.
const (
	// DisownedReason is the reason after Disown.
	DisownedReason = "fenced; an operator had nova-evac forget the host"
	// ReserveReason is the reason of a host that stands by. If such a host is fenced and returns, it stands by again.
	ReserveReason = "held in reserve by nova-evac"
)

// ForceDown tells Nova that a host is dead. In the same request it disables the host, with disable as the reason,
// unless that is empty. It may be repeated. Services shows whether it has had an effect.
func (c *Client) ForceDown(ctx context.Context, svc Service, disable string) error {
	return c.update(ctx, "force down "+svc.Host, svc, Down(disable))
}

// ForceUp tells Nova that a host is no longer dead, so that its heartbeat counts again. A service that is disabled
// stays so.
//
// Nova refuses this (ErrRefused, 400) while evacuation records of the host are done and not yet completed: first the
// host's nova-compute has to start. Nova checks that since 24.0. With older versions the caller has to.
func (c *Client) ForceUp(ctx context.Context, svc Service) error {
	return c.update(ctx, "force up "+svc.Host, svc, Up())
}

// Enable lets the scheduler use a host. The caller makes sure that no operator has disabled it.
func (c *Client) Enable(ctx context.Context, svc Service) error {
	return c.update(ctx, "enable "+svc.Host, svc, Enabled())
}

// HoldInReserve keeps the scheduler from using a host until Enable.
func (c *Client) HoldInReserve(ctx context.Context, svc Service) error {
	return c.update(ctx, "hold "+svc.Host+" in reserve", svc, Disabled(ReserveReason))
}

// Disown leaves a disabled host to the operator: it changes the reason, so that Service.DisabledByUs is false. The host stays
// disabled, and forced down.
func (c *Client) Disown(ctx context.Context, svc Service) error {
	return c.update(ctx, "disown "+svc.Host, svc, Disabled(DisownedReason))
}

func (c *Client) update(ctx context.Context, op string, svc Service, change ServiceChange) error {
	if svc.ID == "" {
		return &Error{Op: op, Kind: ErrNotSent,
			Message: "Nova does not show the service's id, because its cell is down"}
	}
	_, err := c.ask(ctx, request{
		op: op, method: http.MethodPut, path: "os-services/" + url.PathEscape(svc.ID), body: change,
	})
	return err
}

// noService is an id that no service has, because Nova makes its ids at random.
const noService = "00000000-0000-0000-0000-000000000000"

// MayChangeServices returns an error, of the kind ErrRefused and with the code 403, if our role may not force hosts
// down. It asks Nova to change a service that does not exist. Nova checks the policy first, and looks for the service
// after that (nova/api/openstack/compute/services.py, update).
func (c *Client) MayChangeServices(ctx context.Context) error {
	err := c.update(ctx, "ask whether services may be changed", Service{ID: noService}, Up())
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}
