package fence

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

var firstLost = time.Unix(1797950700, 0)

func after(seconds int) time.Time { return firstLost.Add(time.Duration(seconds) * time.Second) }

// lost makes hosts c1, c2, …, each lost so many seconds after firstLost. A host with -1 was not lost.
func lost(seconds ...int) remotes {
	h := remotes{}
	for n, s := range seconds {
		host := &remote{connected: true}
		if s >= 0 {
			host = &remote{lostAt: after(s), failedAt: after(s)}
		}
		h[fmt.Sprintf("c%d", n+1)] = host
	}
	return h
}

func TestAFailureOfTheNetworkIsToldByWhenHostsWereLost(t *testing.T) {
	late := lost(0, 1, 2, -1)
	late["c4"] = &remote{failedAt: after(115)} // its controller was lost, and no other one could connect to c4
	recovered := lost(0, 1, 2, 3)
	for _, name := range []string{"c2", "c3", "c4"} { // a second switch reboots
		recovered[name] = &remote{lostAt: after(120), failedAt: after(120)}
	}
	off := lost(0, 1, 2)
	off["c3"] = &remote{lostAt: after(2), failedAt: after(2), offReason: "it is off"}
	for name, c := range map[string]struct {
		hosts   remotes
		host    string
		silent  []string
		now     int
		network bool
		left    time.Duration
	}{
		"one host":                              {lost(0, -1, -1, -1), "c1", nil, 1, false, 0},
		"two hosts":                             {lost(0, 1, -1, -1), "c1", nil, 1, false, 0},
		"three hosts":                           {lost(0, 1, 2, -1), "c1", nil, 2, true, 88 * time.Second},
		"two that nobody has noticed":           {lost(0, -1, -1, -1), "c1", []string{"c2", "c3"}, 1, true, 89 * time.Second},
		"asked when the others were":            {lost(0, 1, 2, -1), "c3", nil, 91, true, 0},
		"connected by a controller that fell":   {late, "c4", nil, 116, true, 0},
		"days apart":                            {lost(0, 86400, 172800), "c3", nil, 172801, false, 0},
		"one that dies after a network failure": {lost(0, 1, 2, 200), "c4", nil, 201, false, 0},
		"a second network failure":              {recovered, "c2", nil, 121, true, 89 * time.Second},
		"a second one that begins": {lost(0, 1, 2, 120, -1, -1), "c4", []string{"c5", "c6"}, 121, true,
			89 * time.Second},
		"one is to be off":               {off, "c1", nil, 2, false, 0},
		"no failure is known of it":      {lost(-1, 0, 1), "c1", nil, 2, true, 88 * time.Second},
		"a controller's clock is behind": {lost(60, 60, 60), "c1", nil, 1, true, 90 * time.Second},
	} {
		f := c.hosts.probedGroup(c.host, c.silent, DefaultPatience, after(c.now))
		if f.isNetworkFailure() != c.network || c.network && f.remaining(DefaultPatience, after(c.now)) != c.left {
			t.Errorf("%s: %+v, %v left", name, f, f.remaining(DefaultPatience, after(c.now)))
		}
	}
}

// cibWith is a CIB with the hosts compute-1 to compute-3 and a guest, and more of a status and of constraints.
func cibWith(constraints, status string) []byte {
	var remotes strings.Builder
	for n := range 3 {
		fmt.Fprintf(&remotes, `<primitive id="compute-%d" class="ocf" provider="pacemaker" type="remote"/>`, n+1)
	}
	return []byte(`<cib><configuration><resources>` + remotes.String() + `
<primitive id="vm" class="ocf" provider="heartbeat" type="VirtualDomain"><meta_attributes id="m">
<nvpair id="r" name="remote-node" value="guest"/></meta_attributes></primitive>
<primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2"/>
<clone id="gate-clone"><primitive id="gate" class="ocf" provider="openstack" type="nova-evac-gate"/></clone>
</resources><constraints>` + constraints + `</constraints></configuration><status>` + status + `</status></cib>`)
}

