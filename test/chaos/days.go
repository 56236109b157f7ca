package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- days with one or two failures in the recommended configuration, on which no operator is at hand

const (
	// unattendedTime is how long no operator acts after a day's first failure.
	unattendedTime = 40 * time.Minute
	// secondFailureTime is when the second failure of any day has ended.
	secondFailureTime = 4 * time.Minute
	// dayPrefix and the name of a kind of day make a value of guards.extraFaults.
	dayPrefix = "day: "
)

// dayKind says what happens on a day. The seed draws the rest.
type dayKind struct {
	name string
	// quiet days have no users. On the others, they send 2 to 10 requests, most of them for the dead host.
	quiet bool
	// heals: Nova loses writes, and no request. Such a day must not call for an operator.
	heals bool
	// instances is the number of instances on the first host; 0: it is drawn.
	instances int
	// first replaces the death of the first host. second is the second failure, if the day has one.
	first, second func(w *world)
	draws         map[string]float64
	// lasting takes the place of second on the days of lastingKinds.
	lasting *lastingOutage
}

var dayKinds = slices.Concat(ordinaryKinds, lastingKinds, controlPlaneKinds, operatorKinds, healingKinds)

var ordinaryKinds = []dayKind{
	{name: "host", quiet: true},
	{name: "large", quiet: true, instances: 40},
	{name: "paused", quiet: true, draws: map[string]float64{"paused": 0}},
	{name: "users"},
	diesDuringMove("live", 0),
	diesDuringMove("resize", 0.9),
	{name: "controller", second: (*world).ownerLosesPower},
	{name: "destination", second: func(w *world) {
		w.pause("second", time.Second, 30*time.Second)
		w.hostDies("second", w.hosts[1+int(w.chance("second host")*float64(len(w.hosts)-2))])
	}},
	{name: "button", second: func(w *world) {
		w.pause("second", 20*time.Second, time.Minute)
		w.switchOn("second", w.hosts[0], byOperator, false)
	}},
	{name: "broker", second: func(w *world) {
		w.cloud.SetBrokerAccess(novasim.BrokerUnreachable)
		w.pause("second", 30*time.Second, 3*time.Minute)
		w.cloud.SetBrokerAccess(novasim.BrokerReachable)
	}},
	{name: "service", second: func(w *world) { w.servicesFail(nil) },
		draws: map[string]float64{"any outage": 0, "long outage": 1}},
	withFault("api", "trouble with the API"),
	withFault("database", "database is away"),
	withFault("scheduler", "scheduler freezes"),
	withFault("conductor", "conductor freezes"),
	withFault("rebuilds", "rebuilds fail"),
	withFault("restart", "nova-compute restarts"),
}

var controlPlaneKinds = []dayKind{
	{name: "hyperconverged", first: (*world).machineDies},
	{name: "bystander", second: (*world).bystanderLosesPower},
	{name: "gap", first: func(w *world) { w.controllerDies("first", "ctl1") }, second: (*world).hostDiesInGap},
}

var operatorKinds = []dayKind{{name: "hostevac", quiet: true, second: (*world).operatorEvacuatesHost}}

// diesDuringMove returns a day on which one end of a move dies. how is the draw that selects the kind of move.
func diesDuringMove(name string, how float64) dayKind {
	return dayKind{name: name, first: func(w *world) { w.migrateOne("move") },
		draws: map[string]float64{"how move": how, "dies move": 1}}
}

// withFault returns a day whose second failure is one of faultNames.
func withFault(name, fault string) dayKind {
	return dayKind{name: name, second: func(w *world) {
		w.pause("second", time.Second, 30*time.Second)
		w.injectFaultOfKind("second", slices.Index(faultNames, fault))
	}}
}

// calmDraws give a world five hosts with plain names, and none of the faults that it would draw for itself.
var calmDraws = map[string]float64{
	"hosts": 0.9, "names": 0, "paused": 1, "broken": 1, "peers": 1, "upgrading": 1, "disarming": 1, "clocks apart": 1,
	"APIs apart": 1, "older Nova": 1, "wrapper": 1, "late answers": 1, "alerts": 1, "refuses tasks": 1,
	"all supervisors die": 1, "disks": 1,
}

// day is one day, and what has come of it before an operator acted. Its times count from the first failure.
type day struct {
	kind  dayKind
	began time.Time

	// failed is false if no host has died: one end of a move may be the host that has to live.
	failed bool
	pages  []page
	// pagingSince is when the page began that lasts to the end; zero if there is none.
	pagingSince time.Duration
	// listed is what status still says at the end, and damaged are the instances that are not as they should be.
	listed, damaged []string
}

// page is the first call for an operator with one reason.
type page struct {
	at     time.Duration
	reason record.Reason
	text   string
}

