package event

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// entry returns an entry of status.
func entry(host string, phase record.Phase, cause status.Cause, urgency record.Urgency, reason record.Reason,
	text string) status.Host {
	h := status.Host{Host: host, Phase: phase, Cause: cause, Since: t0, Updated: t0, Total: 2}
	return h.WithStatus(record.Join(record.Message{Reason: reason, Urgency: urgency, Problem: text}))
}

func TestAnnouncer(t *testing.T) {
	const act, none = record.ActionRequired, record.NoAction
	type hosts = []status.Host
	var (
		fine      = hosts{entry("c1", record.Evacuating, "", none, record.ReasonInProgress, "It goes on.")}
		failing   = hosts{entry("c1", record.Evacuating, "", act, record.ReasonInstancesFailed, "1 has failed.")}
		failing2  = hosts{entry("c1", record.Evacuating, "", act, record.ReasonInstancesFailed, "2 have failed.")}
		poweredOn = hosts{entry("c1", record.Evacuating, "", act, record.ReasonHostPoweredOn, "It is on.")}
		booting   = hosts{entry("c1", record.Returning, "", none, record.ReasonBooting, "It boots.")}
		unfenced  = hosts{entry("c1", status.Unfenced, status.FencingFailed, act, record.ReasonFencingFailed,
			"Cut it.")}
		reachable = hosts{entry("c1", status.Unfenced, status.FencingFailed, act, record.ReasonFencingFailed,
			"It is on.")}
		confirmed = hosts{entry("c1", status.Unfenced, status.FencingFailed, none, record.ReasonFencingFailed, "Soon.")}
	)
	silent := func(n int) (all hosts) {
		for i := range n {
			all = append(all, entry(fmt.Sprint("c", i+1), status.Unprotected, status.ComputeDown, record.Deferred,
				record.ReasonUnprotected, fmt.Sprint(n, " are silent.")))
		}
		return all
	}
	for _, c := range []struct {
		name  string
		polls []hosts // 10 seconds apart
		want  string
	}{
		{"an operator is needed, and no longer", []hosts{fine, failing, failing, failing, fine},
			"needs_operator c1, resolved c1"},
		{"a moment pages nobody", []hosts{fine, failing, fine, failing, fine}, ""},
		{"another count is no news", []hosts{failing, failing, failing2, failing2}, "needs_operator c1"},
		{"another reason is", []hosts{failing, failing, poweredOn, poweredOn}, "needs_operator c1, needs_operator c1"},
		{"a recurrence has new IDs", []hosts{failing, failing, fine, failing, failing, fine},
			"needs_operator c1, resolved c1, needs_operator c1, resolved c1"},
		{"a short wait is no news", append(slices.Repeat([]hosts{booting}, 6), nil), ""},
		{"a long one is, once", append(slices.Repeat([]hosts{booting}, 20), nil), "waiting c1"},
		{"each step of a failed fencing", []hosts{unfenced, reachable, nil},
			"unfenced c1, unfenced c1, needs_operator c1, cleared c1, resolved c1"},
		{"a confirmed fencing is followed by its record", []hosts{unfenced, unfenced, confirmed, fine},
			"unfenced c1, needs_operator c1, resolved c1"},
		{"hosts with one cause share a message", []hosts{silent(50), silent(51), silent(3), silent(2), nil},
			"unprotected *50, unprotected c51, cleared *48, cleared c3, cleared c1, cleared c2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			ids := map[string]bool{}
			a := Announcer{Notify: func(n Notification) {
				if !n.isPart() {
					got = append(got, string(n.Name)+" "+n.Host)
				}
				if len(n.Hosts) > 0 {
					got[len(got)-1] += fmt.Sprint(len(n.Hosts))
				}
				if ids[n.ID] {
					t.Errorf("a receiver would drop %+v", n)
				}
				ids[n.ID] = true
			}}
			for n, poll := range c.polls {
				a.Observe(status.Snapshot{Hosts: poll}, "", t0.Add(time.Duration(n)*10*time.Second))
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// The ID of unfenced is that of earlier versions, and survives the skew of two controllers' clocks.
func TestAnnouncerIDOfUnfenced(t *testing.T) {
	for _, skew := range []time.Duration{0, time.Second} {
		h := status.Host{Host: "compute-1", Phase: status.Unfenced, Since: t0.Add(skew), WaitingFor: "Cut its power."}
		var got Notification
		a := Announcer{Notify: func(n Notification) { got = n }}
		a.Observe(status.Snapshot{Hosts: []status.Host{h}}, "", h.Since)
		if want := digest("compute-1  0 unfenced 2026-03-01T03:00:00Z Cut its power."); got.ID != want {
			t.Errorf("%v: %+v", skew, got)
		}
	}
}
