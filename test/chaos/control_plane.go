package chaos

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- controllers that take their part of Nova and RabbitMQ with them

// conductorOn returns Nova's name of the conductor on a controller.
func conductorOn(node string) string { return node + ".example.org" }

// The fates of requests that are under way at a controller's death, and of those that are sent into the gap.
var (
	fatesUnderWay = []novasim.Fate{novasim.Passes, novasim.Passes, novasim.DiesInConductor, novasim.DiesScheduled,
		novasim.Dropped, novasim.DroppedAfterEvent, novasim.Redelivered, novasim.Vanishes}
	fatesInGap = []novasim.Fate{novasim.Passes, novasim.Passes, novasim.Rejected, novasim.Vanishes, novasim.Dropped,
		novasim.Redelivered, novasim.HeldByAPI, novasim.HeldByConductor}
)

// runsControlPlane reports whether Nova's services and RabbitMQ run on this cluster's controllers. A second cluster
// would not learn of their loss.
func (w *world) runsControlPlane() bool {
	if w.day != nil || w.guards.requiredFaults() == hyperconverged {
		return true
	}
	isRandom := w.guards == guards{}
	return isRandom && w.hasOrdinaryFault("plane") && w.env.second == nil && !w.restoresNova() && w.chance("plane") < 0.4
}

// loseControlPlane has the API away until its address has moved, and messaging for one and a half to three minutes.
func (w *world) loseControlPlane(n *node) {
	about := w.nth("gap")
	length := 90*time.Second + time.Duration(w.chance(about)*float64(90*time.Second))
	w.count("a controller takes its part of Nova with it")
	w.log("Nova's messaging fails for %.0f s", length.Seconds())
	w.loseRunningWrites(about)
	w.cloud.BeginGap(novasim.Gap{Conductor: conductorOn(n.name), Length: length, Delay: 245 * time.Second,
		Fate: func(request string, underWay bool) novasim.Fate {
			fates := fatesInGap
			if underWay {
				fates = fatesUnderWay
			}
			return fates[int(w.chance("fate "+request)*float64(len(fates)))]
		}})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults = append(w.faults, apiFault{"*", "refuse", time.Now(), time.Now().Add(25 * time.Second), 1})
}

// controllerDies has a controller lose its power, be fenced, and return.
func (w *world) controllerDies(about, name string) {
	w.powerOff(w.nodes[name])
	w.fence(about, w.nodes[name])
}

// machineDies has the first host die together with a controller, as on a hyperconverged machine.
func (w *world) machineDies() {
	w.boots.Go(func() {
		time.Sleep(time.Microsecond)
		w.controllerDies("machine", w.randomController("machine"))
	})
	w.hostDies("first", w.hosts[0])
}

// hostDiesInGap has the first host die while Nova may have all hosts as down.
func (w *world) hostDiesInGap() {
	w.pause("in the gap", 20*time.Second, 2*time.Minute)
	w.hostDies("first", w.hosts[0])
}

// bystanderLosesPower has a controller other than the owner die, just when Nova has accepted the first evacuations.
func (w *world) bystanderLosesPower() {
	for began := time.Now(); time.Since(began) < secondFailureTime; {
		time.Sleep(100*time.Millisecond + 23*time.Nanosecond)
		r, _ := w.recordOf(w.hosts[0])
		if r.Owner == "" || len(w.cloud.Migrations(w.hosts[0])) == 0 {
			continue
		}
		w.controllerDies("second", w.bystander())
		return
	}
}

// bystander returns a controller other than the owner of the first host.
func (w *world) bystander() string {
	r, _ := w.recordOf(w.hosts[0])
	names := w.nodeNames()
	return names[slices.IndexFunc(names, func(name string) bool { return name != r.Owner })]
}

// The names of the scenarios.
const (
	hyperconverged  = "a hyperconverged machine dies"
	heldByAPI       = "nova-api holds a request"
	heldByConductor = "a living conductor holds a request"
	heldBeforeEvent = "a living conductor waits for its database"
	lateAfterRetry  = "a request arrives after its retry"
	twiceAfterRetry = "a request and its copy arrive after the retry"
)

