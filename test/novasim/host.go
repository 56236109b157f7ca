package novasim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// host is a compute host: the machine, its nova-compute, and Nova's service record.
type host struct {
	cloud           *Cloud
	name            string
	number          int // the service's id below microversion 2.53
	id, hypervisor  string
	power           bool
	poweredOn       time.Time
	compute         bool      // nova-compute takes messages and sends heartbeats
	draining        bool      // it was told to stop, and finishes its rebuilds first
	boot            int       // rises whenever nova-compute starts
	cuts            int       // rises whenever the host's power is cut
	startFault      string    // see HostChange.StartFault
	resume          bool      // nova-compute starts the guests that its host has lost
	lastBeat        time.Time // of the previous nova-compute
	agentStopped    time.Time // zero unless the network agent is stopped
	firstBeat       time.Time // when the first one of the present nova-compute is due
	enabled, forced bool
	reason          string
	updated         time.Time

	guests, disks map[string]bool      // running guests, and the domains that can be started
	startedBy     map[string]Cause     // of each guest
	defined       map[string]time.Time // when Nova last wrote each domain
	// crashed are the domains that libvirt has as shut off by a crash, and stuck those paused for an I/O error.
	crashed, stuck map[string]bool
	allocated      map[string]bool // placement's allocations, by instance
	unclaimed      map[string]bool // those of them that nova-compute has not claimed
	rebuilding     int             // slots taken
	mostRebuilding int
	unplugged      []*attempt // rebuilds that wait for a thread for Neutron's event
	waiting        []func()   // rebuilds that wait for a slot
	hung           []func()
	outgoing       []*move   // live migrations, in the order of their queue
	queue          []letter  // messages that nobody takes while nova-compute is dead
	unread         []letter  // messages that a nova-compute got while it was stopping
	stopped        time.Time // when nova-compute was told to stop

	queueDeleted     bool     // casts vanish until nova-compute starts
	deadConnection   bool     // the broker still delivers to a nova-compute that has lost its power
	connections      int      // rises whenever a connection dies
	unacknowledged   int      // how many of the queue's first messages the dead connection holds
	brokerNode       int      // to which its nova-compute is connected, or last was
	orphanedConsumer bool     // the queue counts a consumer on a node of the broker that is down
	delayed          []letter // messages that an isolated node of the broker holds

	rebuildTime, claimDelay  time.Duration
	fail                     string
	failLeft                 int // how many rebuilds are still to fail; negative: all
	hang, cutOff, noUplink   bool
	burnt, noLibvirt         bool
	capacity                 int
	syncDelay                time.Duration
	arrivalFault             ArrivalFault
	address                  string
	translates, cleanupFails bool
	asksRebuilder            bool

	storage storage
	monitor MonitorState
	// isolatedAt is zero unless its monitor writes silent marks; see HostChange.Isolated.
	isolatedAt time.Time
	refusal    instancemonitor.Refusal
	marks      instancemonitor.Marks // what its monitor reports
	// remover is nil until the monitor's present process has had a GuestRequest.
	remover     *monitor.Remover
	stopRemover func()
}

func (c *Cloud) host(name string) *host {
	at, found := slices.BinarySearchFunc(c.hosts, name, func(h *host, name string) int {
		return strings.Compare(h.name, name)
	})
	if !found {
		return nil
	}
	return c.hosts[at]
}

// Powered reports whether a host has power. A host that does not exist has none.
func (c *Cloud) Powered(name string) bool {
	defer c.look()()
	h := c.host(name)
	return h != nil && h.power
}

// Up reports whether Nova has the nova-compute of a host as up.
func (c *Cloud) Up(name string) bool {
	defer c.look()()
	h := c.host(name)
	return h != nil && c.up(h)
}

// AddHost makes a compute host, up and enabled.
func (c *Cloud) AddHost(name string) error {
	defer c.lock()()
	if name == "" || c.host(name) != nil {
		return fmt.Errorf("host %q is there already, or has no name", name)
	}
	c.addHost(name)
	c.writeMarks(c.now)
	return nil
}

