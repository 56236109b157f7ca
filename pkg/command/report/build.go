package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// Facts are the input of Build.
type Facts struct {
	Fencing Fencing
	// Now is the present by this machine's clock. Skew is how far Nova's clock is ahead of it.
	Now  time.Time
	Skew nova.Skew
	// Service is the host's nova-compute.
	Service nova.Service
	// Migrations are the evacuation records from the host since the fencing.
	Migrations []nova.Migration
	// OnHost are the instances that were on the host when it was fenced, and that this fencing has not moved.
	OnHost []nova.Server
	// Servers are the other instances as they are now; one that is missing was deleted.
	Servers map[string]nova.Server
	// Actions are the evacuate actions of each instance. ActionsErr is set if Nova refused to list them.
	Actions    map[string][]nova.EvacuateAction
	ActionsErr error
	// ActionLogs has all actions, newest first, of the instances for which the present state does not tell enough.
	ActionLogs map[string][]nova.Action
	// GuestOff is true for an instance on the returned host whose guest does not run, although Nova shows it as running.
	GuestOff map[string]bool
	// Verifications has the result for each evacuated instance, by its id; see Verifier. It is nil in a rehearsal, whose
	// report has neither verifications nor interruptions.
	Verifications map[string]verify.Result
	// ReplacedDisks is true for the id of an evacuated instance whose local disk may have been replaced.
	ReplacedDisks map[string]bool
	// ProjectNames has the names of the projects by ID, as far as Keystone tells them.
	ProjectNames map[string]string
	// Fencings has the known times of each host's fencings, by its name in Nova.
	Fencings map[string][]time.Time
	// Gaps lists the facts that could not be gathered.
	Gaps []string
}

// halfSecond is added to Nova's timestamps, which are truncated to whole seconds.
const halfSecond = 500 * time.Millisecond

// Build returns the report for the facts.
func Build(f Facts) Report {
	b := newBuilder(f)
	fenced, gaps := f.fencedAt()
	r := Report{
		Host: f.Service.Host, Gen: f.Fencing.Gen, ID: f.Fencing.ID,
		Fenced: fenced, FencedUnknown: f.Fencing.Since.IsZero(), Generated: b.toNovaClock(f.Now),
		Gaps: append(slices.Clone(f.Gaps), gaps...),
	}
	if f.Fencing.Node != r.Host {
		r.Node = f.Fencing.Node
	}
	if f.Fencing.Record != nil {
		r.Phase = string(f.Fencing.Record.Phase)
	}
	_, r.Superseded = f.window()
	if f.ActionsErr != nil {
		r.Gaps = append(r.Gaps, fmt.Sprintf(gapActions, f.ActionsErr))
	}
	b.fenced, b.end = fenced, r.periodEnd()
	r.Failure, r.hasVerification, r.Rebooted = b.failure(), f.Verifications != nil, !f.Fencing.Reboot.IsZero()
	r.start, r.wasSilent = b.outageStart(), !f.Fencing.WaitBegan.IsZero()
	r.BMCLog, r.BootCause = b.bmcLog(), f.Fencing.BootCause
	for _, id := range b.instanceIDs() {
		i := b.instance(id)
		if r.hasVerification && i.State == Back {
			i.Verification = b.verification(i)
			i.DiskMayBeReplaced = f.ReplacedDisks[id]
		}
		if r.hasVerification {
			i.Interruption = b.interruption(r, i)
		}
		if r.hasVerification && i.State == Back && b.hasNewHostFailed(i) {
			i.NewHostFailed, i.Verification.Certain, i.Verification.Explanation = true, false, nil
			i.Interruption.Repair = nil
		}
		r.Instances = append(r.Instances, i)
	}
	r.Events = b.timeline(r)
	r.summarize()
	if n := len(b.approximate); n > 0 {
		r.Gaps = append(r.Gaps, fmt.Sprintf(gapLaunchTimes, n))
	}
	if n := count(r.Instances, func(i Instance) bool { return i.State == Back && i.Since.IsZero() }); n > 0 {
		r.Gaps = append(r.Gaps, fmt.Sprintf(gapReturnTimes, n))
	}
	if n := count(r.Instances, func(i Instance) bool {
		return i.State == Returned && i.Since.IsZero() && !i.Stopped
	}); n > 0 {
		r.Gaps = append(r.Gaps, fmt.Sprintf(gapRestartTimes, n))
	}
	r.Gaps = append(r.Gaps, b.journalGaps()...)
	if f.Fencing.Gen > 1 {
		r.Gaps = append(r.Gaps, r.earlierFencingGap())
	}
	slices.SortStableFunc(r.Instances, worstFirst)
	return r
}

