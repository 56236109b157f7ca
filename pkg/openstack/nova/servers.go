package nova

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Server is a Nova instance, with the fields that matter for evacuation.
type Server struct {
	ID   string
	Name string
	// Host is OS-EXT-SRV-ATTR:host. In an evacuation it changes after the guest has been started, and just before the
	// evacuation record becomes done (nova/compute/resource_tracker.py, finish_evacuation).
	Host string
	// VMState is OS-EXT-STS:vm_state: active, stopped, error, paused, ...
	VMState string
	// TaskState is OS-EXT-STS:task_state. It is empty if there is no task.
	TaskState string
	// PowerState is OS-EXT-STS:power_state: what nova-compute last saw of the guest.
	PowerState PowerState
	// Progress is the percentage of its memory that a live migration has copied. Nova renews it every five seconds.
	Progress int
	// Fault is the message of the instance's last fault. It is empty if there was none.
	Fault string
	// FaultDetail is the exception's text, if Fault is only its class name. See FaultCause.
	FaultDetail string
	// Exception is the meaning of the fault. Fault and FaultDetail are only for operators to read.
	Exception Exception
	// FaultAt is when Nova recorded the fault. An instance can be in error without a new one.
	FaultAt time.Time
	// Created is when Nova created the instance, and Updated when it last modified it.
	Created, Updated time.Time
	// Launched is when the guest was last spawned: when the instance was created, evacuated or otherwise rebuilt,
	// unshelved, or resized. It is on the clock of the guest's host, in whole seconds (nova/compute/manager.py,
	// _update_instance_after_spawn).
	Launched time.Time
	// NeverRan is true if Nova says that the instance's first build has not succeeded. Nova then refuses to start, reboot
	// or evacuate it (nova/compute/api.py, check_instance_state). A zero Launched does not show that.
	NeverRan bool
	// Project is the id of its project.
	Project string
	// Metadata and Tags are set by the instance's user.
	Metadata map[string]string
	Tags     []string
	// FromImage is true if the instance was created from an image, whose ID is Image. If false, the root disk is a
	// volume. If true, it may still be one; see Client.RootOnVolume.
	FromImage bool
	Image     string
	// Ephemeral is true if its flavor gives it an ephemeral disk. Swap does not count.
	Ephemeral bool
	// Volumes are the ids of the volumes that are attached to it. RootDevice is the name of its root disk, such as
	// /dev/vda.
	Volumes    []string
	RootDevice string
	// Flavor is the name of its flavor, and ExtraSpecs are the flavor's extra specs at the time when the instance was
	// made. Both are empty if a policy hides them.
	Flavor     string
	ExtraSpecs map[string]string
	// Pin is known only from Client.ServersWithPins.
	Pin Pin
	// Partial is true if only the instance's ID is known: its cell is down (since 2.69), or the host's hypervisor
	// lists it but Nova neither lists nor shows it. In the second case Fault holds Nova's error.
	Partial bool
}

// PowerState is the state of a guest in Nova's database (nova/compute/power_state.py).
type PowerState int

// The power states that nova-evac tells apart. A guest in any other state is off.
const (
	PowerUnknown  PowerState = 0
	PowerRunning  PowerState = 1
	PowerPaused   PowerState = 3
	PowerShutDown PowerState = 4
)

// Pin is the availability zone that an instance's user has asked for, and outside which the scheduler accepts no host.
type Pin struct {
	Known bool
	// Zone is empty if the instance may go to any zone.
	Zone string
}

// Evacuable reports whether Nova accepts an evacuation in the instance's vm_state (nova/compute/api.py, evacuate;
// each state was tested on Nova 26.2).
func (s Server) Evacuable() bool {
	return s.VMState == "active" || s.VMState == "stopped" || s.VMState == "error"
}

// Running reports whether Nova has the instance in a state with a guest, or does not know its state.
func (s Server) Running() bool {
	return s.Partial || slices.Contains([]string{"active", "paused", "rescued", "resized"}, s.VMState)
}