func TestHostsAreReadFromTheCIB(t *testing.T) {
	const ran = `<lrm><lrm_resources><lrm_resource id="%s">` +
		`<lrm_rsc_op operation="start" call-id="3" rc-code="0"/>%s</lrm_resource></lrm_resources></lrm>`
	const stopped = `<lrm_rsc_op operation="stop" call-id="4" rc-code="0"/>`
	const apart = `<rsc_location id="nova-evac-off-compute-3" rsc="compute-3" node="x" score="-INFINITY"/>`
	hosts, err := parseRemotes(cibWith(apart,
		`<node_state uname="ctl1" in_ccm="true"><transient_attributes><instance_attributes>
<nvpair name="last-failure-compute-1#monitor_3000" value="1797950700"/>
<nvpair name="last-failure-compute-1#start_0" value="1797950760"/>
<nvpair name="last-failure-vip#monitor_3000" value="1797950700"/>
<nvpair name="fail-count-compute-2#monitor_3000" value="1"/>
</instance_attributes></transient_attributes></node_state>
<node_state uname="ctl2"><transient_attributes><instance_attributes>
<nvpair name="last-failure-compute-1#monitor_3000" value="1797950600"/></instance_attributes></transient_attributes>
</node_state>
<node_state uname="compute-1" in_ccm="false">`+fmt.Sprintf(ran, "gate:0", "")+`</node_state>
<node_state uname="compute-2" in_ccm="1797950000">`+fmt.Sprintf(ran, "vip", "")+`</node_state>
<node_state uname="compute-3" in_ccm="0">`+fmt.Sprintf(ran, "vip", stopped)+`</node_state>`))
	want := remotes{
		"compute-1": {lostAt: firstLost, failedAt: after(60)},
		"compute-2": {connected: true, singletons: []string{"vip"}},
		"compute-3": {offReason: "it must stay off until its instances have moved"},
	}
	if diff := cmp.Diff(want, hosts, cmp.AllowUnexported(remote{})); diff != "" || err != nil {
		t.Errorf("%v %s", err, diff)
	}
	for name, refused := range map[string]bool{"compute-1": false, "compute-2": true, "compute-3": true, "guest": true,
		"ctl1": true} {
		if why := hosts.checkMaySpare(name); (why != nil) != refused {
			t.Errorf("%s: %v", name, why)
		}
	}
	if got := hosts.connected(); !slices.Equal(got, []string{"compute-2"}) {
		t.Errorf("connected: %v", got)
	}
	if _, err := parseRemotes([]byte("no XML")); err == nil {
		t.Error("what is no CIB was read")
	}
}

func TestAnOperatorsWishIsInTheCIB(t *testing.T) {
	hosts, err := parseRemotes(cibWith("", `<node_state uname="compute-1"><transient_attributes><instance_attributes>`+
		`<nvpair name="terminate" value="true"/></instance_attributes></transient_attributes></node_state>`))
	if err != nil || hosts.checkMaySpare("compute-1") == nil {
		t.Errorf("crm node fence: %+v, %v", hosts, err)
	}
}

func TestANoteEndsByItself(t *testing.T) {
	note := GracePeriod{Hosts: 5, Since: firstLost, Until: after(90)}
	if got, asks := ParseGracePeriod(note.String(), after(89)); !asks || got != note {
		t.Errorf("%+v, %v", got, asks)
	}
	for text, now := range map[string]time.Time{note.String(): after(100), "": firstLost, "yes": firstLost} {
		if got, asks := ParseGracePeriod(text, now); asks {
			t.Errorf("%q at %v: %+v", text, now, got)
		}
	}
}

func TestAResourceThatIsNoCloneMightRunTwice(t *testing.T) {
	c, err := cib.Parse(cibWith("", ""))
	if err != nil {
		t.Fatal(err)
	}
	everywhere := func(string, string) bool { return true }
	if got := SplitBrainRisks(c, everywhere); got != nil {
		t.Errorf("no host is asked: %v", got)
	}
	c.Primitives = append(c.Primitives, cib.Primitive{ID: "patience", Class: "stonith", Type: cib.Patience},
		cib.Primitive{ID: "db", Class: "ocf", Group: "services"},
		cib.Primitive{ID: "web", Class: "ocf", Group: "services"})
	c.Levels = []cib.Level{{Target: "compute-1", Index: 1, Devices: []string{"patience"}}}
	if got := SplitBrainRisks(c, everywhere); !slices.Equal(got, []string{"vm", "vip", "services"}) {
		t.Errorf("%v", got)
	}
	if got := SplitBrainRisks(c, func(id, node string) bool { return node != "compute-1" }); got != nil {
		t.Errorf("none may run on one that is asked: %v", got)
	}
}
