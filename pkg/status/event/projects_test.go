package event

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
)

func TestEachEventOfAnInstanceHasItsProject(t *testing.T) {
	var names []string
	var notifications Notifications
	o := &Observer{Now: func() time.Time { return t0 }, ProjectName: func(id string) string { return "name-of-" + id }}
	o.Sinks = append(o.Sinks, func(e Event) {
		if e.Instance == "" {
			return
		}
		names = append(names, string(e.Name))
		if e.Project != "p1" || e.ProjectName != "name-of-p1" {
			t.Errorf("%s: got the project %q, %q", e.Name, e.Project, e.ProjectName)
		}
		n, _ := notifications.Of(e)
		isComplete := n.Project == "p1" && n.ProjectName == "name-of-p1" &&
			strings.Contains(n.Text, "(project `name-of-p1`)")
		if n.Instance != "" && !isComplete {
			t.Errorf("the notification lacks the project: %+v", n)
		}
	})
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: t0})
	o.OnRecords([]record.Stored{{Record: r}})
	o.OnProgress(r, evacuate.Progress{Instances: []evacuate.Verdict{{ID: "a", Project: "p1",
		State: record.InstanceFailed}}})
	o.OnRemoval(r, evacuate.Removal{ID: "a", Project: "p1"})
	o.OnProgress(r, evacuate.Progress{})
	o.OnVerifications([]verify.Verification{{Host: "compute-1", Results: []verify.Result{{
		Evacuation: 1, Instance: "a", Project: "p1", State: verify.NeedsLook, Cause: verify.PortDown,
		Disk: verify.DiskAccepted,
	}}}})
	o.OnRestartWorks(verify.Result{Instance: "a", Project: "p1", State: verify.Working})
	o.OnCrash(status.Crash{Host: "compute-2", Instance: "a", Project: "p1"})
	const want = "failed guest_removed left disk_replaced needs_look working guest_crashed"
	if got := strings.Join(names, " "); got != want {
		t.Errorf("events: got %s, want %s", got, want)
	}
}

func TestWebhookWaitsOnlyBrieflyForAProject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWebhook(Receiver{ProjectOf: func(ctx context.Context, instance string) (id, name string) {
			if instance == "hangs" {
				<-ctx.Done()
				return "", ""
			}
			return "p1", "shop"
		}}, nil)
		got := w.withProject(t.Context(), Notification{Name: NeedsLook, Instance: "a"})
		if got.Project != "p1" || !strings.Contains(got.Text, "shop") {
			t.Errorf("got %+v, want the project p1", got)
		}
		began := time.Now()
		w.withProject(t.Context(), Notification{Name: NeedsLook, Instance: "hangs"})
		if waited := time.Since(began); waited != projectTimeout {
			t.Errorf("the wait for Nova: got %v, want %v", waited, projectTimeout)
		}
	})
}
