package fence

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// network is a cluster of five remote nodes, as fence_nova_patience sees it.
type network struct {
	lost        int                                                        // the cluster has lost compute-1 to this one
	answer      func(node string, after time.Duration) cluster.ProbeResult // of a machine
	wanted      func(after time.Duration) string                           // who wants compute-1 fenced
	records     []record.Stored
	constraints string   // of the CIB
	broken      error    // of the CIB
	notes       []string // what `status` was told
	began       time.Time
}

func (n *network) cib(context.Context) ([]byte, error) {
	var remotes, failures, nodes strings.Builder
	for i := 1; i <= 5; i++ {
		fmt.Fprintf(&remotes, `<primitive id="compute-%d" class="ocf" provider="pacemaker" type="remote"/>`, i)
		fmt.Fprintf(&nodes, `<node_state uname="compute-%d" in_ccm="%v"/>`, i, i > n.lost)
		if i <= n.lost {
			fmt.Fprintf(&failures, `<nvpair name="last-failure-compute-%d#monitor_3000" value="%d"/>`, i, n.began.Unix())
		}
	}
	return fmt.Appendf(nil, `<cib><configuration><resources>%s</resources><constraints>%s</constraints></configuration><status>
<node_state uname="ctl1"><transient_attributes><instance_attributes>%s</instance_attributes></transient_attributes></node_state>%s</status></cib>`,
		&remotes, n.constraints, &failures, &nodes), n.broken
}

// ask calls the agent with a text on stdin. took is how long the cluster has waited for the answer.
func (n *network) ask(t *testing.T, stdin string, args ...string) (r result, took time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n.began = time.Now()
		var stdout, stderr bytes.Buffer
		p := Patience{
			As: ocf.Patience, Version: "1.0", Stdout: &stdout, Stderr: &stderr,
			CIB: n.cib, Records: func(context.Context) ([]record.Stored, error) { return n.records, nil },
			Probe: func(_ context.Context, node string) (cluster.ProbeResult, error) {
				answer := n.answer(node, time.Since(n.began))
				if answer == cluster.Unreachable {
					time.Sleep(300 * time.Millisecond)
				}
				return answer, nil
			},
			FencingRequester: func(context.Context, string) (string, error) {
				if n.wanted == nil {
					return "", nil
				}
				return n.wanted(time.Since(n.began)), nil
			},
		}
		p.Publish = func(_ context.Context, node, text string) error { n.notes = append(n.notes, node+"="+text); return nil }
		r.code = p.Run(t.Context(), args, strings.NewReader(stdin))
		r.stdout, r.stderr, took = stdout.String(), stderr.String(), time.Since(n.began)
	})
	return r, took
}

// dead makes the first hosts silent until a moment, and gives their answer after it.
func dead(hosts int, until time.Duration, then cluster.ProbeResult) func(string, time.Duration) cluster.ProbeResult {
	return func(node string, after time.Duration) cluster.ProbeResult {
		var n int
		_, _ = fmt.Sscanf(node, "compute-%d", &n)
		switch {
		case n > hosts:
			return cluster.Connectable
		case after < until:
			return cluster.Unreachable
		}
		return then
	}
}

const never = 24 * time.Hour