// HasGuest reports whether a guest of the instance is running or paused. Unlike Running, it finds the guest that runs
// on after a failed migration has put its instance in error. Only a host that is up keeps the power state current.
func (s Server) HasGuest() bool {
	if s.PowerState == PowerUnknown {
		return s.Running()
	}
	return s.PowerState == PowerRunning || s.PowerState == PowerPaused
}

// Settled reports whether the instance is on a host, and no move of it is in progress or has failed. It then needs no
// allocation on any other host.
func (s Server) Settled() bool {
	return s.Host != "" && s.TaskState == "" && s.VMState != "error" && s.VMState != "resized"
}

// IsUnchangedSince reports whether the instance has the host and the state that an earlier response has shown.
func (s Server) IsUnchangedSince(earlier Server) bool {
	return s.Host == earlier.Host && s.VMState == earlier.VMState && s.TaskState == earlier.TaskState &&
		s.Updated.Equal(earlier.Updated)
}

// Starting reports whether a start or a reboot of the instance is in progress.
func (s Server) Starting() bool {
	return s.TaskState == "powering-on" || strings.HasPrefix(s.TaskState, "reboot")
}

// Rebuilding reports whether the instance has the task of a rebuild, which an evacuation has too.
func (s Server) Rebuilding() bool { return strings.HasPrefix(s.TaskState, "rebuild") }

// QuotedName returns the instance's name, or its ID if it has none, for embedding in a message.
func (s Server) QuotedName() string { return record.QuoteName(cmp.Or(s.Name, s.ID)) }

// server is an instance in Nova's JSON.
type server struct {
	ID        string         `json:"id"`
	Name      string         `json:"name"`
	Host      optionalString `json:"OS-EXT-SRV-ATTR:host"` // null for an instance without a host
	VMState   string         `json:"OS-EXT-STS:vm_state"`
	TaskState string         `json:"OS-EXT-STS:task_state"`
	Power     PowerState     `json:"OS-EXT-STS:power_state"`
	Progress  int            `json:"progress"`
	Created   timestamp      `json:"created"`
	Updated   timestamp      `json:"updated"`
	Launched  launchTime     `json:"OS-SRV-USG:launched_at"`
	Project   string         `json:"tenant_id"`
	Metadata  map[string]string
	Tags      []string // since 2.26
	Fault     struct {
		serverFault
		Created timestamp
	}
	Pin optionalString `json:"pinned_availability_zone"`
	// Image is an object, or an empty string if the root disk is a volume.
	Image  json.RawMessage `json:"image"`
	Flavor struct {
		Name      string            `json:"original_name"` // since 2.47, with the rest
		Specs     map[string]string `json:"extra_specs"`
		Ephemeral int               `json:"ephemeral"`
	} `json:"flavor"`
	Volumes    []struct{ ID string } `json:"os-extended-volumes:volumes_attached"`
	RootDevice string                `json:"OS-EXT-SRV-ATTR:root_device_name"`
}

func (s server) id() string { return s.ID }

// launchTime is launched_at, which tells null from a field that the response lacks.
type launchTime struct {
	timestamp
	isNull bool
}

func (t *launchTime) UnmarshalJSON(raw []byte) error {
	t.isNull = string(raw) == "null"
	return t.timestamp.UnmarshalJSON(raw)
}

// neverRan needs Nova's own word, and states that agree with it. Nova never clears launched_at, but an instance that was
// imported into its database, or reset to active after a failed build, may serve its users without one.
func (s server) neverRan() bool {
	isUnbuilt := s.VMState == "building" || s.VMState == "error"
	hasGuest := s.Power == PowerRunning || s.Power == PowerPaused
	return s.Launched.isNull && isUnbuilt && !hasGuest
}

// check returns an error if the user's role cannot list instances by host. Nova reports no error itself: it omits
// the host field, or ignores the filter and lists the instances of all hosts.
func (s server) check(op, host string) error {
	switch {
	case s.VMState != "" && !s.Host.present:
		return hidden(op, "on which host instance "+s.ID+" is", "os_compute_api:os-extended-server-attributes")
	case s.Host.text != "" && !strings.EqualFold(s.Host.text, host):
		return hidden(op, "only the instances of one host, and lists instance "+s.ID+" of "+s.Host.text,
			"os_compute_api:servers:allow_all_filters")
	}
	return nil
}

