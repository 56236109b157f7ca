package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestRemovalIsRefusedWhileAResourceRuns runs the prerm script on recorded output of crm_mon. In it, each controller
// runs a supervisor. The site's test runs the script under apt.
func TestRemovalIsRefusedWhileAResourceRuns(t *testing.T) {
	for _, tt := range []struct {
		name, action, node, pkg string
		pacemakerDown, refused  bool
		// compat is true if nova-evac-compat is installed, and olderRuns if the supervisors run as NovaEvacuate.
		compat, olderRuns bool
		// onlyRejoin is true if nothing remains but a rejoin device, which runs nowhere.
		onlyRejoin bool
	}{
		{name: "dpkg removes it", action: "remove", node: "ctl2", pkg: "nova-evac", refused: true},
		{name: "rpm erases it", action: "0", node: "ctl2", refused: true},
		{name: "dpkg upgrades it", action: "upgrade", node: "ctl2", pkg: "nova-evac"},
		{name: "rpm upgrades it", action: "1", node: "ctl2"},
		{name: "on a compute host", action: "remove", node: "compute-1", pkg: "nova-evac-common"},
		{name: "the older names are not in use", action: "remove", node: "ctl2", pkg: "nova-evac-compat"},
		{name: "the older names are in use", action: "remove", node: "ctl2", pkg: "nova-evac-compat",
			compat: true, olderRuns: true, refused: true},
		{name: "rpm goes on after nova-evac-compat has refused", action: "0", node: "ctl2",
			compat: true, olderRuns: true, refused: true},
		{name: "the older agents themselves run", action: "0", node: "ctl2", olderRuns: true},
		{name: "a rejoin device remains", action: "remove", node: "ctl2", onlyRejoin: true, refused: true},
		{name: "a compute host needs no rejoin device", action: "remove", node: "compute-1", onlyRejoin: true},
		{name: "an upgrade keeps it", action: "upgrade 0.6.0-1", node: "ctl2", onlyRejoin: true},
		{name: "Pacemaker is stopped", action: "remove", node: "ctl2", pkg: "nova-evac", pacemakerDown: true},
	} {
		for _, version := range []string{"2.1.5", "3.0.0"} {
			t.Run(tt.name+"/"+version, func(t *testing.T) {
				tools := map[string]string{"crm_node": "echo " + tt.node, "crm_mon": "cat ../../support/recorded/" + version + "/healthy.xml"}
				tools["readlink"] = "exit 1"
				if tt.compat {
					tools["readlink"] = "echo nova-evac"
				}
				if tt.olderRuns {
					tools["crm_mon"] += " | sed 's/:nova-evacuate/:NovaEvacuate/; s/:fence_nova_evac/:fence_compute/'"
				}
				needed := " nova-evacuate"
				if tt.onlyRejoin {
					needed = " fence-rejoin"
					tools["crm_mon"] += ` | sed 's/nova.evac/other/g; s,<resources>,&\n` +
						`<resource id="fence-rejoin" resource_agent="stonith:fence_nova_rejoin"/>,'`
				}
				if tt.pacemakerDown {
					tools["crm_mon"] = "exit 102"
				}
				dir := t.TempDir()
				for name, script := range tools {
					if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
						t.Fatal(err)
					}
				}
				prerm := exec.CommandContext(t.Context(), filepath.Join(repository, "cmd/nova-evac/packaging/refuse-removal.sh"),
					strings.Fields(tt.action)...)
				prerm.Env = []string{"PATH=" + dir + ":/usr/bin:/bin", "DPKG_MAINTSCRIPT_PACKAGE=" + tt.pkg}
				out, err := prerm.CombinedOutput()
				if (err != nil) != tt.refused || strings.Contains(string(out), needed) != tt.refused {
					t.Errorf("expected a refusal: %v; got %v: %s", tt.refused, err, out)
				}
			})
		}
	}
}
