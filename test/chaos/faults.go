package chaos

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- fault injection

// apiFault is a temporary fault of the API.
type apiFault struct {
	kind        string // services, servers, ... or evacuate
	mode        string
	from, until time.Time
	share       float64
}

const switchedOnAndDies = "host is switched on and dies again"

// faultNames are the kinds of world.injectFault, in words.
var faultNames = []string{"process dies", "process dies", "power of a controller", "cable of a controller", "process is frozen", "stop and start",
	"trouble with the API", "trouble with the API", "trouble with the API", "trouble with the CIB", "the CIB goes back",
	"destination dies", "destination dies",
	"rebuilds fail", "no valid host", switchedOnAndDies, "scheduler freezes", "conductor freezes",
	"nova-compute restarts", "database is away"}

// countFault counts a fault of a kind.
func (w *world) countFault(kind int) {
	name := fmt.Sprint("kind ", kind)
	if kind < len(faultNames) {
		name = faultNames[kind]
	}
	w.count(name)
}

// injectFault injects one fault of a random kind.
func (w *world) injectFault(about string) {
	w.injectFaultOfKind(about, int(w.chance("kind "+about)*20))
}

// injectFaultOfKind injects the fault with an index in faultNames.
func (w *world) injectFaultOfKind(about string, kind int) {
	names := w.nodeNames()
	n := w.nodes[names[int(w.chance("node "+about)*float64(len(names)))]]
	w.mu.Lock()
	healthy := n.healthy()
	p := n.process
	w.mu.Unlock()
	dest := w.hosts[1+int(w.chance("dest "+about)*float64(len(w.hosts)-1))]
	if w.restoresNova() {
		kind %= 6 // only controllers fail
	}
	if kind < 6 && !healthy {
		return
	}
	w.countFault(kind)
	switch kind {
	case 0, 1: // the process dies; Pacemaker finds out and starts another one
		w.crash(about, n)
	case 2: // power
		w.controllerDies(about, n.name)
	case 3: // cable: the node is on, reaches Nova, and is fenced
		w.isolate(n)
		w.fence(about, n)
	case 4: // SIGSTOP: the process goes on, or its monitor fails and Pacemaker kills it
		w.log("%s is frozen", p.id)
		frozen := make(chan struct{})
		w.mu.Lock()
		p.frozen = frozen
		w.mu.Unlock()
		w.pause("frozen "+about, time.Second, 2*monitorTime)
		if w.chance("thaw "+about) < 0.5 {
			w.log("%s goes on", p.id)
			w.mu.Lock()
			if p.frozen == frozen {
				p.frozen = nil
				close(frozen)
			}
			w.mu.Unlock()
			w.env.arrivals.noteFault()
			return
		}
		w.kill(n)
		w.mu.Lock()
		n.believedRunning = false
		w.mu.Unlock()
		w.pause("restart "+about, 100*time.Millisecond, 3*time.Second)
		w.start(n)
	case 5: // a stop in good order, and a start
		w.mu.Lock()
		n.process = nil
		w.mu.Unlock()
		w.log("%s is stopped", p.id)
		p.stop()
		<-p.ended
		w.mu.Lock()
		n.believedRunning = false
		w.mu.Unlock()
		w.pause("restart "+about, 100*time.Millisecond, 20*time.Second)
		w.start(n)
	case 6, 7, 8: // the API
		kinds := []string{"*", "services", "service", "servers", "migrations", "evacuate", "evacuate", "evacuate", "login",
			"placement", "course", "actions", "reset"}
		modes := []string{"refuse", "503", "500 after", "lost before", "lost after", "late", "late", "slow"}
		w.injectAPIFault(about, kinds[int(w.chance("fkind "+about)*float64(len(kinds)))], modes[int(w.chance("fmode "+about)*8)])
	case 9: // the CIB
		w.injectAPIFault(about, "cib", []string{"fail", "unacknowledged"}[int(w.chance("fmode "+about)*2)])
	case 10: // the CIB goes back in time
		w.rollBackSeconds(about)
	case 11, 12: // a destination dies, is fenced, and evacuated
		if dest != w.hosts[len(w.hosts)-1] { // one host has to live
			on := w.isPoweredOn(dest)
			w.hostDies(about, dest)
			// An operator switches it on: soon, or when supervisors have given up the messages in its queue.
			if button := w.chance("button " + about); on && button < 0.35 {
				w.pause("button "+about, time.Second, 30*time.Second)
				if button >= 0.2 {
					w.pause("late button "+about, time.Minute, 5*time.Minute)
				}
				w.log("somebody pushes the button of %s", dest)
				w.switchOn("button "+about, dest, byOperator, false)
			}
		}
	case 13: // rebuilds fail there for a while
		message := "No space left on device"
		_ = w.cloud.ChangeHost(dest, novasim.HostChange{Fail: &message, FailCount: 1 + int(w.chance("fails "+about)*5)})
	case 14: // no valid host for a while
		full, free := 1, 0
		for _, h := range w.hosts[1:] {
			_ = w.cloud.ChangeHost(h, novasim.HostChange{Capacity: &full})
		}
		w.pause("full "+about, 5*time.Second, 60*time.Second)
		for _, h := range w.hosts[1:] {
			_ = w.cloud.ChangeHost(h, novasim.HostChange{Capacity: &free})
		}
	case 15: // the host is powered on and dies again
		w.log("somebody switches %s on", w.hosts[0])
		w.switchOn("again "+about, w.hosts[0], byOperator, w.chance("level "+about) < 0.5)
		w.pause("again "+about, time.Second, 2*bootMax)
		w.hostDies(about, w.hosts[0])
	case 16: // Nova's own parts stand still
		w.log("the scheduler is frozen")
		_ = w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "freeze"})
		w.pause("frozen "+about, time.Second, 3*time.Minute)
		_ = w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "thaw"})
	case 17:
		w.log("the conductor is frozen")
		_ = w.cloud.ChangeControllers(novasim.ControllerChange{Conductor: "freeze"})
		w.pause("frozen "+about, time.Second, 3*time.Minute)
		_ = w.cloud.ChangeControllers(novasim.ControllerChange{Conductor: "thaw"})
	case 18: // an operator restarts nova-compute of a destination: evacuations that are sent to it meanwhile are lost
		w.awaitMoves(dest)
		w.log("nova-compute of %s stops", dest)
		_ = w.cloud.ChangeHost(dest, novasim.HostChange{Compute: "stop"})
		w.pause("stopped "+about, time.Second, time.Minute)
		for w.cloud.Host(dest).Compute == "stopping" { // it finishes its rebuilds first
			time.Sleep(time.Second)
		}
		if !w.computeRuns(dest) {
			w.startStoppedCompute(dest)
		}
	case 19:
		w.databaseOutage(about, time.Second, time.Minute)
	}
}

// injectAPIFault injects a temporary fault of the API or the CIB.
func (w *world) injectAPIFault(about, kind, mode string) {
	w.log("trouble with %s: %s", kind, mode)
	w.mu.Lock()
	defer w.mu.Unlock()
	lasts := time.Duration(float64(2*time.Second) + w.chance("lasts "+about)*float64(time.Minute))
	w.faults = append(w.faults, apiFault{kind, mode, time.Now(), time.Now().Add(lasts), 0.2 + 0.8*w.chance("share "+about)})
}