func (s server) server() Server {
	if !s.Host.present || s.VMState == "" {
		return Server{ID: s.ID, Partial: true}
	}
	var image struct{ ID string }
	_ = json.Unmarshal(s.Image, &image) // fails for an empty string, leaving the ID empty
	var volumes []string
	for _, v := range s.Volumes {
		volumes = append(volumes, v.ID)
	}
	return Server{
		ID: s.ID, Name: s.Name, Host: s.Host.text, VMState: s.VMState, TaskState: s.TaskState, Fault: s.Fault.Message,
		FaultDetail: s.Fault.detail(), PowerState: s.Power, Progress: s.Progress, Created: s.Created.Time,
		Updated: s.Updated.Time, Launched: s.Launched.Time, Project: s.Project, Metadata: s.Metadata, Tags: s.Tags,
		FromImage: image.ID != "", Image: image.ID, Flavor: s.Flavor.Name, ExtraSpecs: s.Flavor.Specs,
		FaultAt: s.Fault.Created.Time, Exception: ReadException(s.Fault.Message, s.Fault.Details), NeverRan: s.neverRan(),
		Ephemeral: s.Flavor.Ephemeral > 0, Volumes: volumes, RootDevice: s.RootDevice, Pin: Pin{s.Pin.present, s.Pin.text},
	}
}

// onHost returns the query for a host's instances, across projects.
func onHost(host string) url.Values {
	return url.Values{"host": {host}, "all_tenants": {"1"}, "limit": {pageSize}}
}

// Rebuilding returns the IDs of a host's instances that Nova is rebuilding or evacuating, in no particular order.
// The query is cheap for Nova, because its database does the filtering.
func (c *Client) Rebuilding(ctx context.Context, host string) ([]string, error) {
	query := onHost(host)
	query.Set("status", "REBUILD")
	r := request{op: "list the instances of " + host + " that are being rebuilt", path: "servers", query: query}
	all, err := list[server](ctx, c, r, "servers")
	var ids []string
	for _, s := range all {
		ids = append(ids, s.ID)
	}
	return ids, err
}

// ServersChangedSince lists the instances of all hosts that Nova has modified since a time on its clock, except deleted
// ones. It silently omits a cell that is down.
func (c *Client) ServersChangedSince(ctx context.Context, since time.Time) ([]Server, error) {
	return c.listDetails(ctx, "list the instances that have changed", changedSince(since))
}

// ServersInError lists those of ServersChangedSince that are in error. Nova's database does the filtering.
func (c *Client) ServersInError(ctx context.Context, since time.Time) ([]Server, error) {
	query := changedSince(since)
	query.Set("status", "ERROR")
	return c.listDetails(ctx, "list the instances in error", query)
}

func changedSince(since time.Time) url.Values {
	return url.Values{"changes-since": {since.UTC().Format(time.RFC3339)}, "deleted": {"false"}, "all_tenants": {"1"},
		"limit": {pageSize}}
}

func (c *Client) listDetails(ctx context.Context, op string, query url.Values) ([]Server, error) {
	all, err := list[server](ctx, c, request{op: op, path: "servers/detail", query: query}, "servers")
	var servers []Server
	for _, s := range all {
		servers = append(servers, s.server())
	}
	return servers, err
}

// Server fetches one instance. The error is ErrNotFound if Nova reports that it does not exist.
func (c *Client) Server(ctx context.Context, id string) (Server, error) {
	one, err := get[server](ctx, c, request{op: "show instance " + id, path: serverPath(id, "")}, "server")
	if err != nil {
		return Server{}, err
	}
	return one.server(), nil
}

func serverPath(id, below string) string { return "servers/" + url.PathEscape(id) + below }

