package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestAHostThatIsFencedAgainAndAgainWaitsForAnOperator(t *testing.T) {
	simulate(t, 2, func(w *world) {
		w.flapping = settings.Flapping{Fencings: 3, Within: time.Hour}
		w.start("ctl1")
		dies := func(offFor time.Duration) {
			w.fence()
			w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
			time.Sleep(offFor)
			w.bootHost()
		}
		for _, pause := range []time.Duration{61 * time.Minute, 2 * time.Minute, 2 * time.Minute} { // the first fencing is too old
			dies(0)
			w.awaitReturn()
			time.Sleep(pause)
			_, err := w.cloud.AddInstances(novasim.Batch{Count: 2, Host: "compute-1"})
			w.must(err)
		}
		dies(2 * time.Hour) // the time of the fencing counts, not that of the boot
		r := w.awaitReason(record.ReasonAwaitingAdmit)
		if want := "compute-1 was fenced 3 times within 1h (flapping)."; !strings.HasPrefix(r.Status.String(), want) {
			w.Errorf("it waits for %s", r.Status)
		}
		w.killController("ctl1")
		w.start("ctl2") // it has seen none of the fencings
		time.Sleep(2 * time.Hour)
		if w.record().Phase != record.Returning || !w.service().ForcedDown {
			w.Errorf("two hours later: %s, %+v", w.record().Encode(), w.service())
		}
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		w.awaitReturn()
	})
}

func TestAHostIsLetInWhenItHasBeenWellForLong(t *testing.T) {
	simulate(t, 2, func(w *world) {
		w.healthyDelay = 5 * time.Minute
		online := func(online bool) {
			w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Online: online} })
		}
		w.start("ctl1")
		w.start("ctl2")
		w.fence()
		w.awaitEvacuated(2)
		w.bootHost()
		online(true)
		waits := func(r record.Record) bool {
			return strings.Contains(r.Status.String(), "when it has been healthy for 5m (healthy_delay)")
		}
		w.awaitRecord("observed", waits)
		time.Sleep(4 * time.Minute)
		online(false) // the five minutes begin anew
		time.Sleep(10 * time.Second)
		online(true)
		w.awaitRecord("observed again", waits)
		if took := w.awaitReturn(); took < 5*time.Minute-10*time.Second || took > 6*time.Minute {
			w.Errorf("it is let in after %v", took)
		}
	})
}
