package chaos

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- evacuated instances that do not work, and their verification

const (
	// verdictLimit is how long a verification may be wrong or open. It counts from the latest of the instance's arrival,
	// its repair, and the last fault that has hit a supervisor, the CIB or a probe.
	verdictLimit = 4 * time.Minute
	// cleanupLimit is how long a verification may stay in the CIB after all hosts have returned and all defects are
	// repaired. An instance without evidence is given up after two timeouts.
	cleanupLimit = 2*verifyTimeout + verdictLimit
	// quorumLag is how long a supervisor may believe in a quorum that is lost: Corosync's token, and its own lease.
	quorumLag = tokenTime + 3*time.Second + 100*time.Millisecond
)

// arrivals is the truth about the guests, which the clusters under one Nova share.
type arrivals struct {
	on       bool // the supervisors verify instances
	bootTime time.Duration

	mu sync.Mutex
	// defects are by instance, and noUplink is a host. Both stay here when they are repaired.
	defects  map[string]novasim.Defect
	noUplink string
	// repairedAt is when an instance or a host was repaired.
	repairedAt map[string]time.Time
	// disturbed are the instances that a probe has found stopped, busy, in error or with a port elsewhere.
	disturbed map[string]bool
	// verifiedAs are the names under which the verifications of a host were stored.
	verifiedAs map[string][]string
	// lastFaultAt is when a fault last hit the verification, and failed when a request of a probe last failed.
	lastFaultAt, failed time.Time
	agentsFailedAt      time.Time // when a list of the network agents last failed
	denied              bool      // a source of evidence was missing or forbidden
}

func (a *arrivals) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

func (a *arrivals) noteFault() { a.update(func() { a.lastFaultAt = time.Now() }) }

// verifies reports whether the supervisors verify instances.
func (w *world) verifies() bool { return w.env.arrivals.on }

// bootGuests gives the guests a boot time, which is well within verify_timeout. It enables the verification in only
// some worlds, to save CPU. The tests of other guards do without it.
func (w *world) bootGuests(cfg *novasim.Config) {
	w.env.arrivals.on = slices.Contains([]string{"arrivals", deadAgent}, w.guards.requiredFaults()) || ordinaryFlag == "arrivals" ||
		w.guards.areOn() && w.hasOrdinaryFault("arrivals") && w.chance("verifies") < 0.4
	cfg.GuestBootTime = time.Duration(w.chance("guests boot") * float64(2*time.Minute))
	w.env.arrivals.bootTime = cfg.GuestBootTime
}

// verifyTimeout is the default of verify_timeout.
const verifyTimeout = 3 * time.Minute

// verifyWith sets verify_timeout.
func (p *process) verifyWith(o *supervisor.Options) {
	if !p.w.verifies() {
		return
	}
	o.VerifyTimeout = verifyTimeout
	if p.w.guards.noBootTime {
		o.VerifyTimeout = time.Second
	}
}

// arrivalsFail gives instances defects, takes a host's uplink, and makes the sources of evidence fail.
func (w *world) arrivalsFail(some injector) {
	if !w.verifies() {
		return
	}
	w.count("evacuated instances are verified")
	a := &w.env.arrivals
	all := w.guards.requiredFaults() == "arrivals"
	var faulty []string
	for _, s := range w.cloud.Servers("") {
		if w.machines[s.Host] != nil && (all || w.hasFault("defect", 0.7)) && w.chance("defect "+s.ID) < 0.3 {
			d := novasim.Defects[int(w.chance("which defect "+s.ID)*float64(len(novasim.Defects)))]
			w.count("defect: " + string(d))
			w.log("%s has the defect %s", s.ID[:8], d)
			a.update(func() { a.defects[s.ID] = d })
			_ = w.cloud.SetDefect(s.ID, d)
			if d != novasim.PortDisabled { // such an instance counts as working, and is not probed again
				faulty = append(faulty, s.ID)
			}
		}
	}
	lacksUplink := w.guards.noARP || w.chance("no uplink") < 0.2
	if w.guards.requiredFaults() == deadAgent || !lacksUplink && w.guards == (guards{}) && w.chance(deadAgent) < 0.3 {
		w.firstLosesItsAgent()
	} else if connected := false; lacksUplink {
		host := w.hosts[1+int(w.chance("whose uplink")*float64(len(w.hosts)-1))]
		w.count("a host has no uplink")
		w.log("%s has no uplink", host)
		a.update(func() { a.noUplink = host })
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Uplink: &connected})
		faulty = append(faulty, host)
	}
	for _, name := range faulty {
		some("mend "+name, 0.4, 1, 1, func(about string) {
			w.pause(about, 0, chaosTime/3)
			w.repair(name)
		})
	}
	some("evidence fails", 0.4, 1, 3, w.evidenceFails)
	share := 0.1
	if w.guards.noQuorum {
		share = 1
	}
	some("the first controller is cut off", share, 1, 1, w.cutOffFirst)
}

