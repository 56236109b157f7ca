package event

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

func TestACallForAnOperatorCountsTheInstancesThatAreDown(t *testing.T) {
	failure := record.Join(record.Message{Reason: record.ReasonNovaUnavailable, Problem: "Nova fails."})
	var shown status.Snapshot
	for n := range minGroup {
		h := status.Host{Host: fmt.Sprint("c", n), Phase: record.Evacuating, Total: 8, Done: 3}
		shown.Hosts = append(shown.Hosts, h.WithStatus(failure))
	}
	var got []string
	a := Announcer{Notify: func(n Notification) { got = append(got, n.Text) }}
	a.Observe(shown, "", t0)
	a.Observe(shown, "", t0.Add(time.Minute))
	if len(got) != 1+minGroup || !strings.Contains(got[0], "or may be: 15. `Nova fails.`") ||
		!strings.Contains(got[1], "or may be: 5.") {
		t.Errorf("got %q, want 15 instances for the group, and 5 for each host", got)
	}
}
