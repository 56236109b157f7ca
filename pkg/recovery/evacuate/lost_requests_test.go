package evacuate_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// retryAt is when the heartbeats of simulateLoss allow a retry.
const retryAt = 4 * time.Minute

// simulateLoss has the first request for one instance meet its fate when a controller dies.
func simulateLoss(t *testing.T, fate novasim.Fate, delay time.Duration, test func(w *world)) {
	simulateLossOn(t, novasim.Config{}, fate, delay, test)
}

func simulateLossOn(t *testing.T, cfg novasim.Config, fate novasim.Fate, delay time.Duration, test func(w *world)) {
	cfg.Instances, cfg.ScheduleTime = []novasim.Batch{{Host: dead}}, 5*time.Second
	cfg.Conductors = []string{"controller", "survivor"}
	simulateCloud(t, cfg, func(w *world) {
		gap := novasim.Gap{Conductor: "controller", Length: 20 * time.Second, Delay: delay,
			Fate: func(string, bool) novasim.Fate { return fate }}
		if fate == novasim.DiesScheduled {
			time.AfterFunc(4*time.Second, func() { w.cloud.BeginGap(gap) })
		} else {
			w.cloud.BeginGap(gap)
		}
		began, fenced := time.Now(), time.Now().Add(15*time.Second)
		w.owner.OnPoll = func([]nova.Service) evacuate.FencedHosts {
			return evacuate.FencedHosts{Controllers: []history.ControllerFencing{
				{Names: []string{"CONTROLLER.example.org"}, At: fenced, SeenAt: fenced}}}
		}
		w.owner.Gap = func([]nova.Service) history.Gap {
			steady := time.Since(began) - retryAt + time.Minute
			return history.Gap{Age: time.Since(fenced), Steady: map[string]time.Duration{"d1": steady},
				ResumedAt: history.Stamp(time.Now().Add(-steady))}
		}
		test(w)
	})
}

// expectAfter runs the evacuation for some time. alert is a part of the status then, or empty if it has to be over.
func (w *world) expectAfter(limit time.Duration, requests int, alert string) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), limit)
	defer cancel()
	err := w.engine.Run(ctx)
	status := record.Join(w.latestReport().Messages...)
	if (err == nil) != (alert == "") || status.Pages() != (alert != "") || !strings.Contains(status.String(), alert) {
		w.Errorf("it ends with %v, and says: %v", err, status)
	}
	if got := len(w.cloud.Migrations(dead)); got != requests {
		w.Errorf("%d requests, want %d", got, requests)
	}
	if guests := w.cloud.State().Instances[0].GuestsOn; len(guests) > 1 {
		w.Errorf("it has guests on %v", guests)
	}
	died := w.engine.Marker.Since
	overdue, err := evacuate.Observation{Host: dead, Record: record.Record{Since: died}, Cluster: evacuate.NoCluster{Died: died}}.
		Overdue(w.Context(), w.nova, time.Now, nil)
	if err != nil || (len(overdue) == 1) != strings.Contains(status.String(), "nova-evac retry") {
		w.Errorf("retry accepts %+v, %v, and the status is: %v", overdue, err, status)
	}
}

func TestARequestIsRetriedOrReportedWithinSixMinutes(t *testing.T) {
	for name, c := range map[string]struct {
		fate     novasim.Fate
		delay    time.Duration
		requests int
		alert    string
	}{
		"RabbitMQ rejects it":         {novasim.Rejected, 0, 2, ""},
		"it vanishes":                 {novasim.Vanishes, 0, 2, ""},
		"its conductor dies":          {novasim.DiesScheduled, 0, 2, ""},
		"its destination drops it":    {novasim.Dropped, 0, 2, ""},
		"also after its first event":  {novasim.DroppedAfterEvent, 0, 2, ""},
		"nova-api delivers it late":   {novasim.HeldByAPI, 5 * time.Minute, 1, ""},
		"nova-api holds it":           {novasim.HeldByAPI, time.Hour, 1, "may still arrive"},
		"a living conductor holds it": {novasim.HeldByConductor, time.Hour, 1, "may still arrive"},
		"it arrives beside its retry": {novasim.Late, retryAt + 3*time.Second, 2, "have collided"},
		"and a copy follows":          {novasim.Twice, retryAt + 3*time.Second, 2, "have collided"},
	} {
		t.Run(name, func(t *testing.T) {
			simulateLoss(t, c.fate, c.delay, func(w *world) {
				w.expectAfter(6*time.Minute, c.requests, c.alert)
				if on := w.cloud.State().Instances[0].Host; c.alert == "" && on != "d1" {
					t.Errorf("it runs on %s, and its first request was bound to d1", on)
				}
			})
		})
	}
}