// DeleteService removes a host that has no instances, also from its aggregates (nova/api/openstack/compute/services.py,
// delete).
func (c *Cloud) DeleteService(id string) error {
	defer c.lock()()
	n := slices.IndexFunc(c.hosts, func(h *host) bool { return h.id == id })
	if n < 0 {
		return Refuse(404, "Service %s not found.", id)
	}
	name := c.hosts[n].name
	if slices.ContainsFunc(c.instances, func(i *instance) bool { return i.host == name && i.vmState != "deleted" }) {
		return Refuse(409, "Unable to delete compute service that is hosting instances. Migrate or delete the instances first.")
	}
	c.hosts = slices.Delete(c.hosts, n, n+1)
	for a := range c.aggregates {
		c.aggregates[a].Hosts = slices.DeleteFunc(slices.Clone(c.aggregates[a].Hosts), func(h string) bool { return h == name })
	}
	return nil
}

func (c *Cloud) addHost(name string) {
	if c.host(name) != nil {
		return
	}
	c.hosts = append(c.hosts, &host{
		name: name, number: len(c.hosts) + 1, id: UUID(c.ids), hypervisor: UUID(c.ids),
		power: true, poweredOn: c.now.Add(-firstUptime), compute: true, enabled: true, resume: c.cfg.ResumeGuests,
		lastBeat: c.now, firstBeat: c.now, updated: c.now,
		guests: map[string]bool{}, disks: map[string]bool{}, allocated: map[string]bool{},
		unclaimed: map[string]bool{}, startedBy: map[string]Cause{}, defined: map[string]time.Time{}, cloud: c,
		storage: storage{own: newStore(), used: map[string]*disk{}}, monitor: MonitorRuns,
	})
	slices.SortFunc(c.hosts, func(a, b *host) int { return strings.Compare(a.name, b.name) })
}

// HostChange changes a host; a nil or empty field leaves a thing as it is.
type HostChange struct {
	// Power is on or off. Off kills nova-compute and all guests; their disks and domains stay. On
	// starts nova-compute, unless Compute is held.
	Power string `json:"power,omitempty"`
	// Burnt is true while the machine stays off although it is powered on.
	Burnt *bool `json:"burnt,omitempty"`
	// Compute is start, stop (nova-compute finishes its rebuilds first, as after a
	// SIGTERM), kill, or held.
	Compute string `json:"compute,omitempty"`
	// Libvirt is false while libvirtd is stopped, until the next boot at most. Guests keep running, and rebuilds fail.
	Libvirt *bool `json:"libvirt,omitempty"`
	// RebuildTime and ClaimDelay are the host's own; "0s" restores the cloud's.
	RebuildTime string `json:"rebuild_time,omitempty"`
	ClaimDelay  string `json:"claim_delay,omitempty"`
	// Fail is the message with which rebuilds fail, empty for none. FailCount is how many fail, by default all.
	Fail      *string `json:"fail,omitempty"`
	FailCount int     `json:"fail_count,omitempty"`
	// Hang makes rebuilds wait at their end for as long as it is true.
	Hang *bool `json:"hang,omitempty"`
	// CutOff makes rebuilds fail after their guests were started, for as long as it is true: the database
	// is away for the write of their result, and back for that of their failure (seen on Nova 26.2).
	CutOff *bool `json:"cut_off,omitempty"`
	// CleanupFails has placement fail one request after each failed rebuild, for as long as it is true. That error
	// replaces the rebuild's own (seen on Nova 26.2).
	CleanupFails *bool `json:"cleanup_fails,omitempty"`
	// Translates is true if nova-compute words its own exceptions in another language than English.
	Translates *bool `json:"translates,omitempty"`
	// AsksRebuilder is true if nova-compute asks an evacuation's destination before it deletes an instance's files, as
	// Nova 31 does. Zed asks the instance's present host.
	AsksRebuilder *bool `json:"asks_rebuilder,omitempty"`
	// Uplink is false while the host has no connection to the tenants' networks. Its guests send, and receive only ARP.
	Uplink *bool `json:"uplink,omitempty"`
	// NetworkAgent is false while the host's network agent is stopped, also across a boot. Its guests receive only ARP.
	NetworkAgent *bool `json:"network_agent,omitempty"`
	// ResumeGuests is resume_guests_state_on_host_boot of the host's nova.conf, read when
	// nova-compute starts.
	ResumeGuests *bool `json:"resume_guests,omitempty"`
	// StartFault fails each hard reboot on the host, and each resumption after a boot, as when its storage is
	// unreachable. An empty one ends that.
	StartFault *string `json:"start_fault,omitempty"`
	// SyncDelay is the host's own Config.SyncDelay.
	SyncDelay string `json:"sync_delay,omitempty"`
	// Storage names where the host keeps root and ephemeral disks. Hosts with the same name share them. It is as if
	// the host had always had it. By default a host has a directory on its own disk.
	Storage string `json:"storage,omitempty"`
	// StorageKind goes with Storage, and holds for all of its hosts. The default is Files.
	StorageKind instancemonitor.StorageKind `json:"storage_kind,omitempty"`
	// Mounted is false while the host finds the directory on its own disk in the place of a Storage of files, also across
	// a boot. Its guests keep the files that they have open.
	Mounted *bool `json:"mounted,omitempty"`
	// StorageHangs is true while the host's monitor, and its rebuilds of instances with such disks, wait for the storage.
	StorageHangs *bool `json:"storage_hangs,omitempty"`
	// Monitor is the state of the host's instance monitor.
	Monitor MonitorState `json:"monitor,omitempty"`
	// Isolated is true while the host has no management network, until its power is cut at most. Its monitor then writes
	// silent marks. It does so also after a kill in the same change, which stands for a nova-compute without its broker.
	Isolated *bool `json:"isolated,omitempty"`
	// Refusal restarts the monitor, and has it keep guests: KeepsGuests, NoAccess or RemovalFailed. An empty one ends
	// that. The last two show only after a request for a removal. With BlockDevice, the host attaches volumes as block
	// devices, as for iSCSI.
	Refusal *instancemonitor.Refusal `json:"refusal,omitempty"`
	// Address is my_ip of the host's nova.conf. By default it is a loopback address, at which nothing is probed.
	Address string `json:"address,omitempty"`
	// Queue is purge: the broker drops what waits for nova-compute, as rabbitmqctl purge_queue does.
	Queue string `json:"queue,omitempty"`
	// Capacity is the number of instances for which the scheduler finds room, 0 for any.
	Capacity *int `json:"capacity,omitempty"`
}

