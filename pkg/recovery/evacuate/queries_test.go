package evacuate_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// flakyNova is a Nova that leaves some queries unanswered, and in which others are at work.
type flakyNova struct {
	evacuate.Nova
	events, destinations, actions, stop func(id string) error
	// onListed is called when the evacuation records have been listed.
	onListed func()
}

func (p *flakyNova) RebuildEvents(ctx context.Context, id string, created time.Time) (nova.RebuildEvents, error) {
	if err := errorFor(p.events, id); err != nil {
		return nova.RebuildEvents{}, err
	}
	return p.Nova.RebuildEvents(ctx, id, created)
}

func (p *flakyNova) AllocatedHosts(ctx context.Context, id string) ([]string, error) {
	if err := errorFor(p.destinations, id); err != nil {
		return nil, err
	}
	return p.Nova.AllocatedHosts(ctx, id)
}

func (p *flakyNova) Actions(ctx context.Context, id string) ([]nova.Action, error) {
	if err := errorFor(p.actions, id); err != nil {
		return nil, err
	}
	return p.Nova.Actions(ctx, id)
}

func (p *flakyNova) Stop(ctx context.Context, id string) error {
	if err := errorFor(p.stop, id); err != nil {
		return err
	}
	return p.Nova.Stop(ctx, id)
}

func (p *flakyNova) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	list, err := p.Nova.Evacuations(ctx, host, since)
	if p.onListed != nil {
		p.onListed()
	}
	return list, err
}

func errorFor(how func(id string) error, id string) error {
	if how == nil {
		return nil
	}
	return how(id)
}

// A query about one instance without an answer holds up no other instance.
func TestAQuestionThatIsNotAnsweredConcernsItsInstanceAlone(t *testing.T) {
	failed := &nova.Error{Op: "list actions", Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
	denied := &nova.Error{Op: "find the hosts that placement reserved", Kind: nova.ErrRefused, Code: 403, Message: "Access was denied to this resource."}
	for _, c := range []struct {
		name string
		// lame chooses the queries that p does not answer. running is how many instances have to be back.
		lame    func(p *flakyNova, one string)
		running int
	}{
		{"the events of one", func(p *flakyNova, one string) { p.events = failFor(one, failed) }, 29},
		// Then nothing tells that the first evacuations were given up: they stay in progress, and are named.
		{"the events of all", func(p *flakyNova, _ string) { p.events = func(string) error { return denied } }, 0},
		{"the room of all", func(p *flakyNova, _ string) { p.destinations = func(string) error { return denied } }, 30},
		{"placement is away", func(p *flakyNova, _ string) {
			p.destinations = func(string) error {
				return &nova.Error{Op: "find the hosts", Kind: nova.ErrUnknownOutcome, Message: "no answer within 1m0s"}
			}
		}, 30},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 30, func(w *world) {
				// An evacuation that the scheduler has forgotten raises the queries.
				w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "freeze"}))
				p := &flakyNova{Nova: w.nova}
				c.lame(p, w.ids()[0])
				w.engine.Nova = p
				time.AfterFunc(70*time.Second, func() { w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "thaw"})) })
				ctx, cancel := context.WithTimeout(w.Context(), 15*time.Minute)
				defer cancel()
				err := w.engine.Run(ctx)
				if r := w.cloud.Report(); r.Running < c.running || len(r.Breaches) > 0 {
					w.Errorf("after 15 minutes %d of 30 run (%v): %q", r.Running, err, w.latestReport().Messages)
				}
			})
		})
	}
}

// failFor returns a function that fails for one instance.
func failFor(one string, err error) func(string) error {
	return func(id string) error {
		if id == one {
			return err
		}
		return nil
	}
}