// worstFirst orders instances as Report.Instances has them.
func worstFirst(a, b Instance) int {
	return cmp.Or(b.Interruption.compare(a.Interruption), cmp.Compare(b.Downtime, a.Downtime),
		cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
}

// periodEnd returns the end of the period that the report covers.
func (r Report) periodEnd() time.Time { return cmp.Or(r.Superseded, r.Generated) }

// summarize sets Counts, Downtime and Completed.
func (r *Report) summarize() {
	r.Counts, r.Downtime, r.Completed = Counts{}, Downtime{}, time.Time{}
	c := &r.Counts
	c.Instances = len(r.Instances)
	var down []Seconds
	for _, i := range r.Instances {
		switch i.State {
		case Back:
			c.Back++
		case Returned:
			c.Returned++
		case Deleted:
			c.Deleted++
		default:
			c.NotBack++
		}
		c.Retries += max(len(i.Attempts)-1, 0)
		c.Failures += count(i.Attempts, func(a Attempt) bool { return a.Result == AttemptFailed })
		if i.Since.After(r.Completed) {
			r.Completed = i.Since
		}
		if i.State == Back && !i.Since.IsZero() && !i.Stopped {
			if len(down) == 0 || i.Downtime > r.Downtime.Worst {
				r.Downtime.Worst, r.Downtime.WorstInstance = i.Downtime, cmp.Or(i.Name, i.ID)
			}
			down = append(down, i.Downtime)
		}
	}
	if c.NotBack > 0 {
		r.Completed = time.Time{}
	}
	c.Takeovers = count(r.Events, func(e TimelineEntry) bool { return e.Name == Takeover })
	if n := len(down); n > 0 {
		slices.Sort(down)
		r.Downtime.Counted, r.Downtime.Median = n, (down[(n-1)/2]+down[n/2])/2
	}
}

func count[T any](all []T, is func(T) bool) int {
	n := 0
	for _, one := range all {
		if is(one) {
			n++
		}
	}
	return n
}

// builder indexes the facts while a report is built.
type builder struct {
	Facts
	// fenced and end limit the period that the report covers.
	fenced, end time.Time
	// records, journal and onHost index Migrations, the journal's events and OnHost by instance id.
	records map[string][]nova.Migration
	journal map[string][]event.Event
	onHost  map[string]nova.Server
	// approximate holds the instances whose launch time is unknown, and replaced by the end of their evacuation.
	approximate map[string]bool
	// verified has the journal's events of verifications by evacuation, and restarted those of restarts by instance.
	verified  map[int][]event.Event
	restarted map[string][]event.Event
}

func newBuilder(f Facts) *builder {
	b := &builder{Facts: f, records: map[string][]nova.Migration{}, journal: map[string][]event.Event{},
		onHost: map[string]nova.Server{}, approximate: map[string]bool{},
		verified: map[int][]event.Event{}, restarted: map[string][]event.Event{}}
	for _, e := range f.Fencing.Verifications {
		if e.Restarted {
			b.restarted[e.Instance] = append(b.restarted[e.Instance], e)
		} else {
			b.verified[e.Evacuation] = append(b.verified[e.Evacuation], e)
		}
	}
	for _, m := range f.Migrations {
		b.records[m.Instance] = append(b.records[m.Instance], m)
	}
	for _, records := range b.records {
		slices.SortFunc(records, func(x, y nova.Migration) int { return x.ID - y.ID })
	}
	for _, e := range f.Fencing.Events {
		if e.Instance != "" {
			b.journal[e.Instance] = append(b.journal[e.Instance], e)
		}
	}
	for _, s := range f.OnHost {
		b.onHost[s.ID] = s
	}
	return b
}