// ChangeHost changes a host. It refuses a change as a whole if any part of it is impossible.
func (c *Cloud) ChangeHost(name string, change HostChange) error {
	defer c.lock()()
	h := c.host(name)
	if h == nil {
		return fmt.Errorf("no host %s", name)
	}
	rebuildTime, err := ParseDuration(change.RebuildTime, h.rebuildTime)
	if err != nil {
		return fmt.Errorf("rebuild_time: %w", err)
	}
	claimDelay, err := ParseDuration(change.ClaimDelay, h.claimDelay)
	if err != nil {
		return fmt.Errorf("claim_delay: %w", err)
	}
	syncDelay, err := ParseDuration(change.SyncDelay, h.syncDelay)
	if err != nil {
		return fmt.Errorf("sync_delay: %w", err)
	}
	if err := change.check(h); err != nil {
		return err
	}
	h.rebuildTime, h.claimDelay, h.syncDelay = rebuildTime, claimDelay, syncDelay
	h.address = cmp.Or(change.Address, h.address)
	if change.Monitor != "" {
		c.setMonitor(h, change.Monitor)
	}
	if change.Isolated != nil {
		c.setIsolated(h, *change.Isolated)
	}
	if change.Refusal != nil {
		h.refusal = *change.Refusal
		h.endMonitor()
	}
	c.changeStorage(h, change)
	if change.Fail != nil {
		h.fail, h.failLeft = *change.Fail, -1
		if change.FailCount > 0 {
			h.failLeft = change.FailCount
		}
	}
	if change.Capacity != nil {
		h.capacity = *change.Capacity
	}
	if change.ResumeGuests != nil {
		h.resume = *change.ResumeGuests
	}
	if change.StartFault != nil {
		h.startFault = *change.StartFault
	}
	if change.Burnt != nil {
		h.burnt = *change.Burnt
	}
	if change.CutOff != nil {
		h.cutOff = *change.CutOff
	}
	if change.CleanupFails != nil {
		h.cleanupFails = *change.CleanupFails
	}
	if change.Translates != nil {
		h.translates = *change.Translates
	}
	if change.AsksRebuilder != nil {
		h.asksRebuilder = *change.AsksRebuilder
	}
	if change.NetworkAgent != nil {
		c.setNetworkAgent(h, *change.NetworkAgent)
	}
	if change.Uplink != nil {
		c.setUplink(h, *change.Uplink)
	}
	if change.Hang != nil {
		h.setHang(*change.Hang)
	}
	if change.Queue != "" { // before nova-compute can read it
		h.purge()
	}
	if change.Libvirt != nil {
		c.setLibvirt(h, *change.Libvirt)
	}
	c.changePower(h, change)
	c.changeCompute(h, change.Compute)
	return nil
}

