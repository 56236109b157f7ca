package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// cibWith returns a CIB with the remote node compute-1.
func cibWith(operations, constraints, status string) string {
	return `<cib have-quorum="1" dc-uuid="1"><configuration><nodes><node id="1" uname="ctl1"/></nodes><resources>
		<primitive id="compute-1" class="ocf" provider="pacemaker" type="remote">` + operations + `</primitive></resources>
		<constraints>` + constraints + `</constraints></configuration><status>` + status + `</status></cib>`
}

func parsed(t *testing.T, text string) cib.Config {
	t.Helper()
	c, err := cib.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// The histories are those that Pacemaker 3.0.0 writes.
func TestStateOfAConnection(t *testing.T) {
	action := func(id, operation string, interval, call, code int) string {
		return fmt.Sprintf(`<lrm_rsc_op id="compute-1_%s" operation="%s" interval="%d" call-id="%d" rc-code="%d" last-rc-change="1000"/>`,
			id, operation, interval, call, code)
	}
	started, monitored := action("last_0", "start", 0, 3, 0), action("monitor_3000", "monitor", 3000, 4, 0)
	stopped, failedStart := action("last_0", "stop", 0, 6, 0), action("last_failure_0", "start", 0, 5, 1)
	for name, c := range map[string]struct {
		actions, node string
		want          Connection
	}{
		"it was only probed":      {action("last_0", "monitor", 0, 2, 7), "", Connection{}},
		"it runs":                 {started + monitored, `node_fenced="0"`, Connection{State: Connected}},
		"it has stopped":          {stopped, "", Connection{State: Closed}},
		"it is being started":     {action("last_0", "start", 0, -1, 193), "", Connection{State: Connecting}},
		"its start has failed":    {action("last_0", "start", 0, 5, 1) + failedStart, "", Connection{State: Connecting, StartFailed: true}},
		"and it has been stopped": {stopped + failedStart, "", Connection{StartFailed: true}},
		"its monitor has failed": {stopped + action("last_failure_0", "monitor", 3000, 4, 1), "",
			Connection{DroppedAt: time.Unix(1000, 0).UTC()}},
		"its node was fenced": {stopped, `node_fenced="1798573650"`, Connection{State: Closed, Fenced: true}},
	} {
		config := parsed(t, cibWith("", "", `<node_state uname="compute-1" `+c.node+`/><node_state uname="ctl1"><lrm><lrm_resources>
			<lrm_resource id="compute-1">`+c.actions+`</lrm_resource></lrm_resources></lrm></node_state>`))
		got := CoverageOf(config).Nodes["compute-1"].Connection
		if (got.Revision == 6) != strings.Contains(c.actions, stopped) {
			t.Errorf("%s: revision %d", name, got.Revision)
		}
		if got.StoppedAt.Equal(time.Unix(1000, 0)) != strings.Contains(c.actions, stopped) {
			t.Errorf("%s: stopped at %v", name, got.StoppedAt)
		}
		got.Began, got.StoppedAt, got.Revision = time.Time{}, time.Time{}, 0
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

// setup and check must not take a shield for the operator's configuration.
func TestParkingIsReadAsWritten(t *testing.T) {
	for _, own := range []string{"", `<operations><op id="own" name="start" interval="0"/></operations>`} {
		for _, why := range []Departure{Left, Rebooting} {
			before, _ := parsed(t, cibWith(own, "", "")).Primitive("compute-1")
			operations := shield(before).Child("operations")
			if own != "" { // cibadmin merges the two
				operations.Child("op").Set("name", "start")
				operations.Child("op").Set("interval", "0")
			}
			config := parsed(t, cibWith(operations.String(), parkConstraint("compute-1", why).String(), ""))
			if got := CoverageOf(config).Nodes["compute-1"].Connection; got != (Connection{Parked: why, Shielded: true}) {
				t.Errorf("%s: %+v", why, got)
			}
			if after, _ := config.Primitive("compute-1"); !cmp.Equal(after.Operations, before.Operations) {
				t.Errorf("operations: %+v", after.Operations)
			}
		}
	}
}

func TestUnparkRemovesTheBanLast(t *testing.T) {
	f := fakeTools(t)
	f.says("crm_resource", "", 0, "")
	if err := (Parking{}).Unpark(t.Context(), "compute-1", Connection{Parked: Left, Shielded: true, StartFailed: true}); err != nil {
		t.Fatal(err)
	}
	const remove = "cibadmin --delete --xpath /cib/configuration//*[@id='nova-evac-%s-compute-1']"
	want := []string{"crm_resource --cleanup --resource compute-1", fmt.Sprintf(remove, "shield"), fmt.Sprintf(remove, "parked")}
	if diff := cmp.Diff(want, f.called()); diff != "" {
		t.Error(diff)
	}
}

func TestKeepParked(t *testing.T) {
	parked := parkConstraint("compute-1", Left).String()
	for name, c := range map[string]struct {
		cib             string
		writes, settled bool
	}{
		"no host is parked":  {cibWith("", "", ""), false, true},
		"it has no entry":    {cibWith("", parked, ""), true, false},
		"it has one":         {cibWith("", parked, `<node_state uname="compute-1"/>`), false, true},
		"there is no DC yet": {strings.Replace(cibWith("", "", ""), ` dc-uuid="1"`, "", 1), false, false},
		"there is no quorum": {strings.Replace(cibWith("", "", ""), `quorum="1"`, `quorum="0"`, 1), false, false},
	} {
		f := fakeTools(t)
		f.says("cibadmin", c.cib, 0, "")
		settled, err := Parking{}.KeepParked(t.Context())
		calls := strings.Join(f.called(), "\n")
		if err != nil || settled != c.settled || strings.Contains(calls, "--modify --scope status") != c.writes {
			t.Errorf("%s: settled: %v, %v; calls: %s", name, settled, err, calls)
		}
	}
}

func TestCanUnpark(t *testing.T) {
	f := fakeTools(t)
	f.says("attrd_updater", `name="nova-evac-unparks" host="ctl1" value="yes"`+"\n"+`name="nova-evac-unparks" host="ctl2" value=""`, 0, "")
	for running, want := range map[string]bool{"ctl1": true, "ctl1 ctl2": false, "ctl1 ctl3": false, "": false,
		"ctl1 lost": true, "ctl2 lost": false, "lost": false} {
		view := View{Supervisors: map[string]bool{}, Nodes: map[string]Node{"lost": {Unclean: true}}}
		for controller := range strings.FieldsSeq(running) {
			view.Supervisors[controller] = true
		}
		if got, err := (Parking{}).CanUnpark(t.Context(), view); got != want || err != nil {
			t.Errorf("supervisors on %q: got %v, %v", running, got, err)
		}
	}
}

func TestLink(t *testing.T) {
	f := fakeTools(t)
	for code, want := range map[int]Link{0: LinkOpen, 1: LinkOpen, 102: LinkClosed} {
		f.says("cibadmin", "", code, "")
		if got := (Parking{}).Link(t.Context()); got != want {
			t.Errorf("exit code %d: got %v, want %v", code, got, want)
		}
	}
	late, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if got := (Parking{}).Link(late); got != LinkSilent {
		t.Errorf("without an answer in time: got %v", got)
	}
}
