package chaos

import (
	"fmt"
	"io"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- days with an outage that only an operator ends, and how soon they page

const (
	// lastingTime is how long such a day is watched.
	lastingTime = 8 * time.Minute
	// earlierOutage is how long before the host's failure an outage begins that precedes it.
	earlierOutage = 3 * time.Minute
)

// lastingOutage is the second failure of such a day. No rate counts these days: each needs an operator by design.
type lastingOutage struct {
	set func(w *world, on bool)
	// precedes is true if it begins earlierOutage before the host dies. Otherwise it follows within ten seconds.
	precedes bool
	// pagesWithin is the ceiling for the time from the host's failure to the first page.
	pagesWithin time.Duration
}

var lastingKinds = []dayKind{
	{name: "api-was-down", quiet: true, lasting: &lastingOutage{refuseRequests, true, 30 * time.Second}},
	{name: "api-stays-down", quiet: true, lasting: &lastingOutage{refuseRequests, false, 160 * time.Second}},
	{name: "neutron-stays-down", quiet: true,
		lasting: &lastingOutage{failing(novasim.Outage{Neutron: true}), false, 160 * time.Second}},
	{name: "placement-stays-down", quiet: true,
		lasting: &lastingOutage{failing(novasim.Outage{Placement: true}), false, 6 * time.Minute}},
	{name: "broker-stays-down", quiet: true, first: func(w *world) { w.dieWithQueuedStops(w.hosts[0]) },
		lasting: &lastingOutage{cutBroker, false, 6 * time.Minute}},
}

func refuseRequests(w *world, on bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults = nil
	if on {
		w.faults = []apiFault{{"*", "refuse", time.Now(), time.Now().Add(endTime), 1}}
	}
}

func failing(services novasim.Outage) func(*world, bool) {
	return func(w *world, on bool) {
		if !on {
			w.cloud.SetOutage(novasim.Outage{})
			return
		}
		w.longOutage.Store(true)
		w.cloud.SetOutage(services)
	}
}

func cutBroker(w *world, on bool) {
	access := novasim.BrokerReachable
	if on {
		access = novasim.BrokerUnreachable
	}
	w.cloud.SetBrokerAccess(access)
}

// begin begins the outage, or has it begin. The host dies when it returns.
func (o *lastingOutage) begin(w *world) {
	if o.precedes {
		o.set(w, true)
		time.Sleep(earlierOutage)
		return
	}
	w.boots.Go(func() {
		w.pause("second", time.Second, 10*time.Second)
		o.set(w, true)
	})
}

// lateness returns a violation if a day with such an outage has needed an operator, and paged too late or not at all.
func (d *day) lateness() []string {
	o := d.kind.lasting
	if o == nil || !d.needsOperator() || d.pagingSince > 0 && d.pages[0].at <= o.pagesWithin {
		return nil
	}
	return []string{fmt.Sprintf("no page within %v: %v", o.pagesWithin, d.pages)}
}

func (r daysReport) writeLasting(w io.Writer) {
	fmt.Fprintln(w, "LASTING OUTAGE\tDAYS\tNEED AN OPERATOR\tFIRST PAGE\tCEILING")
	for _, k := range lastingKinds {
		days := r.where(func(d *day) bool { return d.kind.name == k.name })
		if len(days) == 0 {
			continue
		}
		needy := days.where((*day).needsOperator)
		first, _ := needy.pageTimes()
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\t%.0f s\n", k.name, len(days), len(needy), medianAndMost(first),
			k.lasting.pagesWithin.Seconds())
	}
}
