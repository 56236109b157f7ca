package operator

import (
	"errors"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestWhichHostsAnAdmissionOfAllSkips(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*cib.Stored)
		want   string
	}{
		{"held by the storm", func(*cib.Stored) {}, ""},
		{"just fenced", func(r *cib.Stored) { r.Hold, r.Status = "", record.Status{} }, ""},
		{"admitted before", func(r *cib.Stored) { r.Phase, r.Request = record.Evacuated, record.RequestAdmit }, ""},
		{"malformed", func(r *cib.Stored) { r.Err = errors.New("gen=x") }, "its record cannot be read"},
		{"awaiting a purge", func(r *cib.Stored) { r.Status.Reason, r.Request = record.ReasonQueuedRPC, record.RequestAdmit },
			"its RPC queue has to be purged first"},
		{"to be forgotten", func(r *cib.Stored) { r.Request = record.RequestForget }, "it is being forgotten"},
		{"nameless", func(r *cib.Stored) { r.Hold = record.HeldByName }, "its name in Nova is unresolved"},
		{"paused", func(r *cib.Stored) { r.Hold = record.HeldByOperator }, "an operator holds it"},
		{"evacuated", func(r *cib.Stored) { r.Phase = record.Evacuated }, "it is evacuated"},
		{"one has moved", func(r *cib.Stored) { r.Done = 1 }, partlyEvacuated},
		{"one has failed", func(r *cib.Stored) { r.Failed = 1 }, partlyEvacuated},
		{"its owner died", func(r *cib.Stored) { r.Unconfirmed = true }, partlyEvacuated},
		{"resumed", func(r *cib.Stored) { r.Hold = record.Resumed }, "its evacuation has begun"},
		{"examined", func(r *cib.Stored) { r.Hold, r.Total = "", 3 }, "its evacuation has begun"},
		{"disarmed under its node's name", func(r *cib.Stored) { r.Node = "rack-2" }, "it is disarmed"},
		{"in maintenance mode", func(r *cib.Stored) { r.Status.Reason = record.ReasonMaintenance }, "it failed during maintenance"},
	} {
		r := cib.Stored{Record: record.Record{Host: "a", Phase: record.Fenced, Hold: record.HeldByGuard}}
		r.Status.Reason = record.ReasonStorm
		tt.change(&r)
		if got := whySkipped(r, hostname.Match{State: hostname.Unique}, []record.Disarmed{{Host: "rack-2"}}); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
