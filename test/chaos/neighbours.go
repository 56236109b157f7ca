package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a second cluster under the same Nova

// addCluster makes a second cluster: two compute hosts, two controllers, a CIB of its own.
func (w *world) addCluster(cfg *novasim.Config) {
	s := w.env
	s.second = &world{t: w.t, seed: w.seed ^ 0x5ec0d, guards: w.guards, began: w.began, novaBegan: w.novaBegan, env: s, databaseDown: w.databaseDown, staleService: w.staleService,
		records: &store.Memory{}, nodes: map[string]*node{}, counter: map[string]int{}, fenced: map[string]time.Time{},
		actedAt: map[string]time.Time{}, attended: map[string]bool{}, forgotten: map[string]bool{},
		machines: map[string]*machine{}, names: map[string]names{}, sentBy: map[string]*process{},
		splitRecord: map[string]bool{}}
	o := s.second
	if w.hasMonitors() { // without fence devices, its supervisors would know no hosts whose monitors to ask
		o.devices.dead = map[string]bool{}
	}
	o.configure()
	if w.config.defaults { // the clusters share an API, and with it api_timeout
		o.config = w.config
	}
	o.config.purge = false // only the first cluster has commands
	kind := o.chance("names")
	for n := range 2 {
		host := fmt.Sprintf("rack-%d", n+1)
		of := names{host, []string{host}}
		if kind < 0.5 {
			host += ".y.org"
		}
		if kind < 0.25 {
			of.plugs = []string{host}
		}
		o.hosts = append(o.hosts, host)
		o.names[host] = of
		o.machines[host] = &machine{up: true, connectedAt: o.began, powerLock: make(chan struct{}, 1)}
	}
	cfg.Hosts = append(slices.Clone(cfg.Hosts), o.hosts...)
	cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 3 + int(o.chance("instances")*5), Host: o.hosts[0]},
		novasim.Batch{Count: 1, Host: o.hosts[1]})
	for n := range 2 {
		name := fmt.Sprintf("rackctl%d", n+1)
		o.nodes[name] = &node{name: name, power: true}
	}
	w.count("second cluster")
}

// startSecondCluster starts the second cluster, has its hosts die, and injects its faults.
func (w *world) startSecondCluster(schedule func(about string, after time.Duration, do func())) {
	w.cloud = w.env.first.cloud
	for _, name := range w.nodeNames()[:1+int(w.chance("supervisors")*2)] {
		schedule("second start "+name, time.Duration(w.chance("start "+name)*float64(time.Second)), func() { w.start(w.nodes[name]) })
	}
	for n, host := range w.hosts {
		if about := fmt.Sprint("second dies ", n); n == 0 || w.chance(about) < 0.4 {
			schedule(about, time.Second+time.Duration(w.chance("when "+about)*float64(chaosTime/2)), func() {
				w.count("host of the second cluster dies")
				w.hostDies(about, host)
			})
		}
	}
	for n := range int(w.chance("troubles") * 5) {
		about := fmt.Sprint("second trouble ", n)
		schedule(about, time.Duration(w.chance("when "+about)*float64(chaosTime*2/3)), func() { w.injectFault(about) })
	}
	schedule("second history", 0, func() {
		for time.Since(w.began) < chaosTime {
			time.Sleep(time.Second + 31*time.Nanosecond)
			w.snapshotCIB()
		}
	})
}