// repair repairs an instance's defect, or a host's uplink.
func (w *world) repair(name string) {
	a, connected := &w.env.arrivals, true
	w.log("%s is mended", name)
	a.update(func() { a.repairedAt[name] = time.Now() })
	if w.machines[name] != nil {
		_ = w.cloud.ChangeHost(name, novasim.HostChange{Uplink: &connected, NetworkAgent: &connected})
	} else {
		_ = w.cloud.SetDefect(name, "") // its user may have deleted it
	}
}

// evidenceFails makes Neutron, Cinder or Nova's diagnostics unavailable for up to seven minutes.
func (w *world) evidenceFails(about string) {
	kind := []string{"diagnostics", "neutron", "cinder"}[int(w.chance("source "+about)*3)]
	mode := []string{"missing", "forbidden", "503", "refuse", "hang", "hang"}[int(w.chance("mode "+about)*6)]
	lasts := time.Duration(w.chance("lasts "+about) * w.chance("lasts long "+about) * float64(7*time.Minute))
	w.count("evidence: " + mode)
	w.log("trouble with %s for %v: %s", kind, lasts, mode)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults = append(w.faults, apiFault{kind, mode, time.Now(), time.Now().Add(lasts), 1})
}

// cutOffFirst isolates the controller that does the verification, and fences it late.
func (w *world) cutOffFirst(about string) {
	n := w.nodes[w.nodeNames()[0]]
	w.mu.Lock()
	healthy := n.healthy()
	w.mu.Unlock()
	if healthy {
		w.count("the first controller is cut off, and fenced late")
		w.isolate(n)
		w.pause("late "+about, 10*time.Second, 40*time.Second)
		w.fence(about, n)
	}
}

// evidence is the cloud as a process's verification reads it. It embeds nothing, so a verification that could change
// the cloud does not compile.
type evidence struct {
	p *process

	mu sync.Mutex
	// active has the host of each instance that was active and idle when it was last shown.
	active map[string]string
	// probing counts the diagnostics requests in flight, by host and in all ("").
	probing map[string]int
}

// read sends a request of the verification. Its name differs from those of the process's other requests, which may be
// sent at the same moment.
func read[T any](ctx context.Context, p *process, kind, about string, request func(novaDirect) (T, error)) (result T, err error) {
	w, began := p.w, time.Now()
	about = "to verify " + about
	id := w.nthMoment(p.id + " reads " + kind + " " + about)
	switch w.currentFault(kind, id) {
	case "missing":
		err = nova.Refusal(kind, http.StatusNotImplemented, nil)
	case "forbidden":
		err = nova.Refusal(kind, http.StatusForbidden, nil)
	case "hang":
		<-ctx.Done()
		w.pause(id, 0, time.Millisecond)
		err = &nova.Error{Op: kind, Kind: nova.ErrUnknownOutcome, Message: "timed out"}
	default:
		err = p.request(ctx, kind, about, func() (err error) { result, err = request(p.direct()); return err })
	}
	a := &w.env.arrivals
	if lasting := nova.IsDenied(err); err != nil || time.Since(began) > time.Second {
		a.update(func() {
			a.lastFaultAt, a.denied = time.Now(), a.denied || lasting
			if err != nil {
				a.failed = time.Now()
			}
		})
	}
	if err != nil {
		var none T
		return none, err
	}
	return result, nil
}

func (e *evidence) Skew() nova.Skew { return e.p.Skew() }

// Evacuations fails if a query is lost. It leaves the lost lists of loseLists to the evacuations.
func (e *evidence) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	return read(ctx, e.p, "migrations", host, func(d novaDirect) ([]nova.Migration, error) {
		if err := d.failIfLost("arrivals of " + host); err != nil {
			return nil, err
		}
		return d.lists().Evacuations(ctx, host, since)
	})
}

func (e *evidence) Server(ctx context.Context, id string) (nova.Server, error) {
	s, err := read(ctx, e.p, "server", id, func(d novaDirect) (nova.Server, error) { return d.Server(ctx, id) })
	if a := &e.p.w.env.arrivals; !e.noteActive(id, s) && err == nil {
		a.update(func() { a.disturbed[id] = true })
	}
	return s, err
}

