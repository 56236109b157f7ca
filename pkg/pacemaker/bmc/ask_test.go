package bmc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// answeringIPMITool answers by the BMC's name, and only reads.
const answeringIPMITool = `#!/bin/sh
case "$*" in
*secret*) exit 1;;
*"-H dead "*) exit 1;;
*"-H off "*"chassis power status") echo Chassis Power is off;;
*"chassis power status") echo Chassis Power is on;;
*"-H known "*"raw 0x06 0x37") echo " 01 02 00 00 00 00 00 00 00 00 00 00 00 00 00 00";;
*) exit 1;;
esac
`

// installIPMITool leaves no other program on the PATH, and so no fence agent.
func installIPMITool(t *testing.T) {
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "ipmitool"), []byte(answeringIPMITool), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
}

func TestAskPowerNeedsNoAgentForIPMI(t *testing.T) {
	installIPMITool(t)
	for device, want := range map[[2]string]cluster.PowerStatus{
		{"fence_ipmilan", "known"}: cluster.ReportedOn, {"fence_ipmilan", "off"}: cluster.ReportedOff,
		{"fence_ipmilan", "dead"}: cluster.PowerSilent, {"fence_redfish", "off"}: cluster.PowerUnknown,
	} {
		c, err := cib.Parse(fmt.Appendf(nil, `<cib><configuration><resources><primitive id="d" class="stonith" type=%q>
			<instance_attributes><nvpair name="ip" value=%q/></instance_attributes></primitive></resources>
			<fencing-topology><fencing-level target="n" index="1" devices="d"/></fencing-topology></configuration></cib>`,
			device[0], device[1]))
		if got := AskPower(t.Context(), c, "n"); err != nil || got != want {
			t.Errorf("%v: got %v and %v, want %v", device, got, err, want)
		}
	}
}

func TestAskerAsksEachLevelAndReadsOnlyAChangedConfiguration(t *testing.T) {
	installIPMITool(t)
	var resources, levels string
	for n, parameters := range []string{
		`<nvpair name="ip" value="known"/>`,
		`<nvpair name="port_as_ip" value="1"/><nvpair name="pcmk_host_map" value="other:off;n:known"/>`,
		`<nvpair name="ipaddr" value="mute"/>`, `<nvpair name="ip" value="off"/>`, `<nvpair name="ip" value="dead"/>`,
	} {
		resources += fmt.Sprintf(`<primitive id="d%d" class="stonith" type="fence_ipmilan"><instance_attributes>`+
			`<nvpair name="password" value="secret"/>%s</instance_attributes></primitive>`, n, parameters)
		levels += fmt.Sprintf(`<fencing-level target="n" index="%d" devices="d%d,hook"/>`, n+1, n)
	}
	c, err := cib.Parse([]byte(`<cib><configuration><resources>` + resources + `<primitive id="hook" class="stonith" type="` +
		cib.Hook + `"/></resources><fencing-topology>` + levels + `</fencing-topology></configuration></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	reads, asker := 0, NewAsker()
	asker.read = func(context.Context) (cib.Config, error) { reads++; return c, nil }
	known, none := []UUID{{1, 2}}, []UUID{}
	want := []Level{{cluster.ReportedOn, known}, {cluster.ReportedOn, known}, {cluster.ReportedOn, none},
		{cluster.ReportedOff, none}, {cluster.PowerSilent, none}}
	for _, changes := range []uint64{0, 0, 1} {
		got, err := asker.Ask(t.Context(), Question{"n", c.PowerFingerprint("n"), changes})
		if diff := cmp.Diff(want, got.Levels); err != nil || diff != "" || reads != int(changes)+1 {
			t.Errorf("after %d changes and %d reads: %v %s", changes, reads, err, diff)
		}
	}
	if got, err := asker.Ask(t.Context(), Question{"n", "of other devices", 1}); err == nil || reads != 3 {
		t.Errorf("other devices have answered after %d reads: %v", reads, got)
	}
}

func TestTryAloneLogsInAsTheAgentWould(t *testing.T) {
	bin := t.TempDir()
	for name, script := range map[string]string{
		"ipmitool": `read -r password; case "$password $*" in
			'"own" '*"-A md5 chassis"*) echo Chassis Power is on;;
			'"own" '*"-A md5 raw"*) echo 01020000000000000000000000000000;;
			*" -K "*chassis*) [ "$IPMI_KGKEY" = key ] && echo Chassis Power is on;;
			*) exit 1;;
			esac`,
		"fence_ipmilan":    `while read -r line; do [ "$line" = hexadecimal_kg=00ab ] && echo Status: ON && exit; done; exit 1`,
		"fence_heuristics": "exit 0",
	} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", bin) // it has no stonith_admin, like a machine that is yet to be installed
	try := func(agent string, parameters map[string]string) Trial {
		return TryAlone(t.Context(), cib.Config{}, cib.Primitive{Type: agent, Parameters: parameters}, "n")
	}
	got := try("fence_ipmilan", map[string]string{"ip": "bmc", "auth": "md5", "password": `""own""`})
	if !got.IsOn || len(got.Systems) != 1 {
		t.Errorf("with auth and a password in quotes: got %+v, want the power and a machine", got)
	}
	for key, asked := range map[string]string{"6b6579": "ipmitool", "6B65790000": "ipmitool", "00ab": "the agent"} {
		if got := try("fence_ipmilan", map[string]string{"ip": "bmc", "hexadecimal_kg": key}); !got.IsOn {
			t.Errorf("with the key %s: got %+v, want the report of %s", key, got, asked)
		}
	}
	if got := try("fence_heuristics", nil); !errors.Is(got.Err, cluster.ErrNoStatus) {
		t.Errorf("without a status: got %v, want %v", got.Err, cluster.ErrNoStatus)
	}
}