// check returns an error if a word is unknown, or if the change is impossible on the host.
func (change HostChange) check(h *host) error {
	power := h.power && change.Power == "" || change.Power == "on"
	switch {
	case !slices.Contains([]string{"", "on", "off"}, change.Power):
		return fmt.Errorf("power: %q is neither on nor off", change.Power)
	case !slices.Contains([]string{"", "start", "stop", "kill", "held"}, change.Compute):
		return fmt.Errorf("compute: %q is none of start, stop, kill, held", change.Compute)
	case change.Queue != "" && change.Queue != "purge":
		return fmt.Errorf("queue: %q is not purge", change.Queue)
	case !slices.Contains(monitorStates, change.Monitor):
		return fmt.Errorf("monitor: %q is none of %v", change.Monitor, monitorStates[1:])
	case change.Compute == "start" && !power:
		return fmt.Errorf("host %s has no power", h.name)
	case change.Compute == "start" && h.draining && change.Power != "off":
		return fmt.Errorf("nova-compute of %s is still stopping", h.name)
	}
	return nil
}

func (h *host) setHang(on bool) {
	h.hang = on
	if on {
		return
	}
	hung := h.hung
	h.hung = nil
	for _, goOn := range hung {
		goOn()
	}
}

func (c *Cloud) changePower(h *host, change HostChange) {
	switch {
	case change.Power == "off" && h.power:
		h.power, h.marks, h.isolatedAt = false, instancemonitor.Marks{}, time.Time{}
		h.cuts++
		h.endMonitor()
		if h.compute {
			c.keepConnection(h)
		}
		c.killCompute(h)
		for id := range h.guests {
			c.byID[id].down = c.now
		}
		h.guests, h.crashed, h.stuck = map[string]bool{}, nil, nil
	case change.Power == "on" && !h.power && !h.burnt:
		h.power, h.poweredOn, h.noLibvirt = true, c.now, false
		if change.Compute == "" {
			c.startLater(h, c.cfg.BootTime)
		}
	}
}

func (c *Cloud) changeCompute(h *host, to string) {
	switch to {
	case "start":
		c.startCompute(h)
	case "kill":
		c.killCompute(h)
	case "stop":
		if h.compute {
			h.lastBeat = c.beat(h)
			h.compute, h.draining, h.stopped = false, h.rebuilding > 0, c.now
			boot := h.boot
			c.after(stopTime, func() {
				if h.draining && h.boot == boot {
					c.killCompute(h)
				}
			})
		}
	}
}

const (
	// stopTime is how long a nova-compute that is told to stop has for its rebuilds. Then it ends in the middle of them
	// (graceful_shutdown_timeout since Nova 33; older ones have a minute).
	stopTime = 3 * time.Minute
	// silence is how long the broker still gives messages to a connection on which it hears nothing: two to three
	// intervals of a minute (RabbitMQ, rabbit_heartbeat.erl).
	silence = 150 * time.Second
	// wrapperPoll is how often TripleO's wrapper asks Nova: see Config.StartWrapper.
	wrapperPoll = 10 * time.Second
)