// ServersChangedSince also lists instances that are still being rebuilt. Only one that has arrived is disturbed.
func (e *evidence) ServersChangedSince(ctx context.Context, since time.Time) ([]nova.Server, error) {
	servers, err := read(ctx, e.p, "server", "the changes", func(d novaDirect) ([]nova.Server, error) {
		return d.ServersChangedSince(ctx, since)
	})
	for _, s := range servers {
		if a := &e.p.w.env.arrivals; !e.noteActive(s.ID, s) && e.p.w.hasArrived(s) {
			a.update(func() { a.disturbed[s.ID] = true })
		}
	}
	return servers, err
}

func (e *evidence) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	servers, err := read(ctx, e.p, "server", "the guests of "+host, func(d novaDirect) ([]nova.Server, error) {
		return d.Direct.Servers(ctx, host)
	})
	for _, s := range servers {
		e.noteActive(s.ID, s)
	}
	return servers, err
}

// hasArrived reports whether an evacuation of the instance has succeeded.
func (w *world) hasArrived(s nova.Server) bool {
	return slices.ContainsFunc(w.cloud.Migrations(s.Host), func(m novasim.Migration) bool {
		return m.Instance == s.ID && (m.Status == nova.StatusDone || m.Status == nova.StatusCompleted)
	})
}

// noteActive notes and reports whether an instance was shown as active and idle.
func (e *evidence) noteActive(id string, s nova.Server) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.active, id)
	if s.VMState != "active" || s.TaskState != "" {
		return false
	}
	e.active[id] = s.Host
	return true
}

// Diagnostics notes a violation if too many requests are in flight, or if the instance is not active: Nova would overwrite
// the fault of an instance in error.
func (e *evidence) Diagnostics(ctx context.Context, id string) (nova.Diagnostics, error) {
	w := e.p.w
	e.mu.Lock()
	host, active := e.active[id]
	e.probing[host]++
	e.probing[""]++
	tooMany := e.probing[host] > 1 || e.probing[""] > verify.Concurrency
	e.mu.Unlock()
	switch {
	case !active:
		w.violate("%s reads the diagnostics of %s, which is not active", e.p.id, id[:8])
	case tooMany:
		w.violate("%s has too many diagnostics requests in flight", e.p.id)
	}
	guest, err := read(ctx, e.p, "diagnostics", id, func(d novaDirect) (nova.Diagnostics, error) { return d.Diagnostics(ctx, id) })
	if w.guards.noARP && len(guest.NICs) > 0 {
		guest.NICs[0].ReceivedBytes++
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.probing[host]--
	e.probing[""]--
	return guest, err
}

func (e *evidence) Ports(ctx context.Context, instances []string) ([]nova.Port, error) {
	ports, err := read(ctx, e.p, "neutron", "", func(d novaDirect) ([]nova.Port, error) { return d.Ports(ctx, instances) })
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, p := range ports {
		if a := &e.p.w.env.arrivals; p.Host != e.active[p.Instance] {
			a.update(func() { a.disturbed[p.Instance] = true })
		}
	}
	return ports, err
}

func (e *evidence) VolumeAttachments(ctx context.Context, volumes []string) ([]nova.VolumeAttachment, error) {
	return read(ctx, e.p, "cinder", "", func(d novaDirect) ([]nova.VolumeAttachment, error) { return d.VolumeAttachments(ctx, volumes) })
}

// verifications is the store of verifications, as a process reaches it.
type verifications struct{ p *process }

func (s verifications) access(kind string, do func(*store.Memory) error) error {
	err := records(s).access(kind, "verifications", do)
	if err != nil {
		s.p.w.env.arrivals.noteFault()
	}
	return err
}

func (s verifications) VerificationValues(ctx context.Context) (values map[string]string, err error) {
	err = s.access("query", func(m *store.Memory) (err error) { values, err = m.VerificationValues(ctx); return err })
	if s.p.w.guards.noStoredVerifications {
		values = nil
	}
	return values, err
}

func (s verifications) PutVerificationValues(ctx context.Context, values map[string]string) error {
	s.checkQuorum()
	return s.access("put", func(m *store.Memory) error {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			v, err := verify.Parse(key, values[key])
			if err != nil {
				s.p.w.violate("%s stores a malformed verification: %v", s.p.id, err)
			}
			s.p.w.log("%s stores the verification of %s: %s", s.p.id, v.Host, values[key])
			s.p.w.checkFindings(v)
			if !v.OfRestarts {
				s.p.w.noteSecondName(v)
			}
		}
		return m.PutVerificationValues(ctx, values)
	})
}

