package chaos

import (
	"context"
	"regexp"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/operator"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- an operator who follows the advice of status

// exists finds a guest that Nova does not know, and its host, in the text of a record.
var exists = regexp.MustCompile(`(\S+) could not be started on (\S+) \(Instance \S+ already exists\)`)

// named finds the host that a record proposes to evacuate, if its own name may mean several hosts.
var named = regexp.MustCompile(`Nothing is evacuated yet\. If it is \S+: nova-evac host (\S+) \| Then delete the other one: openstack`)

// stillSays reads a record again before an operator does what it asked for: a
// guest that was in the way may be the right one by now.
func (w *world) recordStillSays(host, text string) bool {
	all, err := w.records.Query(context.Background())
	r, found := cib.Find(all, host)
	return err == nil && found && strings.Contains(r.Status.String(), text)
}

// followAdvice does what the records ask an operator to do.
func (w *world) followAdvice() {
	w.first().cloud.AwaitWrites() // operators' changes hang as all others do
	w.mendBroken()
	w.deleteLost()
	w.recoverForgotten()
	w.helpWrapper()
	w.endResizes(false)
	all, err := w.records.Query(context.Background())
	if err != nil {
		return
	}
	for _, r := range all {
		host := w.host(r.Host)
		w.admitFlapping(r)
		if about := "heed " + r.Host; r.Failed > 0 && !r.Unfinished() && time.Since(w.actedAt[about]) > time.Minute {
			w.actedAt[about] = time.Now()
			w.repairInstances(r)
		}
		w.endHold(r, host)
		w.admitPeer(r)
		w.forgetUnlisted(r)
		if name := named.FindStringSubmatch(r.Status.String()); name != nil && time.Since(w.actedAt["name "+r.Host]) > time.Minute {
			w.actedAt["name "+r.Host] = time.Now()
			w.evacuateManually(name[1])
			w.log("the service of before the renaming is deleted, as the record of %s asks", r.Host)
			w.mu.Lock()
			w.stale = nova.Service{}
			w.mu.Unlock()
		}
		if strings.Contains(r.Status.String(), "nova-evac retry") && time.Since(w.actedAt["retry "+r.Host]) > time.Minute {
			w.actedAt["retry "+r.Host] = time.Now()
			w.retryDead(host)
		}
		if guest := exists.FindStringSubmatch(r.Status.String()); guest != nil &&
			time.Since(w.actedAt[guest[1]]) > time.Minute && w.recordStillSays(r.Host, guest[0]) {
			w.actedAt[guest[1]] = time.Now()
			w.log("the guest of %s on %s is destroyed, as the record of %s asks", guest[1], guest[2], r.Host)
			w.cloud.DestroyGuest(guest[1], guest[2])
		}
		if strings.Contains(r.Status.String(), "To power it off and evacuate them, ") && time.Since(w.actedAt[r.Host]) > time.Minute {
			w.log("%s is fenced again, as its record asks", r.Host)
			w.actedAt[r.Host] = time.Now()
			w.repairDevice(host)
			w.switchOff(w.nth("operator "+host), host)
		}
		if late := strings.Contains(r.Status.String(), "unless that takes more than 15 minutes: nova-evac host --fence"); !late {
			delete(w.actedAt, "late "+r.Host)
		} else if w.actedAt["late "+r.Host].IsZero() {
			w.actedAt["late "+r.Host] = time.Now()
		} else if time.Since(w.actedAt["late "+r.Host]) > 15*time.Minute {
			w.log("%s is fenced, for it has taken long, as its record asks", r.Host)
			delete(w.actedAt, "late "+r.Host)
			w.carelessly(host) // it was off long before, and nobody knows since when users' messages wait there
			w.switchOff(w.nth("late "+host), host)
		}
		w.powerOnSilentHost(r, host)
		w.fenceUnusable(r)
		silent := strings.Contains(r.Status.String(), "If the host is off: openstack compute service set --down")
		if silent && time.Since(w.actedAt[r.Host]) > time.Minute && !w.powered(host) {
			w.log("%s is forced down, as its record asks", r.Host)
			w.actedAt[r.Host] = time.Now()
			down := true
			_ = w.cloud.SetService(host, nova.ServiceChange{ForcedDown: &down})
		}
		if strings.Contains(r.Status.String(), "running elsewhere: nova-evac admit "+host) && time.Since(w.actedAt[r.Host]) > time.Minute && w.powered(host) {
			w.actedAt[r.Host] = time.Now()
			at := w.nodeNames()[0]
			o := operator.Commands{Records: w.records, Nova: w.nova(at), Now: w.clock(at), Node: w.nodeOf}
			w.log("%s is admitted, as its record asks: %v", r.Host, o.Admit(context.Background(), host))
		}
		if strings.Contains(r.Status.String(), "To return it to service now: nova-evac admit") && time.Since(w.actedAt[r.Host]) > time.Minute {
			w.actedAt[r.Host] = time.Now()
			about := w.nth("nobody sends on " + host)
			w.log("%s is admitted, as its record asks: %v", r.Host, w.admit(about, host, w.shell(about)))
		}
		w.makeRoom(r)
		if queue := purge.FindStringSubmatch(r.Status.String()); queue != nil && time.Since(w.actedAt["queue "+r.Host]) > time.Minute {
			w.actedAt["queue "+r.Host] = time.Now()
			w.purgeQueue(queue[1])
			about := w.nth("queue " + host)
			w.log("%s is admitted, as its record asks: %v", r.Host, w.admit(about, host, w.shell(about)))
		}
		if strings.Contains(r.Status.String(), "Restart nova-compute on the host.") && time.Since(w.actedAt[r.Host]) > time.Minute {
			w.log("nova-compute of %s is restarted, as its record asks", r.Host)
			w.actedAt[r.Host] = time.Now()
			_ = w.cloud.ChangeHost(host, novasim.HostChange{Compute: "kill"})
			_ = w.cloud.ChangeHost(host, novasim.HostChange{Compute: "start"})
		}
	}
}