// ParseDuration reads a duration of the control API. An empty text gives was. A negative duration is an error.
func ParseDuration(text string, was time.Duration) (time.Duration, error) {
	if text == "" {
		return was, nil
	}
	d, err := time.ParseDuration(text)
	if err == nil && d < 0 {
		return 0, fmt.Errorf("%s is negative", text)
	}
	return d, err
}

// killCompute ends nova-compute. The rebuilds that it worked on stay as they are for ever:
// nothing in Nova takes them up again (case B).
func (c *Cloud) killCompute(h *host) {
	h.deliverAgain()
	h.lastBeat = c.beat(h)
	h.compute, h.draining = false, false
	h.boot++ // so that startLater does not start it any more
	h.rebuilding, h.waiting, h.hung, h.unplugged, h.outgoing = 0, nil, nil, nil, nil
}

// startCompute is init_host. nova-compute destroys the guests that were evacuated from its host. If nova.conf says so,
// it starts the guests that the host has lost. Then it reads the messages that waited in its queue (case C).
func (c *Cloud) startCompute(h *host) {
	if h.compute {
		return
	}
	if c.away || c.writes.frozen { // nova-compute comes up when it can read and write its evacuation records
		c.startLater(h, time.Second)
		return
	}
	if c.cfg.StartWrapper && h.forced {
		c.startLater(h, wrapperPoll)
		return
	}
	if h.noLibvirt { // init_host fails, and systemd starts nova-compute again
		c.disableItself(h, "Failed to connect to libvirt: Connection refused")
		c.startLater(h, time.Second)
		return
	}
	c.enableItself(h)
	// nova/service.py starts the heartbeats after init_host, five seconds later.
	h.compute, h.firstBeat = true, c.now.Add(min(firstBeat, c.cfg.ReportInterval/2))
	h.boot++
	h.queueDeleted, h.deadConnection, h.unacknowledged = false, false, 0
	c.connect(h)
	defer c.because(Cause{Action: ComputeStart, Host: h.name, Started: c.now})()
	c.initInstances(h, c.destroyEvacuated(h))
	if h.resume {
		c.resumeGuests(h)
	}
	c.startSyncing(h)
	queue := h.queue
	h.queue = nil
	for _, l := range queue {
		h.takeQueued(l)
	}
}

// takeQueued has nova-compute execute a message that has waited for it.
func (h *host) takeQueued(l letter) {
	c := h.cloud
	c.cause = l.cause
	c.cause.Host, c.cause.Started, c.cause.Queued = h.name, c.now, l.sent
	l.take()
}

// startLater starts nova-compute after a while, unless it is started or killed meanwhile.
func (c *Cloud) startLater(h *host, pause time.Duration) {
	if pause == 0 {
		c.startCompute(h)
		return
	}
	h.boot++
	boot := h.boot
	c.after(pause, func() {
		if h.boot == boot {
			c.startCompute(h)
		}
	})
}

// destroyEvacuated destroys the guests that were evacuated from a host, whether they have arrived elsewhere or not, and
// makes their records completed. Of several records of one instance only the newest becomes completed, because Nova
// keeps them in a dict by instance (nova/compute/manager.py, _destroy_evacuated_instances). An older record is left for
// the next start, and may then destroy a guest that has come back (case N). It gives the newest record of each
// evacuated instance, by the instance's id.
func (c *Cloud) destroyEvacuated(h *host) map[string]*migration {
	uncompleted := []nova.Status{nova.StatusAccepted, nova.StatusPreMigrating, nova.StatusDone}
	newest := map[string]*migration{}
	for _, m := range c.migrations {
		if m.Source == h.name && m.Kind == Evacuation && slices.Contains(uncompleted, m.Status) {
			newest[m.of.id] = m
		}
	}
	for _, m := range c.migrations {
		if newest[m.of.id] != m {
			continue
		}
		c.deleteCopy(m.of, h)
		c.deleteOldDisk(m, h)
		if !m.of.deleted { // for a deleted instance, Nova does not get this far
			delete(h.allocated, m.of.id)
			c.set(m, nova.StatusCompleted)
		}
	}
	return newest
}