func (s verifications) DeleteVerification(ctx context.Context, host string) error {
	s.checkQuorum()
	return s.access("delete", func(m *store.Memory) error {
		s.p.w.log("%s deletes the verification of %s", s.p.id, host)
		return m.DeleteVerification(ctx, host)
	})
}

// noteSecondName restarts the time limit for verdicts if a host that was recorded under two names is verified again.
func (w *world) noteSecondName(v verify.Verification) {
	a := &w.env.arrivals
	a.update(func() {
		if names := a.verifiedAs[v.Source]; !slices.Contains(names, v.Host) {
			if a.verifiedAs[v.Source] = append(names, v.Host); len(names) > 0 {
				a.lastFaultAt = time.Now()
			}
		}
	})
}

// checkQuorum notes a violation if the process writes although it must know that it has no quorum.
func (s verifications) checkQuorum() {
	p, w := s.p, s.p.w
	lost := func(since time.Time) bool { return !since.IsZero() && time.Since(since) > quorumLag }
	w.mu.Lock()
	with := 1
	for _, n := range w.nodes {
		if n != p.node && !lost(p.node.isolatedSince) && !lost(n.isolatedSince) && !lost(n.poweredOffAt) {
			with++
		}
	}
	dead := p.dead
	w.mu.Unlock()
	if !dead && with <= controllers/2 {
		w.violate("%s writes a verification without quorum", p.id)
	}
}

// undisturbed returns the instances that one evacuation has started, and that have run since, by their IDs. Only
// they have a verdict that is known: any other may be a finding for a while.
func (w *world) undisturbed() map[string]novasim.InstanceState {
	a, calm := &w.env.arrivals, map[string]novasim.InstanceState{}
	for _, i := range w.cloud.State().Instances {
		if len(i.RanOn) == 2 && i.Condition == "running" && i.VMState == "active" && i.TaskState == "" && !i.Unplugged && !i.Deleted &&
			!w.first().restoresNova() {
			calm[i.ID] = i
		}
	}
	a.update(func() {
		for id := range a.disturbed {
			delete(calm, id)
		}
	})
	return calm
}

// causesOf has the causes as which a defect shows, the most specific one first. A port's fault shows as missing packets
// while Neutron is unavailable, or just after it was repaired.
var causesOf = map[novasim.Defect][]verify.Cause{
	novasim.DiskLocked: {verify.NoWrites}, novasim.NeverWrites: {verify.NoWrites},
	novasim.PortUnbound: {verify.PortUnbound, verify.NoPackets}, novasim.PortDown: {verify.PortDown, verify.NoPackets},
	novasim.VolumeDetached: {verify.VolumeDetached}, novasim.VolumeElsewhere: {verify.VolumeElsewhere},
	novasim.PortDisabled: {verify.NoPackets}, // only while Neutron is unavailable
}

