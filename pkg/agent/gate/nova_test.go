package gate

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// night is a cloud in which compute-1 has just died. It has the instance ours, and compute-2 has theirs.
type night struct {
	novasim.Direct
	t            *testing.T
	ours, theirs string
	marker       record.NovaMarker

	servicesErr, actionsErr error
	actionQueries           int
}

func newNight(t *testing.T) *night {
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2", "compute-3"}, Now: time.Now,
		RebuildTime: time.Second, Instances: []novasim.Batch{{Host: "compute-1"}, {Host: "compute-2"}}})
	n := &night{Cloud: cloud, t: t,
		ours: cloud.Servers("compute-1")[0].ID, theirs: cloud.Servers("compute-2")[0].ID,
		marker: record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()}).NovaMarker()}
	must(t, cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
	return n
}

func (n *night) Services(ctx context.Context) ([]nova.Service, error) {
	if n.servicesErr != nil {
		return nil, n.servicesErr
	}
	return n.Direct.Services(ctx)
}

func (n *night) PendingActions(ctx context.Context, id, host string) ([]nova.PendingAction, error) {
	if n.actionQueries++; n.actionsErr != nil {
		return nil, n.actionsErr
	}
	return n.Direct.PendingActions(ctx, id, host)
}

func (n *night) setReason(reason string) {
	must(n.t, n.Cloud.SetService("compute-1", nova.Down(reason)))
}

// evacuate fences compute-1, and moves its instance.
func (n *night) evacuate() {
	n.setReason(n.marker.DisabledReason())
	must(n.t, n.Cloud.Evacuate(n.ours, "compute-3", false, "req-evacuate"))
	time.Sleep(time.Minute)
}

// queueStop has a user stop the instance of the dead host, and then evacuates it.
func (n *night) queueStop() {
	must(n.t, n.Cloud.Stop(n.ours, "req-stop"))
	n.evacuate()
}

// queueRebuild sends the instance of compute-2 to the dead host, and then evacuates that.
func (n *night) queueRebuild() {
	must(n.t, n.Cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
	must(n.t, n.Cloud.SetService("compute-2", nova.Down(n.marker.DisabledReason())))
	must(n.t, n.Cloud.Evacuate(n.theirs, "compute-1", false, "req-theirs"))
	time.Sleep(5 * time.Second)
	n.evacuate()
}

func (n *night) release() {
	n.marker.Released = true
	n.setReason(n.marker.DisabledReason())
}

func (n *night) noRoom() { n.setReason(strings.Repeat("long ", 50)) }

func (n *night) failActions() { n.actionsErr = errors.New("no response") }

func TestGateChecksTheQueueWithoutARecord(t *testing.T) {
	type steps []func(*night)
	forget := func(n *night) { n.setReason(nova.DisownedReason) }
	leaving := func(n *night) {
		must(n.t, n.Cloud.ChangeHost("compute-3", novasim.HostChange{Hang: new(true)}))
		n.evacuate()
	}
	novaDown := func(n *night) { n.servicesErr = errors.New("no response") }
	const onlyNova, lostRecord, releasedRecord = "only Nova", "a lost record", "a released record"
	for _, c := range []struct {
		name, gate string
		steps      steps
		want       error
		says       string
	}{
		{"nothing is queued", onlyNova, steps{(*night).evacuate}, nil, ""},
		{"a user's request", onlyNova, steps{(*night).queueStop}, ErrHeld, "'stop' of instance"},
		{"a user's request, released", onlyNova, steps{(*night).queueStop, (*night).release}, nil, ""},
		{"a user's request, forgotten", onlyNova, steps{(*night).queueStop, forget}, nil, ""},
		{"a rebuild", onlyNova, steps{(*night).queueRebuild}, ErrHeld, "nova-evac admit compute-1"},
		{"a rebuild, released", onlyNova, steps{(*night).queueRebuild, (*night).release}, nil, ""},
		{"a failed query", onlyNova, steps{(*night).evacuate, (*night).failActions}, ErrUnknown, "cannot be checked"},
		{"an outdated release", onlyNova, steps{leaving, (*night).release}, ErrHeld, "still have to move"},
		{"no marker, and a request", onlyNova, steps{(*night).queueStop, (*night).noRoom}, ErrUnknown, "'stop'"},
		{"no marker, and an evacuation", onlyNova, steps{leaving, (*night).noRoom}, ErrUnknown, "is evacuating"},
		{"no marker, and no evacuation", onlyNova, steps{(*night).noRoom}, nil, ""},
		{"nothing is queued", lostRecord, steps{(*night).evacuate}, nil, ""},
		{"a user's request", lostRecord, steps{(*night).queueStop}, ErrHeld, "'stop' of instance"},
		{"an evacuation", lostRecord, steps{leaving}, ErrHeld, "is evacuating"},
		{"a failed query", lostRecord, steps{(*night).evacuate, (*night).failActions}, ErrUnknown, "cannot be checked"},
		{"Nova is down", lostRecord, steps{novaDown}, nil, ""},
		{"a user's request", releasedRecord, steps{(*night).queueStop}, nil, ""},
	} {
		t.Run(c.gate+"/"+c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, records, said := newNight(t), &store.Memory{}, []string{}
				for _, step := range c.steps {
					step(n)
				}
				g := Gate{Host: "compute-1", Records: records, Members: joined, Nova: n, PollInterval: 2 * time.Second,
					Notify: func(text string) { said = append(said, text) }}
				switch c.gate {
				case onlyNova:
					g.Members = view{err: exec.ErrNotFound}
				case releasedRecord:
					r := record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()})
					records.Restore(map[string]string{"compute-1": released(r, time.Now()).Encode()})
				}
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute+time.Second)
				defer cancel()
				err := g.Wait(ctx)
				says := slices.ContainsFunc(said, func(text string) bool { return strings.Contains(text, c.says) })
				if !errors.Is(err, c.want) || c.want != nil && !says {
					t.Errorf("Wait() = %v, want %v; said %q", err, c.want, said)
				}
				if n.actionQueries > 11 {
					t.Errorf("%d queries of one instance's actions in five minutes", n.actionQueries)
				}
			})
		})
	}
}

func TestStampDoesNotOutweighAFailedCheck(t *testing.T) {
	stamp := stampInFakeBoot(t)
	must(t, stamp.write())
	synctest.Test(t, func(t *testing.T) {
		n := newNight(t)
		n.evacuate()
		n.failActions()
		g := Gate{Host: "compute-1", Records: &store.Memory{}, Members: view{err: exec.ErrNotFound}, Nova: n, Stamp: stamp,
			PollInterval: 2 * time.Second, Notify: func(string) {}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Second)
		defer cancel()
		if err := g.Wait(ctx); !errors.Is(err, ErrUnknown) {
			t.Errorf("Wait() = %v", err)
		}
	})
}
