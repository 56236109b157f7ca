package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/event"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/screen"
	"github.com/nova-evac/nova-evac/pkg/verify"
	"github.com/nova-evac/nova-evac/test/golden"
)

// TestTheReferenceShowsAReport keeps the manual's example: an evacuation on a cluster, without any incident.
func TestTheReferenceShowsAReport(t *testing.T) {
	f := Facts{
		Fencing: Fencing{Gen: 1, Since: t0, By: "ctl1", Here: "ctl1", Failure: timedOut, Events: []event.Event{
			{Time: t0, Name: event.Fenced, Gen: 1, Since: t0, By: "ctl1"},
			{Time: after(1), Name: event.Claimed, Gen: 1, Owner: "ctl2", Claim: "ctl2/a/20"},
		}},
		Now: after(60), Service: nova.Service{Host: "compute-1"},
		Servers: map[string]nova.Server{}, Actions: map[string][]nova.EvacuateAction{},
		Verifications: map[string]verify.Result{},
	}
	for n, i := range []struct {
		name, id, dest string
		launched       int
	}{
		{"web-1", "93cc395c-60fd-4c4e-ad46-60aaaead6069", "compute-2", 14},
		{"db-1", "49c5f6e2-2979-440f-a52b-781b41e22135", "compute-3", 19},
	} {
		began, ended := after(2), after(i.launched)
		f.Migrations = append(f.Migrations, nova.Migration{
			ID: n + 1, Instance: i.id, Source: "compute-1", Dest: i.dest, Status: nova.StatusDone,
			Created: began, Updated: ended,
		})
		f.Servers[i.id] = nova.Server{ID: i.id, Name: i.name, Host: i.dest, VMState: "active", Launched: ended}
		f.Actions[i.id] = []nova.EvacuateAction{{Request: fmt.Sprint("req-", n), Started: began, Dest: i.dest, Finished: ended}}
		f.Verifications[i.id] = verify.Result{State: verify.Working, SilentAt: ended, AliveAt: after(i.launched + 10)}
	}
	text := Build(f).Text(screen.Terminal{Width: 100 - len(golden.Indent)})
	if err := golden.Block("../../docs/monitoring.md", "report", text, strings.Clone); err != nil {
		t.Error(err)
	}
}