// act posts a server action.
func (c *Client) act(ctx context.Context, op, id, action string, details any, exactly microversion) error {
	_, err := c.do(ctx, request{
		op: op + " instance " + id, method: http.MethodPost, path: serverPath(id, "/action"),
		body: map[string]any{action: details}, exactly: exactly,
	})
	return err
}

// Evacuate asks Nova to rebuild an instance on dest, or on a host that the scheduler chooses if dest is empty. The
// scheduler also validates dest (since 2.29; nova/conductor/manager.py, rebuild_instance).
//
// A nil error means that Nova accepted the request; the evacuation may still fail. The error kind shows whether the
// evacuation may have begun:
//
//   - ErrNotSent: no; retry.
//   - ErrNotFound: no; the instance does not exist.
//   - ErrSourceInUse: no; Nova does not know yet that the host is dead.
//   - ErrRefused: no, and a retry will not help.
//   - ErrAnswered, ErrUnknownOutcome: possibly; check Nova before retrying.
func (c *Client) Evacuate(ctx context.Context, id, dest string) error {
	return c.evacuate(ctx, id, dest, 0)
}

// EvacuateWithDisk is like Evacuate, but the destination refuses the instance unless it can write to the instance's
// directory, or keeps its own disks in Ceph (onSharedStorage; nova/virt/libvirt/driver.py, instance_on_disk). See
// DiskMissing. An instance that has only volumes would be refused needlessly.
//
// The scheduler chooses the destination. Nova takes that flag only at a microversion in which a named host is forced.
func (c *Client) EvacuateWithDisk(ctx context.Context, id string) error {
	return c.evacuate(ctx, id, "", sharedStorageVersion)
}

// EvacuateStopped is like Evacuate, but leaves the instance stopped. The destination starts the guest and
// immediately powers it off (nova/compute/manager.py, _do_rebuild_instance). An instance in error is not stopped.
// Nova refuses the request while any nova-compute is older than 27.0; the error is ErrNotSent if nova-api itself is
// older.
func (c *Client) EvacuateStopped(ctx context.Context, id, dest string) error {
	return c.evacuate(ctx, id, dest, stoppedVersion)
}

func (c *Client) evacuate(ctx context.Context, id, dest string, exactly microversion) error {
	to := map[string]any{}
	if exactly == sharedStorageVersion {
		to["onSharedStorage"] = true
	}
	if dest != "" {
		to["host"] = dest
	}
	used := c.session.Load()
	err := c.act(ctx, "evacuate", id, "evacuate", to, exactly)
	if IsEvacuationForbidden(err) {
		c.forbidden.Store(used)
	}
	return err
}

// CanEvacuateStopped reports whether Nova's version supports EvacuateStopped. While it does not, Nova is asked
// again once a minute at most.
func (c *Client) CanEvacuateStopped(ctx context.Context) (bool, error) {
	a, err := c.versionFor(ctx, "ask for Nova's version", stoppedVersion)
	return err == nil && a.stops, err
}

// Reset sets an instance's vm_state to error or active, and clears its task state. The guest is not affected.
func (c *Client) Reset(ctx context.Context, id, vmState string) error {
	return c.act(ctx, "reset the state of", id, "os-resetState", map[string]string{"state": vmState}, 0)
}

// Stop shuts an instance down, as its user would. An instance that is not running causes ErrRefused.
func (c *Client) Stop(ctx context.Context, id string) error {
	return c.act(ctx, "stop", id, "os-stop", nil, 0)
}

// Start starts an instance that Nova has as stopped. In any other state, or with a task, it causes ErrRefused. Unlike
// Reboot, it therefore cannot hit a guest that runs.
func (c *Client) Start(ctx context.Context, id string) error {
	return c.act(ctx, "start", id, "os-start", nil, 0)
}

// Reboot performs a hard reboot: Nova recreates the guest with the same disks and starts it. This also starts a
// guest that is off although Nova shows the instance as active.
func (c *Client) Reboot(ctx context.Context, id string) error {
	return c.act(ctx, "reboot", id, "reboot", map[string]string{"type": "HARD"}, 0)
}
