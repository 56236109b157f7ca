package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/event"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Facts are all that is known of an evacuation.
type Facts struct {
	Fencing Fencing
	// Now is the present by this machine's clock. Skew is how far Nova's clock is ahead of it.
	Now  time.Time
	Skew nova.Skew
	// Service is the host's nova-compute.
	Service nova.Service
	// Migrations are the evacuation records from the host since the fencing.
	Migrations []nova.Migration
	// OnHost are the instances that Nova has on the host. There are none if the host was let in since.
	OnHost []nova.Server
	// Servers are the other instances as they are now; one that is missing was deleted.
	Servers map[string]nova.Server
	// Actions are Nova's accounts of the requests for each instance, NoActions why Nova did not
	// give them.
	Actions   map[string][]nova.EvacuateAction
	NoActions error
	// StoppedSince holds the instances that were stopped only after they had arrived.
	StoppedSince map[string]bool
	// Lacks says which facts are missing.
	Lacks []string
}

// half is added to Nova's stamps. They are whole seconds, and stand for any moment in that second.
const half = 500 * time.Millisecond

// Build makes the report of the facts.
func Build(f Facts) Report {
	b := newBuilder(f)
	fenced, lacks := f.moment()
	r := Report{
		Host: f.Service.Host, Gen: f.Fencing.Gen, ID: f.Fencing.ID,
		Fenced: fenced, Unknown: f.Fencing.Since.IsZero(), Made: b.nova(f.Now),
		Lacks: append(slices.Clone(f.Lacks), lacks...),
	}
	if f.Fencing.Node != r.Host {
		r.Node = f.Fencing.Node
	}
	if f.Fencing.Record != nil {
		r.Phase = string(f.Fencing.Record.Phase)
	}
	if f.NoActions != nil {
		r.Lacks = append(r.Lacks, fmt.Sprintf(lacksRequests, f.NoActions))
	}
	b.fenced, b.made = fenced, r.Made
	for _, id := range b.ids() {
		r.Instances = append(r.Instances, b.instance(id))
	}
	r.Events = b.events(r)
	r.sum()
	if n := len(b.roughly); n > 0 {
		r.Lacks = append(r.Lacks, fmt.Sprintf(lacksSeconds, n))
	}
	if n := count(r.Instances, func(i Instance) bool { return i.State == Back && i.Since.IsZero() }); n > 0 {
		r.Lacks = append(r.Lacks, fmt.Sprintf(lacksReturns, n))
	}
	if f.Fencing.Gen > 1 {
		r.Lacks = append(r.Lacks, fmt.Sprintf(lacksEarlier, f.Fencing.Gen, f.Fencing.Gen-1))
	}
	slices.SortStableFunc(r.Instances, func(a, b Instance) int {
		return cmp.Or(cmp.Compare(b.Downtime, a.Downtime), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return r
}

// sum sets the counts, the downtimes and the end of the evacuation.
func (r *Report) sum() {
	c := &r.Counts
	c.Instances = len(r.Instances)
	var down []Seconds
	for _, i := range r.Instances {
		switch i.State {
		case Back:
			c.Back++
		case Deleted:
			c.Deleted++
		default:
			c.NotBack++
		}
		c.Retries += max(len(i.Attempts)-1, 0)
		c.Failures += count(i.Attempts, func(a Evacuation) bool { return a.Result == InVain })
		if i.State == Back && !i.Since.IsZero() {
			if i.Since.After(r.Over) {
				r.Over = i.Since
			}
			if !i.Stopped {
				if len(down) == 0 || i.Downtime > r.Downtime.Worst {
					r.Downtime.Worst, r.Downtime.Of = i.Downtime, cmp.Or(i.Name, i.ID)
				}
				down = append(down, i.Downtime)
			}
		}
	}
	if c.NotBack > 0 {
		r.Over = time.Time{}
	}
	c.Takeovers = count(r.Events, func(e Entry) bool { return e.Name == Takeover })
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

// builder puts a report together.
type builder struct {
	Facts
	fenced, made time.Time
	// Of each instance, records has the evacuation records, told the journal's events, and here what Nova says
	// while it has the instance on the host.
	records map[string][]nova.Migration
	told    map[string][]event.Event
	here    map[string]nova.Server
	// roughly has the instances that run again since an unknown moment: only the end of their evacuation is known.
	roughly map[string]bool
}

func newBuilder(f Facts) *builder {
	b := &builder{Facts: f, records: map[string][]nova.Migration{}, told: map[string][]event.Event{},
		here: map[string]nova.Server{}, roughly: map[string]bool{}}
	for _, m := range f.Migrations {
		b.records[m.Instance] = append(b.records[m.Instance], m)
	}
	for _, records := range b.records {
		slices.SortFunc(records, func(x, y nova.Migration) int { return x.ID - y.ID })
	}
	for _, e := range f.Fencing.Events {
		if e.Instance != "" {
			b.told[e.Instance] = append(b.told[e.Instance], e)
		}
	}
	for _, s := range f.OnHost {
		b.here[s.ID] = s
	}
	return b
}