// checkedMachineDies is machineDies, after which nothing may be sent before the first host can have been heard again.
func (w *world) checkedMachineDies() {
	w.machineDies()
	time.Sleep(time.Minute)
	if len(w.cloud.Migrations(w.hosts[0])) > 0 {
		w.violate("an evacuation was sent into the gap")
	}
}

// holdRequests returns a scenario whose requests arrive after a retry would be due, and before an operator is.
func holdRequests(fate novasim.Fate) scenario {
	return scenario{outrunBroker, func(w *world) {
		w.cloud.BeginGap(novasim.Gap{Length: 45 * time.Second, Delay: 280 * time.Second,
			Fate: func(string, bool) novasim.Fate { return fate }})
		w.hostDies("first", w.hosts[0])
		time.Sleep(10 * time.Second)
		w.controllerDies("second", "ctl3") // the conductor of ctl1 takes the requests
	}}
}

// holdBeforeEvent has the database's active node die with a controller, and then a host. Once the heartbeats are steady
// again, a conductor takes the requests, and waits for a pooled connection to that node.
func (w *world) holdBeforeEvent() {
	w.cloud.BeginGap(novasim.Gap{Length: w.duration("gap", time.Second, 2*time.Minute),
		Delay: w.duration("held", 4*time.Minute, 15*time.Minute), FirstFateAfter: novasim.HeldBeforeEvent,
		Fate: func(string, bool) novasim.Fate { return novasim.HeldBeforeEvent }})
	w.controllerDies("second", "ctl3")
	w.hostDies("first", w.hosts[0])
}

// The lines that arriveAfterRetry logs for each instance that a late request has harmed.
const (
	lateHarmReported   = "status reports the harm of a late request"
	lateHarmUnreported = "status is silent about the harm of a late request"
)

// arriveAfterRetry returns a scenario in which RabbitMQ delivers requests after they were retried as lost. The failed
// host stays off meanwhile. The guarantee assumes such requests away, so the random schedules have none.
func arriveAfterRetry(fate novasim.Fate) scenario {
	prepare := func(w *world, cfg *novasim.Config) {
		outrunBroker(w, cfg)
		w.env.arrivals.on = true
	}
	return scenario{prepare, func(w *world) {
		delay := w.duration("late", 5*time.Minute, 12*time.Minute)
		w.cloud.BeginGap(novasim.Gap{Length: 90 * time.Second, Delay: delay,
			Fate: func(string, bool) novasim.Fate { return fate }})
		w.burnFirstHost()
		for len(w.cloud.Migrations(w.hosts[0])) == 0 && time.Since(w.began) < chaosTime {
			time.Sleep(time.Second + 71*time.Nanosecond)
		}
		w.controllerDies("second", w.bystander())
		time.Sleep(delay + verdictLimit)
		for _, i := range w.cloud.State().Instances {
			if i.VMState == "error" || len(i.GuestsOn) > 1 {
				w.logLateHarm(i)
			}
		}
	}}
}

func (w *world) logLateHarm(i novasim.InstanceState) {
	stored, _ := verify.Load(context.Background(), w.records)
	isFinding := func(r verify.Result) bool {
		isNamed := func(host string) bool { return host == i.Host || strings.Contains(r.Subject, host) }
		namesEachGuest := !slices.ContainsFunc(i.GuestsOn, func(host string) bool { return !isNamed(host) })
		return r.Instance == i.ID && namesEachGuest
	}
	hasFinding := func(v verify.Verification) bool { return slices.ContainsFunc(v.Findings(), isFinding) }
	verdict := lateHarmUnreported
	if slices.ContainsFunc(stored, hasFinding) || w.anyRecordContains(w.hosts[0], i.ID) {
		verdict = lateHarmReported
	}
	w.log("%s: %.8s is %s on %s, with guests on %v", verdict, i.ID, i.VMState, i.Host, i.GuestsOn)
}