// day returns the day that a run consists of, or nil.
func (g guards) day() *day {
	name, isDay := strings.CutPrefix(g.extraFaults, dayPrefix)
	if !isDay {
		return nil
	}
	return &day{kind: dayKinds[dayKindNamed(name)]}
}

// dayKindNamed returns an index in dayKinds.
func dayKindNamed(name string) int {
	return slices.IndexFunc(dayKinds, func(k dayKind) bool { return k.name == name })
}

func (d *day) draw(about string) (value float64, fixed bool) {
	if strings.HasPrefix(about, "power fails ") || strings.HasPrefix(about, "hangs ") { // the fence devices work
		return 1, true
	}
	if d.kind.heals && strings.HasPrefix(about, "fate ") { // novasim.Passes
		return 0, true
	}
	if value, fixed = d.kind.draws[about]; fixed {
		return value, true
	}
	value, fixed = calmDraws[about]
	return value, fixed
}

// needsOperator reports whether the day has not ended well by itself, whether or not status says so.
func (d *day) needsOperator() bool { return d.pagingSince > 0 || len(d.damaged) > 0 }

func (d *day) pagedWithoutNeed() bool { return len(d.pages) > 0 && !d.needsOperator() }

func (w *world) prepareDay(cfg *novasim.Config) {
	if n := w.day.kind.instances; n > 0 {
		cfg.Instances[0].Count = n
	}
}

// playDay injects the day's failures, and watches until all is well or unattendedTime is over.
func (w *world) playDay() {
	d := w.day
	time.Sleep(time.Minute) // the supervisors have seen all hosts work
	if !d.kind.quiet {
		w.usersActAround()
	}
	time.Sleep(30 * time.Second)
	watched := unattendedTime
	if o := d.kind.lasting; o != nil {
		watched = lastingTime
		o.begin(w)
		defer o.set(w, false)
	}
	d.began = time.Now()
	if d.kind.first != nil {
		w.boots.Go(func() { d.kind.first(w) })
	} else {
		w.boots.Go(func() { w.hostDies("first", w.hosts[0]) })
	}
	if d.kind.second != nil {
		w.boots.Go(func() {
			time.Sleep(time.Microsecond)
			d.kind.second(w)
		})
	}
	for time.Since(d.began) < watched {
		for range 5 { // a condition of a second becomes a notification
			time.Sleep(time.Second + 61*time.Nanosecond)
			w.notePages()
		}
		w.endResizes(false)
		w.noteDamage()
		if len(d.listed)+len(d.damaged) == 0 && time.Since(d.began) > secondFailureTime {
			break
		}
	}
	w.log("an operator arrives")
}

// usersActAround has users send their requests within the next two minutes.
func (w *world) usersActAround() {
	for n := range 2 + int(w.chance("how many users")*9) {
		w.boots.Go(func() {
			about := fmt.Sprint("user ", n)
			w.pause(about, 0, 2*time.Minute)
			w.userActs(about)
		})
	}
}

// notePages reads the status on every controller, because each of them may page.
func (w *world) notePages() {
	d, paging := w.day, false
	stored, _ := w.records.Query(context.Background())
	d.failed, d.listed = d.failed || len(stored) > 0, nil
	for _, s := range w.supervisors() {
		for _, h := range status.Build(status.Sources{Records: stored, Known: s.Status()}).Hosts {
			c := h.ConcernAt(s.Now())
			d.listed = append(d.listed, h.Host+": "+c.Text)
			if c.Urgency != record.ActionRequired {
				continue
			}
			paging = true
			if !slices.ContainsFunc(d.pages, func(p page) bool { return p.reason == c.Reason }) {
				d.pages = append(d.pages, page{time.Since(d.began), c.Reason, c.Text})
				w.log("PAGE for %s: %s", h.Host, c.Text)
			}
		}
	}
	switch {
	case !paging:
		d.pagingSince = 0
	case d.pagingSince == 0:
		d.pagingSince = time.Since(d.began)
	}
}

// noteDamage lists the instances that are not as they should be. A paused one did not run before, either.
func (w *world) noteDamage() {
	w.day.damaged = nil
	for _, i := range w.cloud.State().Instances {
		if h, harmed := w.damage(i); harmed && i.VMState != "paused" {
			w.day.damaged = append(w.day.damaged, h.String())
		}
	}
}

// ownerLosesPower has the controller die that evacuates the first host, when a random share of the instances has moved.
func (w *world) ownerLosesPower() {
	host := w.hosts[0]
	left := max(1, int(w.chance("owner dies")*float64(len(w.cloud.Servers(host))+1)))
	for time.Since(w.day.began) < secondFailureTime {
		time.Sleep(100*time.Millisecond + 23*time.Nanosecond)
		if r, _ := w.recordOf(host); r.Owner != "" && r.Unfinished() && len(w.cloud.Servers(host)) <= left {
			w.controllerDies("second", r.Owner)
			return
		}
	}
}