func TestAfterSteadyHeartbeatsOnlyAnUndeliveredRequestIsRetried(t *testing.T) {
	for name, c := range map[string]struct {
		fate     novasim.Fate
		requests int
		alert    string
	}{
		"a conductor waits for its database": {novasim.HeldBeforeEvent, 1, "restart nova-api and nova-conductor"},
		"RabbitMQ rejects it":                {novasim.Rejected, 2, ""},
	} {
		t.Run(name, func(t *testing.T) {
			simulateLoss(t, c.fate, 15*time.Minute, func(w *world) {
				gap, resumed := w.owner.Gap, history.Stamp(time.Now().Add(-time.Minute))
				w.owner.Gap = func(services []nova.Service) history.Gap {
					g := gap(services)
					g.ResumedAt = resumed
					return g
				}
				w.expectAfter(6*time.Minute, c.requests, c.alert)
			})
		})
	}
}

func TestALostRequestIsRetriedOnANovaThatRefusesTasks(t *testing.T) {
	simulateLossOn(t, novasim.Config{RefusesTasks: true}, novasim.Vanishes, 0, func(w *world) {
		w.expectAfter(6*time.Minute, 2, "")
	})
}

// staleEvents has a request arrive between a poll's query of its events and the next one.
type staleEvents struct {
	evacuate.Nova
	arrivesAt time.Time
}

func (n staleEvents) RebuildEvents(context.Context, string, time.Time) (nova.RebuildEvents, error) {
	if time.Now().Before(n.arrivesAt) {
		return nova.RebuildEvents{}, nil
	}
	return nova.RebuildEvents{Conductors: 1, Conductor: "survivor", Taken: n.arrivesAt}, nil
}

func TestTheEventsAreRereadBeforeARetry(t *testing.T) {
	simulateLoss(t, novasim.Vanishes, 0, func(w *world) {
		w.engine.Nova = staleEvents{w.nova, time.Now().Add(retryAt)}
		w.expectAfter(6*time.Minute, 1, "may still arrive")
	})
}

func TestALostRequestWaitsForPlacement(t *testing.T) {
	simulateLoss(t, novasim.Vanishes, 0, func(w *world) {
		w.cloud.SetOutage(novasim.Outage{Placement: true})
		w.expectAfter(6*time.Minute, 1, "No host has begun")
	})
}

func TestNothingIsSentIntoAGap(t *testing.T) {
	simulate(t, 1, func(w *world) {
		lost, said := time.Now(), w.captureReport("lost a controller")
		w.owner.Gap = func([]nova.Service) history.Gap {
			return history.Gap{Age: time.Since(lost), Unheard: []string{"d1", "d2"}, Steady: map[string]time.Duration{"d3": 0}}
		}
		w.expectAfter(4*time.Minute, 1, "")
		if m := w.cloud.Migrations(dead)[0]; m.Created.Sub(lost) < 3*time.Minute || m.Dest != "d3" || *said == "" {
			t.Errorf("sent after %v to %s, and the status was %q", m.Created.Sub(lost), m.Dest, *said)
		}
	})
}

func TestTheAlertForAGuestThatProbablyRunsOutlastsTheRetries(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.changeHost("d1", novasim.HostChange{CutOff: new(true)})
		report, alerted := w.owner.OnProgress, false
		w.owner.OnProgress = func(p evacuate.Progress) {
			status := record.Join(p.Messages...)
			if alerted && !status.Pages() {
				t.Errorf("the alert has ended: %v", status)
			}
			alerted = status.Pages()
			report(p)
		}
		w.expectAfter(2*time.Minute, 5, "probably runs on d1")
	})
}

// failTwice has the first rebuild fail after its guest has started. A copy of its request then fails on another host.
func (w *world) failTwice() {
	w.changeHost("d1", novasim.HostChange{CutOff: new(true)})
	report, isCopySent := w.owner.OnProgress, false
	w.owner.OnProgress = func(p evacuate.Progress) {
		report(p)
		if len(p.Instances) > 0 && p.Instances[0].State == record.InstanceFailed && !isCopySent {
			isCopySent = true
			time.Sleep(time.Second) // Nova's times are whole seconds
			if err := w.cloud.Redeliver(p.Instances[0].ID, "d2"); err != nil {
				w.Error(err)
			}
		}
	}
}

func TestACopyAfterAFailedRebuildEndsTheRetries(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.failTwice()
		w.expectAfter(6*time.Minute, 1, "may run on d1 and d2")
	})
}

// The command retry would otherwise release that instance together with one that the operator has named.
func TestOverdueHasACollisionThatHasLeftNoTask(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.failTwice()
		w.expectAfter(time.Minute, 1, "have collided")
		if err := w.cloud.ResetState(w.cloud.Servers(dead)[0].ID, "error", "req-reset"); err != nil {
			w.Fatal(err)
		}
		w.expectAfter(time.Minute, 1, "have collided")
	})
}