func TestAHostIsAskedOnlyInANetworkFailure(t *testing.T) {
	const off = "action=off\nplug=compute-1\nnodename=compute-1\n"
	for _, c := range []struct {
		name    string
		network network
		stdin   string
		code    int
		least   time.Duration
		most    time.Duration
		says    string
	}{
		{"it alone is dead", network{lost: 1, answer: dead(1, never, 0)}, off, 1, 0, 0, "unreachable hosts: 1"},
		{"two are", network{lost: 1, answer: dead(2, never, 0)}, off, 1, 0, time.Second, "unreachable hosts: 2"},
		{"three are", network{lost: 3, answer: dead(3, never, 0)}, off, 1, 89 * time.Second, 92 * time.Second, "did not respond within the grace period"},
		{"three are, and nobody has noticed", network{lost: 1, answer: dead(3, never, 0)}, off, 1, 89 * time.Second,
			92 * time.Second, "did not respond within the grace period"},
		{"for as long as an operator says", network{lost: 3, answer: dead(3, never, 0)}, off + "patience=5m\n", 1,
			299 * time.Second, 302 * time.Second, "did not respond within the grace period"},
		{"a time that is none", network{lost: 3, answer: dead(3, never, 0)}, off + "patience=soon\n", 1, 89 * time.Second,
			92 * time.Second, `patience is "soon"`},
		{"the network is back", network{lost: 5, answer: dead(5, time.Minute, cluster.Connectable)}, off, 0, time.Minute,
			62 * time.Second, "keeps its power"},
		{"the machine was reset, and boots", network{lost: 5, answer: dead(5, time.Minute, cluster.Reachable)}, off, 1,
			time.Minute, 62 * time.Second, "booting"},
		{"somebody wants it fenced", network{lost: 5, answer: dead(5, never, 0),
			wanted: func(time.Duration) string { return "stonith_admin.7" }}, off, 1, 0, time.Second,
			"stonith_admin.7 requested its fencing"},
		{"somebody wants it fenced meanwhile", network{lost: 5, answer: dead(5, never, 0), wanted: func(after time.Duration) string {
			return map[bool]string{true: "stonith_admin.7"}[after > 30*time.Second]
		}}, off, 1, 30 * time.Second, 41 * time.Second, "stonith_admin.7 requested its fencing"},
		{"somebody wants it fenced when it answers",
			network{lost: 5, answer: dead(5, 35*time.Second, cluster.Connectable), wanted: func(after time.Duration) string {
				return map[bool]string{true: "stonith_admin.7"}[after > 33*time.Second]
			}}, off, 1, 35 * time.Second, 37 * time.Second, "stonith_admin.7 requested its fencing"},
		{"its instances have not left it yet",
			network{lost: 5, answer: dead(0, 0, 0), constraints: `<rsc_location id="nova-evac-off-compute-1" rsc="compute-1"/>`},
			off, 1, 0, 0, "must stay off"},
		{"it is being evacuated", network{lost: 5, answer: dead(0, 0, 0),
			records: []record.Stored{{Record: record.NewlyFenced("compute-1.example.org", "compute-1", record.Stamp{})}}}, off, 1,
			0, 0, "it was fenced"},
		{"a controller", network{lost: 5, answer: dead(0, 0, 0)}, "action=off\nnodename=ctl1\n", 1, 0, 0, "not a remote node"},
		{"the cluster does not answer", network{broken: cluster.ErrUnavailable}, off, 1, 0, 0, "cannot reach the cluster"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, took := c.network.ask(t, c.stdin)
			if r.code != c.code || !strings.Contains(r.stderr, c.says) || took < c.least || took > c.most {
				t.Errorf("after %v: %+v", took, r)
			}
			if notes := c.network.notes; len(notes) > 0 && (len(notes) != 2 || notes[1] != "compute-1=") {
				t.Errorf("status was told %q", notes)
			}
		})
	}
}

func TestStatusIsToldWhoIsAsked(t *testing.T) {
	n := network{lost: 5, answer: dead(5, time.Minute, cluster.Connectable)}
	if r, _ := n.ask(t, "", "-o", "off", "-n", "compute-1"); r.code != 0 || len(n.notes) != 2 {
		t.Fatalf("%+v, %q", r, n.notes)
	}
	asking, asks := ParseGracePeriod(strings.TrimPrefix(n.notes[0], "compute-1="), n.began)
	if !asks || asking.Hosts != 5 || asking.Until.Sub(n.began) != DefaultPatience {
		t.Errorf("%+v", asking)
	}
}

func TestTheDeviceThatAsksAnswersAsAFenceAgent(t *testing.T) {
	for _, c := range []struct {
		stdin, args string
		code        int
		out, err    string
	}{
		{"action=metadata\n", "", 0, `<resource-agent name="fence_nova_patience"`, ""},
		{"", "--help", 0, "--patience=SECONDS", ""},
		{"", "--version", 0, "1.0\n", ""},
		{"action=monitor\n", "", 0, "", ""},
		{"action=list\n", "", 0, "compute-1,\ncompute-2,\n", ""},
		{"action=list-status\n", "", 0, "compute-1,,UNKNOWN\n", ""},
		{"action=status\nplug=compute-1\n", "", 0, "", ""},
		{"action=validate-all\npatience=120\n", "", 0, "", ""},
		{"action=validate-all\npatience=-1\n", "", 1, "", `patience is "-1"`},
		{"action=on\nplug=compute-1\n", "", 1, "", "does not control power"},
		{"action=dance\n", "", 1, "", `unknown action "dance"`},
		{"action=off\n", "", 1, "", "set plug"},
		{"action=off\nplug=a b\n", "", 1, "", "set plug"},
		{"", "--patients=3", 1, "", `unknown option "--patients"`},
	} {
		n := network{answer: dead(0, 0, 0)}
		r, _ := n.ask(t, c.stdin, strings.Fields(c.args)...)
		if r.code != c.code || !strings.Contains(r.stdout, c.out) || !strings.Contains(r.stderr, c.err) ||
			strings.Count(r.stderr, "\n") > 1 || c.err == "" && r.stderr != "" {
			t.Errorf("%q %s: %+v", c.stdin, c.args, r)
		}
	}
	broken := network{broken: errors.New("no CIB")}
	if r, _ := broken.ask(t, "action=monitor\n"); r.code != 1 || r.stderr != "fence_nova_patience: no CIB\n" {
		t.Errorf("monitor without a cluster: %+v", r)
	}
}
