package evacuate_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// textlessNova is a Nova that notes every evacuation that is sent. If it is
// set to stripTexts, it leaves out its sentences: faults, messages of errors, names.
type textlessNova struct {
	evacuate.Nova
	stripTexts bool
	began      time.Time
	mu         sync.Mutex
	sent       []string
}

func (o *textlessNova) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	servers, err := o.Nova.Servers(ctx, host)
	for n := range servers {
		if o.stripTexts {
			servers[n].Name, servers[n].Fault = "", ""
		}
	}
	return servers, o.withoutMessage(err)
}

func (o *textlessNova) Evacuate(ctx context.Context, id, dest string) error {
	o.mu.Lock()
	o.sent = append(o.sent, fmt.Sprintf("%10v %s to %q", time.Since(o.began), id, dest))
	o.mu.Unlock()
	return o.withoutMessage(o.Nova.Evacuate(ctx, id, dest))
}

func (o *textlessNova) RebuildEvents(ctx context.Context, id string, created time.Time) (nova.RebuildEvents, error) {
	c, err := o.Nova.RebuildEvents(ctx, id, created)
	if o.stripTexts && c.Err != "" {
		c.Err = "?" // that there is an error is a fact
	}
	return c, o.withoutMessage(err)
}

// withoutMessage returns an error of the same kind without a message.
func (o *textlessNova) withoutMessage(err error) error {
	var e *nova.Error
	if o.stripTexts && errors.As(err, &e) {
		return &nova.Error{Kind: e.Kind, Code: e.Code}
	}
	return err
}

// No decision depends on a sentence: if every sentence is blank, the same requests are sent at the same moments.
func TestWordsAreNotState(t *testing.T) {
	full := "no space left on device"
	for _, c := range []struct {
		name  string
		harm  func(w *world)
		later func(w *world)
	}{
		{"nothing goes wrong", nil, nil},
		{"rebuilds fail on a destination", func(w *world) { w.changeHost("d2", novasim.HostChange{Fail: &full}) }, nil},
		{"a destination dies", nil, func(w *world) {
			time.Sleep(3 * time.Second)
			w.changeHost("d1", novasim.HostChange{Power: "off"})
			time.Sleep(40 * time.Second)
			w.must(w.nova.ForceDown(w.Context(), w.service("d1"), "nova-evac gen=1: fenced"))
		}},
		{"the scheduler is frozen", func(w *world) { w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "freeze"})) }, func(w *world) {
			time.Sleep(90 * time.Second)
			w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "thaw"}))
		}},
		{"no host is valid for a while", func(w *world) {
			for _, host := range []string{"d1", "d2", "d3"} {
				w.changeHost(host, novasim.HostChange{Power: "off"})
				w.must(w.nova.ForceDown(w.Context(), w.service(host), "broken"))
			}
		}, func(w *world) {
			time.Sleep(2 * time.Minute)
			w.must(w.cloud.AddHost("new"))
		}},
		{"requests are refused", func(w *world) {
			w.addFault(api.Fault{Match: api.Match{Kind: "evacuate"}, Status: 400, Count: 5})
		}, nil},
		{"requests are turned away", func(w *world) {
			w.addFault(api.Fault{Match: api.Match{Kind: "evacuate"}, Status: 429, Count: 5})
		}, nil},
		{"answers are lost", func(w *world) {
			w.addFault(api.Fault{Match: api.Match{Kind: "evacuate"}, Cut: "after", Count: 5})
		}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			carry := func(blank bool) (sent []string) {
				simulate(t, 10, func(w *world) {
					nova := &textlessNova{Nova: w.nova, stripTexts: blank, began: time.Now()}
					w.engine.Nova = nova
					w.engine.Policy.MaxInFlight = 1 // two requests at one moment come in any order
					if blank {
						w.engine.Mute()
					}
					if c.harm != nil {
						c.harm(w)
					}
					w.run(func() {
						if c.later != nil {
							c.later(w)
						}
					})
					sent = nova.sent
				})
				return sent
			}
			spoken, blank := carry(false), carry(true)
			if diff := cmp.Diff(spoken, blank); diff != "" || len(spoken) < 10 {
				t.Error(diff)
			}
		})
	}
}