func TestWhatIsNotKnownOfAFailedInstanceIsSaidAndAskedAgain(t *testing.T) {
	simulate(t, 6, func(w *world) {
		one := w.ids()[0]
		message, once := "No space left on device", 4 // the first ones that are rebuilt fail
		for _, d := range []string{"d1", "d2", "d3"} {
			w.changeHost(d, novasim.HostChange{Fail: &message, FailCount: once})
		}
		var mu sync.Mutex
		silent := true
		w.engine.Nova = &flakyNova{Nova: w.nova, actions: func(id string) error {
			mu.Lock()
			defer mu.Unlock()
			if id == one && silent {
				return &nova.Error{Op: "list actions of instance " + id, Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
			}
			return nil
		}}
		said := w.captureReport("Nova does not report the state of the evacuation of vm-")
		w.run(func() {
			time.Sleep(20 * time.Minute)
			if r := w.cloud.Report(); r.Running != 5 {
				w.Errorf("%d of the 5 others run", r.Running)
			}
			mu.Lock()
			silent = false
			mu.Unlock()
		})
		w.requireAllEvacuated(6, 5)
		if *said == "" {
			w.Error("it does not say what it waits for")
		}
	})
}

// Another process evacuates an instance after our poll has listed the records, and before it lists the instances.
func TestWhatSomebodyElseHasJustSentIsNotSentAgain(t *testing.T) {
	simulate(t, 6, func(w *world) {
		for _, d := range []string{"d1", "d2", "d3"} {
			w.changeHost(d, novasim.HostChange{RebuildTime: "40s"})
		}
		sent := 0
		w.engine.Nova = &flakyNova{Nova: w.nova, onListed: func() {
			for sent < 2 && w.nova.Evacuate(w.Context(), w.ids()[sent], "d3") == nil {
				sent++
			}
		}}
		w.run(nil)
		if r := w.cloud.Report(); r.MostAccepted > 1 || len(r.Breaches) > 0 || r.Running != 6 {
			w.Errorf("%+v", r)
		}
	})
}

func TestAnArrivalThatCannotBeStoppedIsTriedAgain(t *testing.T) {
	simulate(t, 2, func(w *world) {
		stopped, err := w.cloud.AddInstances(novasim.Batch{Count: 3, Host: dead, VMState: "stopped"})
		w.must(err)
		message := "No space left on device"
		w.changeHost("d1", novasim.HostChange{Fail: &message})
		tries := map[string]int{}
		w.engine.Nova = &flakyNova{Nova: w.nova, stop: func(id string) error {
			if tries[id]++; tries[id] < 3 {
				return &nova.Error{Op: "stop instance " + id, Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
			}
			return nil
		}}
		said := w.captureReport("being stopped again, as before the host failed")
		w.run(nil)
		for _, i := range w.cloud.State().Instances {
			if slices.Contains(stopped, i.ID) && i.VMState != "stopped" {
				w.Errorf("%+v", i)
			}
		}
		if len(tries) == 0 || *said == "" {
			w.Errorf("tries %v, it said %q", tries, *said)
		}
	})
}

// The dead host carries the revert out when it is powered on, whatever has become of the instance.
func TestARevertedResizeThatWaitsForADeadHostIsSeen(t *testing.T) {
	simulateCloud(t, novasim.Config{Instances: []novasim.Batch{{Count: 1, Host: "d1"}}}, func(w *world) {
		id := w.cloud.State().Instances[0].ID
		w.must(w.cloud.Resize(id, "d2", "req-1"))
		time.Sleep(time.Minute)
		w.must(w.cloud.ChangeHost("d2", novasim.HostChange{Power: "off"}))
		w.must(w.cloud.RevertResize(id, "req-2"))
		for name, cloud := range map[string]interface {
			PendingActions(ctx context.Context, id, host string) ([]nova.PendingAction, error)
		}{"the client": w.nova, "the simulation": novasim.Direct{Cloud: w.cloud}} {
			found, err := cloud.PendingActions(w.Context(), id, "d2")
			if err != nil || len(found) != 1 || found[0].Name != "revertResize" {
				w.Errorf("%s: %v, %v", name, found, err)
			}
		}
		if waits, err := w.nova.AwaitsCompute(w.Context(), id, "revertResize"); !waits || err != nil {
			w.Errorf("AwaitsCompute: %v, %v", waits, err)
		}
		for host, want := range map[string]int{"d1": 0, "d2": 1} {
			if decided, err := w.nova.DecidedResizes(w.Context(), host); len(decided) != want || err != nil {
				w.Errorf("DecidedResizes of %s: %v, %v", host, decided, err)
			}
		}
	})
}