// resumeGuests is the start of nova-compute with resume_guests_state_on_host_boot. It boots each instance that Nova has
// on the host and that ran when the host lost its power, even if it is evacuated a moment later
// (nova/compute/manager.py, _init_instance). An instance in error stays off. One whose start fails is put in error,
// with neither an action nor a fault (_resume_guests_state).
func (c *Cloud) resumeGuests(h *host) {
	for _, i := range c.instances {
		ran := slices.Contains([]string{"active", "rescued", "resized"}, i.vmState)
		switch {
		case !ran, !c.isOff(i, h), i.taskState == "deleting":
		case i.rebootFault != "", h.startFault != "":
			i.err(c, i.taskState, i.fault)
		default:
			c.run(i, h)
		}
	}
}

// isOff reports whether Nova has an instance on a host that has its disk, but does not run its guest.
func (c *Cloud) isOff(i *instance, h *host) bool {
	return i.host == h.name && !i.deleted && h.disks[i.id] && !h.guests[i.id]
}

// run boots a guest of an instance on a host.
func (c *Cloud) run(i *instance, h *host) {
	h.define(i)
	i.up, i.counters, i.arrivedOff, i.stoppedOff = c.now, Counters{}, false, false
	i.ranOn = append(i.ranOn, h.name)
	c.addGuest(i, h)
}

// addGuest has a host run a guest of an instance. If another guest of it runs elsewhere, that is a split brain.
func (c *Cloud) addGuest(i *instance, h *host) {
	h.guests[i.id], h.startedBy[i.id], i.causes.Started = true, c.cause, c.cause
	delete(h.crashed, i.id)
	delete(h.stuck, i.id)
	on := c.guestsOf(i)
	if i.deleted || len(on) == 1 {
		return
	}
	b := c.breach(SplitBrain, i, "", "runs on %s", strings.Join(on, " and on "))
	b.Host = h.name
	for _, name := range on {
		if name != h.name {
			b.Causes = append(b.Causes, c.host(name).startedBy[i.id])
		}
	}
}

// letter is a message to a nova-compute that has not read it.
type letter struct {
	take, lost func()
	cause      Cause
	sent       time.Time
}

// cast gives a message to a host's nova-compute: at once, or when nova-compute runs again. A nova-compute that is
// stopping gets messages from the broker, but reads none. If the message is lost with it, lost is called, unless that
// is nil.
func (h *host) cast(take, lost func()) {
	l := letter{take, lost, h.cloud.cause, h.cloud.now}
	if h.compute {
		take()
	} else {
		h.deliver(l)
	}
}

// deliver has the broker pass on a message that nova-compute has not taken at once.
func (h *host) deliver(l letter) {
	switch {
	case h.compute:
		defer h.cloud.because(l.cause)()
		h.takeQueued(l)
	case h.cloud.broker.fault == NodeIsolated:
		h.delayed = append(h.delayed, l)
	case h.queueDeleted:
		h.lose([]letter{l})
	case h.draining:
		h.unread = append(h.unread, l)
	default:
		h.queue = append(h.queue, l)
		if h.deadConnection {
			h.unacknowledged = len(h.queue)
		}
	}
}

// deliverAgain has the broker put the messages back into the queue that nova-compute has not acknowledged.
func (h *host) deliverAgain() {
	h.queue = append(h.queue, h.unread...)
	h.unread = nil
}

// endStop is the end of a nova-compute that stops in good order. While it closes its connection to the broker, it
// acknowledges the messages that came meanwhile, and they are lost (case K; in oslo_messaging/_drivers/impl_rabbit.py,
// close waits for an answer, and reads all messages before it). If the broker has heard nothing for too long, it has
// closed the connection before, and delivers them again.
func (c *Cloud) endStop(h *host) {
	h.draining = false
	if c.now.Sub(h.stopped) > silence {
		h.deliverAgain()
	}
	h.unread = h.lose(h.unread)
}

// lose calls lost for each message. It gives an empty list.
func (h *host) lose(letters []letter) []letter {
	for _, l := range letters {
		if i := h.cloud.byID[l.cause.Instance]; i != nil {
			i.causes.Dropped = l.cause
		}
		if l.lost != nil {
			l.lost()
		}
	}
	return nil
}