// nodeNames are the names of the controllers.
func (w *world) nodeNames() []string {
	var all []string
	for name := range w.nodes {
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}

// checkOwn notes a violation if something is done to a host of another cluster.
func (w *world) checkOwn(host, what string) {
	if w.machines[host] == nil {
		w.violate("%s, which does not belong to the cluster, is %s", host, what)
	}
}

// ForceUp notes a violation if the host is of another cluster.
func (d novaDirect) ForceUp(ctx context.Context, s nova.Service) error {
	d.w.checkOwn(s.Host, "forced up")
	return d.Direct.ForceUp(ctx, s)
}

// Enable notes a violation if the host is of another cluster.
func (d novaDirect) Enable(ctx context.Context, s nova.Service) error {
	d.w.checkOwn(s.Host, "enabled")
	d.w.checkEnable(s.Host)
	return d.Direct.Enable(ctx, s)
}

// addForeignHosts adds the hosts of the other cluster to a view, if the guard against that is off.
func (w *world) addForeignHosts(v cluster.View) {
	for _, o := range []*world{w.env.first, w.env.second} {
		if o == nil || o == w || !w.guards.noClusterScope {
			continue
		}
		for _, of := range o.names {
			v.Nodes[of.node] = cluster.Node{Remote: true}
		}
	}
}

// ---- a neighbour that evacuates: an operator, or Masakari

// neighbourRequestPrefix begins the ids of a neighbour's requests.
const neighbourRequestPrefix = "req-neighbour-"

// neighbourEvacuates has a neighbour send single instances of a dead host: some at random moments, and some
// between our list of records and our list of instances.
func (w *world) neighbourEvacuates(about string) {
	w.env.mu.Lock()
	w.env.neighbourBudget += 2
	w.env.mu.Unlock()
	for n := range 1 + int(w.chance("sends "+about)*4) {
		w.sendForeign(fmt.Sprint(about, " ", n), w.hosts[0])
		w.pause(fmt.Sprint("between ", about, " ", n), 50*time.Millisecond, 20*time.Second)
	}
}

// neighbourEvacuatesBetweenLists has the neighbour send an instance after an evacuation has listed a host's evacuation records, and
// before it lists the instances: as soon as it has the records, or as late as can be.
func (p *process) neighbourEvacuatesBetweenLists(ctx context.Context, host, when string) {
	w, s := p.w, p.w.env
	share := 0.05
	s.mu.Lock()
	may := s.neighbourBudget > 0 && ctx.Value(outsideEvacuationKey{}) == nil
	s.mu.Unlock()
	if w.guards.requiredFaults() == neighbourBetweenLists {
		share = 1
	}
	if !may {
		return
	}
	about := w.nth(p.id + " " + when + " between the lists of " + host)
	if w.chance(about) < share && w.sendForeign(about, host) {
		s.mu.Lock()
		s.neighbourBudget--
		s.mu.Unlock()
		w.count("neighbour evacuates between two lists")
	}
}

// sendForeign has a neighbour send an instance that has no task, if the host is off and Nova
// knows that. The neighbour does not look at evacuation records.
func (w *world) sendForeign(about, host string) bool {
	state := w.cloud.State()
	if w.isPoweredOn(host) || !slices.ContainsFunc(state.Hosts, func(h novasim.HostState) bool { return h.Name == host && h.ForcedDown }) {
		return false
	}
	var idle []string
	for _, i := range state.Instances {
		if i.Host == host && !i.Deleted && i.TaskState == "" && i.VMState != "paused" {
			idle = append(idle, i.ID)
		}
	}
	if len(idle) == 0 {
		return false
	}
	return w.sendOne(idle[int(w.chance("which "+about)*float64(len(idle)))], host)
}

// refusedByPolicy counts among a run's faults.
const refusedByPolicy = "Nova's policy refuses a neighbour"

// sendOne has a neighbour send an instance of a host. Nova checks its policy before it changes anything.
func (w *world) sendOne(id, host string) bool {
	if w.first().config.oneEvacuator {
		w.count(refusedByPolicy)
		return false
	}
	err := w.cloud.Evacuate(id, "", false, neighbourRequestPrefix+id)
	w.log("a neighbour evacuates %s from %s: %v", id[:8], host, err)
	if err != nil {
		return false
	}
	w.count("neighbour evacuates")
	w.first().disks.givenUp.Store(id, true) // it has asked nobody for the disk, and supervisors finish what it has begun
	w.mu.Lock()
	delete(w.sentBy, id)
	w.mu.Unlock()
	s := w.env
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sends[id] = append(s.sends[id], time.Now())
	return true
}

// neighbourTakesSkipped has a neighbour send an instance that stayed on an evacuated host, and the destination die.
func (w *world) neighbourTakesSkipped(about string) {
	left := func() bool {
		r, found := w.recordOf(w.hosts[0])
		return found && r.Err == nil && r.Phase == record.Evacuated && r.Skipped > 0
	}
	for !left() {
		if time.Since(w.began) > chaosTime*2/3 {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	if !w.sendForeign(about, w.hosts[0]) {
		return
	}
	w.pause("taken "+about, time.Second, 5*time.Second)
	for _, h := range w.cloud.State().Hosts {
		if h.Rebuilding > 0 && h.Name != w.hosts[len(w.hosts)-1] && w.machines[h.Name] != nil { // one host has to live
			w.count("what was left is sent by a neighbour, and its destination dies")
			w.hostDies(about, h.Name)
			return
		}
	}
}

// neighbourTakesArriving has a neighbour send an instance that is arriving: its task has ended, and Nova
// still has it on its old host. Then the first destination dies.
func (w *world) neighbourTakesArriving(about string) {
	for time.Since(w.began) < chaosTime*2/3 {
		for _, i := range w.cloud.State().Instances {
			arrives := i.Host == w.hosts[0] && i.TaskState == "" && i.Accepted > 0 && len(i.GuestsOn) == 1 && i.GuestsOn[0] != i.Host
			if !arrives || w.isPoweredOn(i.Host) || w.machines[i.GuestsOn[0]] == nil || i.GuestsOn[0] == w.hosts[len(w.hosts)-1] || !w.sendOne(i.ID, i.Host) {
				continue
			}
			w.count("a neighbour's evacuation overtakes one, and the first destination dies")
			w.pause("arrived "+about, 5*time.Second, 30*time.Second)
			w.hostDies(about, i.GuestsOn[0])
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// operatorEvacuatesHost is 'nova host-evacuate' during the first host's evacuation, when a random share of its instances
// has moved. The command lists the instances once, and sends each, whatever its task.
func (w *world) operatorEvacuatesHost() {
	host := w.hosts[0]
	left := 3 + int(w.chance("operator acts")*float64(len(w.cloud.Servers(host))))
	for len(w.cloud.Migrations(host)) == 0 || len(w.cloud.Servers(host)) > left {
		if time.Since(w.day.began) > secondFailureTime {
			return
		}
		time.Sleep(100*time.Millisecond + 29*time.Nanosecond)
	}
	w.pause("operator types", time.Millisecond, 8*time.Second)
	if w.isPoweredOn(host) {
		return
	}
	for _, i := range w.cloud.Servers(host) {
		w.sendOne(i.ID, host)
		w.pause("operator sends "+i.ID, 100*time.Millisecond, 500*time.Millisecond)
	}
}

// outsideEvacuationKey is the context key of the queries that a supervisor sends outside of its evacuations.
type outsideEvacuationKey struct{}

// servers returns a host's instances, as a process sees them.
func (p *process) servers(ctx context.Context, host string) ([]nova.Server, error) {
	p.neighbourEvacuatesBetweenLists(ctx, host, "late")
	p.noteListing(ctx, host)
	servers, err := p.direct().Servers(ctx, host)
	for n := range servers {
		if p.w.guards.noUnlisted && strings.HasPrefix(servers[n].TaskState, "rebuild") {
			servers[n].Updated = p.w.novaBegan.Add(-time.Hour)
		}
	}
	return servers, err
}

// noteListing notes when an evacuation asks what the instances of a host do.
func (p *process) noteListing(ctx context.Context, host string) {
	if ctx.Value(outsideEvacuationKey{}) != nil {
		return
	}
	s := p.w.env
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lists[p.id+" "+host] = append(s.lists[p.id+" "+host], time.Now())
}

// send has Nova accept an evacuation that a process has asked for.
func (p *process) send(ctx context.Context, id, dest, source string, kind evacuationKind, sent time.Time) error {
	w, s := p.w, p.w.env
	w.checkSourceFailed(id)
	cloud := p.direct()
	cloud.By = w.nth(p.id+" sends") + " "
	w.cloud.AwaitWrites() // a neighbour may get ahead of a request that waits for the database
	s.mu.Lock()
	sends := s.sends[id]
	r := request{cluster: w, blind: len(sends) > 0 && sends[len(sends)-1].After(s.listedAt(ctx, p.id+" "+source))}
	s.mu.Unlock()
	r.inFlight, r.fencing = time.Since(sent), w.fencingOf(source)
	s.ledger.update(func(l *ledger) { l.requests["req-"+cloud.By+id] = r })
	evacuate := map[evacuationKind]func(context.Context, string, string) error{
		plainEvacuation: cloud.Evacuate, stoppedEvacuation: cloud.EvacuateStopped,
		checkedEvacuation: func(ctx context.Context, id, _ string) error { return cloud.EvacuateWithDisk(ctx, id) },
	}[kind]
	err := evacuate(ctx, id, dest)
	if err == nil { // Nova refuses an instance that has left meanwhile, since its new host lives
		w.checkOwn(source, "evacuated")
	}
	return err
}

// listedAt returns when the list was made on which a request rests. The process decided on the
// request when the request's time limit began to run.
func (s *surroundings) listedAt(ctx context.Context, by string) time.Time {
	limit, _ := ctx.Deadline()
	decided, last := limit.Add(-s.first.config.apiTimeout()), time.Time{}
	for _, at := range s.lists[by] {
		if !at.After(decided) {
			last = at
		}
	}
	return last
}

// checkSourceFailed notes a violation if an instance is sent that never was on a host of this cluster that died.
func (w *world) checkSourceFailed(id string) {
	i := w.cloud.Instance(id)
	if !slices.ContainsFunc(append(i.RanOn, i.Host), func(host string) bool { return !w.lastFencedAt(host).IsZero() }) {
		w.violateAs(splitBrain, "%s was sent, which never was on a host of the cluster that died", id[:8])
	}
}