// causes returns the causes that an instance may ever be a finding for, the one that it has to be a finding for now, and
// when that last changed.
func (w *world) causes(i novasim.InstanceState) (ever []verify.Cause, now verify.Cause, since time.Time) {
	a := &w.env.arrivals
	_, volumes, _ := w.cloud.Attachments(i.ID)
	since = time.Now().Add(i.Up.Sub(w.cloud.Now()))
	a.mu.Lock()
	defer a.mu.Unlock()
	d, mended := a.defects[i.ID], !a.repairedAt[i.ID].IsZero()
	booted := since.Add(a.bootTime)
	if len(volumes) > 0 || d != novasim.VolumeDetached && d != novasim.VolumeElsewhere {
		ever, since = causesOf[d], latest(since, a.repairedAt[i.ID])
	}
	if len(ever) > 0 && mended && a.repairedAt[i.ID].Before(booted) { // a finding ends only when the guest shows life
		ever = append(slices.Clone(ever), verify.NoWrites)
	}
	if len(ever) > 0 && !mended && d != novasim.PortDisabled {
		now = ever[0]
	}
	if i.Host == a.noUplink {
		ever, since = append(slices.Clone(ever), verify.NoPackets), latest(since, a.repairedAt[i.Host])
		if now == "" && a.repairedAt[i.Host].IsZero() && d != novasim.PortDisabled {
			now = verify.NoPackets
		}
	}
	return ever, now, since
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// checkFindings notes a violation for each finding whose instance has never had that fault.
func (w *world) checkFindings(v verify.Verification) {
	if v.Count(verify.NeedsLook) == 0 {
		return
	}
	calm := w.undisturbed()
	for _, r := range v.Findings() {
		if i, known := calm[r.Instance]; known {
			if ever, _, _ := w.causes(i); !slices.Contains(ever, r.Cause) {
				w.violate("%s is a finding for a fault that it never had: %s", i.ID[:8], r.Cause)
			}
		}
	}
}

// healthy reports whether a controller is in the cluster and its supervisor works. The caller has locked the world.
func (n *node) healthy() bool {
	return n.power && n.isolatedSince.IsZero() && n.process != nil && n.process.frozen == nil
}

// lastFaultAt returns when a fault last hit a supervisor, the CIB or a probe.
func (w *world) lastFaultAt() (last time.Time) {
	a := &w.env.arrivals
	a.update(func() { last = a.lastFaultAt })
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.nodes {
		if !n.healthy() {
			return time.Now()
		}
		last = latest(last, n.process.began, w.rolledBackAt)
	}
	return last
}

// checkVerdicts notes a violation for each instance whose stored result is still wrong after verdictLimit. It returns
// whether a faulty instance has yet to reach that limit.
// If a host without the gate boots during its evacuation, an instance that arrives later is known to go unverified at times.
func (w *world) checkVerdicts() (pending bool) {
	if !w.verifies() {
		return false
	}
	stored, _ := verify.Load(context.Background(), w.records)
	calm, troubled := w.undisturbed(), w.lastFaultAt()
	migrations, byInstance := w.cloud.Migrations(""), map[string][]novasim.Migration{}
	for _, m := range migrations {
		byInstance[m.Instance] = append(byInstance[m.Instance], m)
	}
	for _, m := range migrations {
		i, known := calm[m.Instance]
		w.mu.Lock()
		ours := w.sentBy[i.ID] != nil && w.machines[m.Source] != nil && !w.forgotten[m.Source]
		w.mu.Unlock()
		if !known || !ours || m.Kind != novasim.Evacuation || m.Dest != i.Host || m.Status != nova.StatusDone && m.Status != nova.StatusCompleted {
			continue
		}
		_, want, since := w.causes(i)
		succeeded := m.Succeeded // late, if Nova could not close this record or another one of the instance
		for _, other := range byInstance[i.ID] {
			succeeded = latest(succeeded, other.Succeeded)
		}
		listed := time.Now().Add(succeeded.Sub(w.cloud.Now()))
		if time.Since(latest(since, troubled, listed)) < verdictLimit {
			pending = pending || want != ""
			continue
		}
		var results []verify.Result // an instance may have several evacuations, and a host several names
		for _, v := range stored {
			for _, other := range byInstance[i.ID] {
				if r, found := v.Find(other.ID); found && r.Cause != verify.Gone {
					results = append(results, r)
				}
			}
		}
		_, wasDismissed := w.disks.dismissed.Load(m.Source)
		if !wasDismissed || !slices.ContainsFunc(results, func(r verify.Result) bool { return r.Cause == verify.Dismissed }) {
			w.checkVerdict(i, want, results)
		}
	}
	return pending
}

func (w *world) checkVerdict(i novasim.InstanceState, want verify.Cause, results []verify.Result) {
	if want != "" && slices.ContainsFunc(results, func(r verify.Result) bool { return r.State == verify.Unverified }) {
		// The verification of the host's second record may have begun minutes later.
		results = slices.DeleteFunc(results, func(r verify.Result) bool { return r.State == verify.Starting })
	}
	switch {
	case want == "":
		if n := slices.IndexFunc(results, func(r verify.Result) bool { return r.State.Open() }); n >= 0 {
			w.violate("%s works, and is still stored as %s", i.ID[:8], results[n].State)
		}
	case slices.ContainsFunc(results, func(r verify.Result) bool { return r.State == verify.NeedsLook && r.Cause == want }):
		w.count("check: a faulty instance is a finding")
		if headline := w.headlineWithArrivals(); strings.HasPrefix(headline, "Nothing to do") {
			w.violate("%s is a finding, and status says: %s", i.ID[:8], headline)
		}
	case !w.mayBeUnverified(i) || slices.ContainsFunc(results, func(r verify.Result) bool { return r.State != verify.Unverified }):
		w.violate("%s is faulty, and is not a finding for %s", i.ID[:8], want)
	}
}

// mayBeUnverified reports whether evidence was denied, or still failed two timeouts after an instance had arrived.
func (w *world) mayBeUnverified(i novasim.InstanceState) (may bool) {
	a, arrived := &w.env.arrivals, time.Now().Add(i.Up.Sub(w.cloud.Now()))
	a.update(func() { may = a.denied || a.failed.Sub(arrived) > 2*verifyTimeout-time.Minute })
	return may
}

// headlineWithArrivals returns the first line of 'nova-evac status' on the first controller.
func (w *world) headlineWithArrivals() string {
	s := w.supervisors()[0]
	records, _ := w.records.Query(context.Background())
	stored, _ := verify.Load(context.Background(), w.records)
	// A warning about the host must not stand in for the finding.
	known := s.Status()
	for n, h := range known {
		if h.Phase == status.Unprotected || h.Phase == status.Guests {
			known[n].Phase = status.Verifying
		}
	}
	hosts := status.Build(status.Sources{Records: records, Known: known, Verifications: stored}).Hosts
	return status.Summary(hosts, status.Pace{}, status.Viewer{Now: s.Now()})
}

// endVerifications runs when all hosts have returned. It waits until the findings are due, may kill all supervisors,
// repairs every defect, and returns the verifications that do not end.
func (w *world) endVerifications() string {
	if !w.verifies() {
		return ""
	}
	const step = 10*time.Second + 59*time.Nanosecond
	for began := time.Now(); w.checkVerdicts() && time.Since(began) < cleanupLimit; {
		time.Sleep(step)
	}
	if w.guards.noStoredVerifications || w.chance("all supervisors die") < 0.3 {
		w.count("all supervisors die after the hosts have returned")
		for _, name := range w.nodeNames() {
			w.kill(w.nodes[name])
		}
		for _, name := range w.nodeNames() {
			w.crash("at the end "+name, w.nodes[name])
		}
	}
	w.repairAll()
	for began := time.Now(); ; time.Sleep(step) {
		w.checkVerdicts()
		stored, _ := verify.Load(context.Background(), w.records)
		if len(stored) == 0 {
			return ""
		}
		if time.Since(began) > cleanupLimit {
			return fmt.Sprintf("the verification of %s does not end: %s", stored[0].Host, stored[0].Encode())
		}
		if time.Since(began) > 2*verify.RecheckInterval {
			w.dismiss(stored)
		}
	}
}

func (w *world) repairAll() {
	a := &w.env.arrivals
	names := slices.Clone(w.hosts)
	for _, s := range w.cloud.Servers("") {
		names = append(names, s.ID)
	}
	a.update(func() {
		names = slices.DeleteFunc(names, func(name string) bool {
			return a.defects[name] == "" && name != a.noUplink || !a.repairedAt[name].IsZero()
		})
	})
	for _, name := range names {
		w.repair(name)
	}
}

// dismiss has an operator dismiss a host's findings if all are true: other faults have left the instances broken.
func (w *world) dismiss(stored []verify.Verification) {
	works := map[string]bool{}
	for _, i := range w.cloud.State().Instances {
		works[i.ID] = i.Condition == "running" && i.VMState == "active" && i.TaskState == "" && !i.Unplugged && !w.env.isUnreadable(i.ID)
	}
	isFalse := func(r verify.Result) bool {
		if r.Cause == verify.SecondGuest { // the instance seems to work, and no probe ends this finding
			return !w.hasHadTwoGuests(r.Instance)
		}
		return works[r.Instance]
	}
	for _, v := range stored {
		if findings := v.Findings(); len(findings) > 0 && !slices.ContainsFunc(findings, isFalse) {
			_, err := operator.Commands{}.Dismiss(context.Background(), w.records, v.Host)
			w.needsOperator("dismiss a finding")
			w.log("an operator dismisses the findings of %s: %v", v.Host, err)
		}
		if len(v.DiskWarnings()) > 0 && !v.Open() { // they would last a day
			_, err := operator.Commands{}.Dismiss(context.Background(), w.records, v.Host)
			w.log("an operator dismisses the warnings about the disks of %s: %v", v.Host, err)
		}
	}
}

func (w *world) hasHadTwoGuests(id string) bool {
	return slices.ContainsFunc(w.cloud.Report().Breaches, func(b novasim.Breach) bool {
		return b.Kind == novasim.SplitBrain && b.Instance == id
	})
}
