package site

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// commandStart matches where a command begins: at a line that continues none, in a pipe or list, or in a substitution.
var commandStart = regexp.MustCompile(`^|[^\\]\n|[;|]|&&|\$\(`)

// clusterParts prints the configuration without the supervisors' notes. Those may name a host for a while after the
// cluster has lost it.
const clusterParts = `cibadmin --query --scope configuration | grep -vE 'name="(shared-disks|departures|bmc-proofs)"'`

// expectAtMost fails if some blocks of the manual have more commands than it promises.
func (s *site) expectAtMost(limit int, blocks ...string) {
	s.Helper()
	if n := len(commandStart.FindAllString(strings.Join(blocks, "\n"), -1)); n > limit {
		s.Errorf("these are %d commands, and not at most %d: %q", n, limit, blocks)
	}
}

// addHost follows the manual, for a host whose nova-compute runs. Before that succeeds, it makes the usual mistakes.
func addHost(s *site) {
	s.expectAtMost(5, s.manual.copyKey, s.manual.installOnHost, s.manual.addHost)
	s.run(newHost, "apt install nova-compute")
	s.awaitHost(newHost, "to be in service", inService)
	s.shareStorage()
	s.showUUIDs(newHost)
	withBMC := func(port int) string {
		bmc := fmt.Sprint("bmc --bmc-option ipport=", port)
		return strings.Replace(s.manual.addHost, "ipmi-compute-4.example.org", bmc, 1)
	}
	expectRefusal := func(command, why string) {
		out, err := s.try("ctl1", withInput("y", s.adapt(command)))
		s.Log(out)
		if err == nil || !strings.Contains(out, why) {
			s.Fatalf("the command has not failed with %q: %v", why, err)
		}
		s.run("ctl1", "! "+clusterParts+" | grep "+newHost)
	}
	s.follow(s.manual.copyKey)
	s.run(newHost, noHang+s.manual.installOnHost)

	expectRefusal(withBMC(7101), "switch the same machine")
	s.must(s.SetBMC(newHost, lab.BMCUUID, uuidOf("a stranger")))
	expectRefusal(withBMC(7104), "has the machine")
	s.must(s.SetBMC(newHost, lab.BMCUUID, uuidOf(newHost)))
	const restart = "; systemctl restart pacemaker_remote"
	s.run(newHost, "cp /etc/pacemaker/authkey /root/; head -c 4096 /dev/urandom >/etc/pacemaker/authkey"+restart)
	expectRefusal(withBMC(7104), "does not tell the machine's UUID")
	expectRefusal(strings.Replace(withBMC(7104), "--bmc ", "--uuid "+uuidOf(newHost)+" --bmc ", 1),
		"its remote node is deleted again")
	s.run(newHost, "cp /root/authkey /etc/pacemaker/"+restart)

	if out := s.follow(withBMC(7104)); strings.Contains(out, "Nothing proves") {
		s.Error("the BMC is not proven")
	}
	s.run(newHost, "systemctl start nova-evac-announce-gate.service") // its timer would take five minutes
	s.run("ctl1", "nova-evac status --wait-protected 5m "+newHost+"\n"+cleanCheck)
	s.awaitService(newHost)
	if out := s.follow(withBMC(7104)); out != "nothing to do\n" {
		s.Error("a second run has found something to do")
	}
	s.expectNothingToSetUp()
}

func removeHost(s *site) {
	s.expectAtMost(3, s.manual.takeHostOut)
	for command := range strings.Lines(s.manual.takeHostOut) {
		s.follow(command)
	}
	out := s.run("ctl1", clusterParts+"; crm_mon -1r --fence-history=0; nova-evac status")
	if strings.Contains(out, newHost) || s.host(newHost).Name != "" {
		s.Errorf("the cluster or Nova still knows %s:\n%s", newHost, out)
	}
	s.run("ctl1", cleanCheck)
	s.expectNothingToSetUp()
}

func replaceControllerByHand(s *site) {
	const node = "ctl3"
	s.destroy(node)
	s.runLocally("test/lab/systemd/replace.sh " + node)
	s.dead = ""
	s.awaitBoot(node)
	s.run(node, s.manual.installController)
	s.follow(s.manual.joinController)
	s.awaitIdle(computes...)
	s.awaitScript("check to find nothing on the new controller", node, cleanCheck)
	s.expectNothingToSetUp()
}
