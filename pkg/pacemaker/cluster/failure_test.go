package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestFailureBeforeFencing(t *testing.T) {
	fenced := time.Unix(1798310597, 0).UTC()
	at := func(seconds int) time.Time { return fenced.Add(time.Duration(seconds) * time.Second) }
	op := func(id, action string, interval, status, code, when int) string {
		return fmt.Sprintf(`<lrm_rsc_op id="compute-1_%s" operation="%s" interval="%d" op-status="%d" rc-code="%d" last-rc-change="%d"/>`,
			id, action, interval, status, code, at(when).Unix())
	}
	timedOut := func(when int) string { return op("last_failure_0", "monitor", 3000, 2, 1, when) }
	const timeout, defaults = `timeout="10s"`, `<op_defaults><meta_attributes id="d"><nvpair id="t" name="timeout" value="30"/></meta_attributes></op_defaults>`
	for _, c := range []struct {
		name, node, timeout, defaults, ops string
		fencings                           []Fencing
		want                               Failure
	}{
		{name: "timeout", timeout: timeout, defaults: defaults, ops: timedOut(-1), want: Failure{at(-14), at(-10), at(-1)}},
		{name: "timeout of op_defaults", defaults: defaults, ops: timedOut(-1), want: Failure{at(-34), at(-30), at(-1)}},
		{name: "Pacemaker's default timeout", ops: timedOut(-1), want: Failure{at(-24), at(-20), at(-1)}},
		{name: "dropped connection", ops: op("last_failure_0", "monitor", 3000, 4, 1, -1), want: Failure{at(-4), at(0), at(-1)}},
		{name: "reported by a supervisor", ops: op("last_failure_0", "asyncmon", 0, 0, 1, -1), want: Failure{at(-10), at(-2), at(-1)}},
		{name: "newest of two controllers", timeout: timeout, ops: timedOut(-1) + timedOut(-500), want: Failure{at(-14), at(-10), at(-1)}},
		{name: "slow fencing, after a failed one", timeout: timeout, ops: timedOut(-900) + op("last_0", "stop", 0, 0, 0, -899),
			fencings: []Fencing{{Target: "compute-1", Completed: at(-100), Failed: true}, {Target: "compute-1", Completed: at(-1)},
				{Target: "compute-2", Completed: at(-100)}},
			want: Failure{at(-913), at(-909), at(-900)}},
		{name: "clock ahead", timeout: timeout, ops: timedOut(3), want: Failure{at(-10), at(-6), at(3)}},
		{name: "in flight at the fencing", timeout: timeout, ops: timedOut(5), want: Failure{at(-8), at(-4), at(5)}},
		{name: "after the fencing", timeout: timeout, ops: timedOut(13)},
		{name: "too old", ops: timedOut(-901)},
		{name: "reconnected since", ops: timedOut(-100) + op("last_0", "start", 0, 0, 0, -50)},
		{name: "fenced since", ops: timedOut(-100), fencings: []Fencing{{Target: "compute-1", Completed: at(-95)}}},
		{name: "failed start", ops: op("last_failure_0", "start", 0, 2, 1, -1)},
		{name: "probe", ops: op("last_failure_0", "monitor", 0, 0, 7, -1)},
		{name: "erased"},
		{name: "full member", node: "ctl1", ops: timedOut(-1)},
	} {
		t.Run(c.name, func(t *testing.T) {
			config, err := cib.Parse(fmt.Appendf(nil, `<cib><configuration><resources>
				<primitive id="compute-1" class="ocf" provider="pacemaker" type="remote">
				<operations><op id="m" name="monitor" interval="3s" %s/></operations></primitive></resources>%s</configuration>
				<status><node_state uname="ctl1"><lrm><lrm_resources><lrm_resource id="compute-1">%s</lrm_resource>
				</lrm_resources></lrm></node_state></status></cib>`, c.timeout, c.defaults, c.ops))
			if err != nil {
				t.Fatal(err)
			}
			if c.node == "" {
				c.node = "compute-1"
			}
			if got := (FailureHistory{config, c.fencings}).Before(c.node, fenced); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
