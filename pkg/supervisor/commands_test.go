package supervisor_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// commandLog notes each call of an operator's command. A call takes a second, and ends as do says.
type commandLog struct {
	w       *world
	calls   []string
	outputs []string
	do      func() error
}

func (n *commandLog) command(name string) supervisor.Command {
	return func(ctx context.Context, about supervisor.CommandHost) ([]string, error) {
		n.calls = append(n.calls, fmt.Sprintf("%s %s/%s again=%v with %d sent", name, about.Host, about.Node, about.Again, n.w.accepted()))
		time.Sleep(time.Second)
		return n.outputs, n.do()
	}
}

func withCommands(w *world) *commandLog {
	n := &commandLog{w: w, do: func() error { return nil }}
	w.commands = supervisor.Commands{Before: n.command("before"), After: n.command("after")}
	return n
}

func (n *commandLog) expectCalls(want ...string) {
	n.w.Helper()
	if !slices.Equal(n.calls, want) {
		n.w.Errorf("the commands ran so:\n%s\nwant:\n%s", strings.Join(n.calls, "\n"), strings.Join(want, "\n"))
	}
}

func TestAnOperatorsCommandsRunAroundAnEvacuation(t *testing.T) {
	simulate(t, 5, func(w *world) {
		commands := withCommands(w)
		w.start("ctl1")
		w.fence()
		w.awaitEvacuated(5)
		commands.expectCalls("before compute-1/compute-1 again=false with 0 sent", "after compute-1/compute-1 again=false with 5 sent")
	})
}

func TestNothingIsSentBeforeTheOperatorsCommandHasSucceeded(t *testing.T) {
	simulate(t, 5, func(w *world) {
		commands := withCommands(w)
		broken := true
		commands.do = func() error {
			if broken {
				return errors.New("exit status 1: no monitor answers")
			}
			return nil
		}
		w.start("ctl1")
		w.fence()
		w.awaitRecord("told why", func(r record.Record) bool {
			return strings.HasPrefix(r.Status.String(), "The before_evacuation command failed (exit status 1: no monitor answers).")
		})
		time.Sleep(time.Hour)
		if n := w.accepted(); n > 0 {
			w.Errorf("%d were sent", n)
		}
		if n := len(commands.calls); n < 55 || n > 70 {
			w.Errorf("it was tried %d times in an hour", n)
		}
		broken = false
		w.awaitEvacuated(5)
		if last := commands.calls[len(commands.calls)-2]; last != "before compute-1/compute-1 again=true with 0 sent" {
			w.Error(last)
		}
	})
}

func TestAHostIsEvacuatedWhenTheOperatorsLastCommandHasSucceeded(t *testing.T) {
	simulate(t, 5, func(w *world) {
		commands := withCommands(w)
		w.start("ctl1")
		w.fence()
		w.awaitRecord("begun", func(record.Record) bool { return w.accepted() > 0 })
		commands.do = func() error { return errors.New("exit status 1") }
		w.awaitRecord("told why", func(r record.Record) bool {
			return strings.HasPrefix(r.Status.String(), "The after_evacuation command failed") && r.Done == 5
		})
		time.Sleep(time.Hour)
		if r := w.record(); r.Phase != record.Evacuating {
			w.Errorf("%s", r.Encode())
		}
		commands.do = func() error { return nil }
		w.awaitEvacuated(5)
		if wait := w.record().Status.String(); wait != "" {
			w.Errorf("evacuated, and waiting for %s", wait)
		}
	})
}

func TestTheNextOwnerRunsTheOperatorsCommandsAgain(t *testing.T) {
	simulate(t, 12, func(w *world) {
		commands := withCommands(w)
		w.start("ctl1")
		w.start("ctl2")
		w.fence()
		r := w.awaitRecord("half done", func(r record.Record) bool { return r.Done > 0 })
		w.killController(r.Owner)
		w.awaitEvacuated(12)
		if n := len(commands.calls); n != 3 || !strings.HasPrefix(commands.calls[1], "before compute-1/compute-1 again=true") {
			w.Errorf("the commands ran so:\n%s", strings.Join(commands.calls, "\n"))
		}
	})
}

// A cluster without quorum may not be the one that has fenced the host.
func TestNoCommandOfAnOperatorsBeginsWithoutQuorum(t *testing.T) {
	simulate(t, 5, func(w *world) {
		commands := withCommands(w)
		commands.do = func() error { return errors.New("exit status 1") }
		w.start("ctl1")
		w.fence()
		w.awaitReason(record.ReasonCommand)
		w.members.set(func(v *cluster.View) { v.Quorum = false })
		time.Sleep(time.Minute)
		before := len(commands.calls)
		time.Sleep(time.Hour)
		if n := len(commands.calls); n != before {
			w.Errorf("it ran %d times", n-before)
		}
	})
}

// after_evacuation runs whatever has become of the host, before_evacuation only if there is something to send.
func TestTheOperatorsLastCommandRunsForAHostThatCameBackBeforeAnythingWasSent(t *testing.T) {
	simulate(t, 0, func(w *world) {
		commands := withCommands(w)
		w.start("ctl1")
		w.fence()
		w.bootHost()
		w.awaitReturn()
		commands.expectCalls("after compute-1/compute-1 again=false with 0 sent")
		if s := w.service(); !s.Up || !s.Enabled {
			w.Errorf("%+v", s)
		}
	})
}
