package site

import (
	"crypto/md5"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestAnsibleOnTheSecondDay gives each compute host another kind of fencing, makes an operator's mistakes, and replaces
// machines.
func TestAnsibleOnTheSecondDay(t *testing.T) {
	runStepsAt(bootImage(t, lab.Options{Deploy: true}), []step{
		{"a cloud without a cluster", startCloud, nil},
		{"the collection", installCollectionWithPackages, nil},
		{"other fence devices", describeOtherDevices, nil},
		{"install", installByPlaybook, nil},
		{"mistakes in the inventory", makeMistakes, nil},
		{"devices that were swapped", correctSwappedDevices, nil},
		{"a BMC loses its power with its host", fenceThroughOutlets, []string{"compute-1"}},
		{"a host with Redfish", func(s *site) { s.recoverFromPowerCut("compute-3") }, []string{"compute-3"}},
		{"a compute host is removed", removeByPlaybook, nil},
		{"a password is rotated while a controller is dead", rotateWithoutController, []string{"ctl3"}},
		{"the controller is replaced", replaceController, nil},
	})
}

func uuidOf(node string) string {
	sum := md5.Sum([]byte(node))
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:])
}

// showUUIDs lets machines read their UUIDs until their next boot. A container has none.
func (s *site) showUUIDs(nodes ...string) {
	s.concurrently(nodes, func(node string) error {
		_, err := s.try(node, `[ ! -e /sys/class/dmi/id/product_uuid ] || [ ! -e /run/class ] || exit 0
			mkdir -p /run/class/{net,dmi/id}; mount --bind /sys/class/net /run/class/net; mount --rbind /run/class /sys/class
			echo `+uuidOf(node)+` >/sys/class/dmi/id/product_uuid`)
		return err
	})
}

// setHostVariables replaces the variables that a host has beside those in the inventory.
func (s *site) setHostVariables(host, variables string) {
	s.Helper()
	s.runLocally(`mkdir -p "$DIR/host_vars"`, "DIR="+s.Shared())
	s.share("host_vars/"+host+".yml", variables)
}

// describeOtherDevices follows the manual. The deployer runs a Redfish BMC for compute-3, and two PDUs for compute-1.
func describeOtherDevices(s *site) {
	s.runLocally(`cp -r test/site/testdata/power "$DIR"`, "DIR="+s.Shared())
	s.run(deployer, `apt install snmpd; systemctl disable --now snmpd
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bmc -keyout /root/bmc.pem -out /root/bmc.pem
		systemd-run /mnt/power/redfish.py compute-3 `+uuidOf("compute-3")+` redfish-secret /root/bmc.pem
		for pdu in a:1161 b:1162; do
			printf 'createUser fence SHA pdu-secret\nrwuser fence auth\npass .1.3.6.1.4.1.318 /mnt/power/pdu.sh compute-1 %s\n' ${pdu%:*} >/root/$pdu.conf
			systemd-run --setenv SNMP_PERSISTENT_DIR=/root/${pdu%:*} snmpd -f -C -c /root/$pdu.conf udp:${pdu#*:}
		done`)
	address := s.Network() + ".104"
	s.setHostVariables("compute-3", strings.NewReplacer("bmc-compute-3.example.org", address+"\nnova_evac_bmc_port: 8443",
		`"{{ vault_bmc_password_3 }}"`, "redfish-secret").Replace(s.manual.redfish))
	s.setHostVariables("compute-1", strings.NewReplacer("pdu-a.example.org", address+", ipport: 1161",
		"pdu-b.example.org", address+", ipport: 1162", `"{{ vault_pdu_password }}"`, "pdu-secret").Replace(s.manual.outlets))
	s.setHostVariables("compute-2", "nova_evac_bmc_password: own-secret")
	s.must(s.SetBMC("compute-2", lab.BMCPassword, "own-secret"))
	all := slices.Concat(controllers, computes)
	for _, node := range all {
		s.must(s.SetBMC(node, lab.BMCUUID, uuidOf(node)))
	}
	s.showUUIDs(all...)
}

// fencingState returns what no refused run may change.
func (s *site) fencingState() (state string) {
	s.Helper()
	for _, node := range controllers {
		state += s.run(node, "find /etc/nova-evac -type f -not -name gate-mounts -exec cksum {} + | sort")
	}
	return state + s.run("ctl1", "cibadmin --query --scope resources; cibadmin --query --scope fencing-topology")
}

const swapped = "all: {hosts: {ctl1: {nova_evac_bmc_port: 7012}, ctl2: {nova_evac_bmc_port: 7011}}}"

func makeMistakes(s *site) {
	before := s.fencingState()
	if secrets.MatchString(before) {
		s.Errorf("the CIB has a password:\n%s", before)
	}
	s.share("swapped.yml", swapped)
	for options, why := range map[string]string{
		"--inventory swapped.yml":                                                  "the BMC of ctl1 (bmc) belongs to ctl2",
		"--extra-vars nova_evac_bmc_password=mistyped":                             "the BMC of compute-2 (bmc) does not answer",
		"--extra-vars nova_evac_password=mistyped":                                 "check the user, nova_evac_password",
		"--extra-vars nova_evac_transport_url=rabbit://guest:mistyped@cloud:5672/": "nova_evac_transport_url does not work",
	} {
		if out := s.expectFailure("install -vvv "+options, why); secrets.MatchString(out) {
			s.Errorf("it shows a secret:\n%s", out)
		}
	}
	out := s.playbook("install --extra-vars nova_evac_shared_disk=ceph")
	_, end, _ := strings.Cut(out, "PLAY [Report]")
	usual := strings.Count(end, "WARNING: alerts ") + strings.Count(end, "WARNING: evacuations ") // it has no nova-api
	if !strings.Contains(end, "Did you mean nova_evac_shared_disks?") || strings.Contains(out, "Nothing proves") ||
		strings.Count(end, "WARNING") != 1+usual || changes.MatchString(out) {
		s.Errorf("it does not end with one warning, changes something, or has not proven all BMCs:\n%s", out)
	}
	if after := s.fencingState(); after != before {
		s.Errorf("it was\n%s\nand is now\n%s", before, after)
	}
	s.run("ctl1", "nova-evac status --wait-protected 1m")
	s.Log(s.run("ctl1", strings.NewReplacer("ipmi-compute-1.example.org", "bmc -p 7101",
		"ipmi-password", "fencing/compute-1-1-1-password").Replace(s.manual.proveBMC)))
}

func correctSwappedDevices(s *site) {
	before := s.fencingState()
	s.run("ctl1", `crm_resource --resource ipmi-ctl1 --set-parameter ipport --parameter-value 7012
		crm_resource --resource ipmi-ctl2 --set-parameter ipport --parameter-value 7011`)
	s.must(s.SetBMC("ctl2", lab.BMCUUID, ""))
	s.expectFailure("install", "nova_evac_correct_fencing=ctl2")
	if out := s.playbook("install --extra-vars nova_evac_correct_fencing=ctl2"); !strings.Contains(out, "BMCs of ctl2 belong") {
		s.Errorf("it does not say what is unproven:\n%s", out)
	}
	if after := s.fencingState(); after != before {
		s.Errorf("it was\n%s\nand is now\n%s", before, after)
	}
}

func fenceThroughOutlets(s *site) {
	const host = "compute-1"
	s.run("ctl1", `test "$(crm_resource --resource ipmi-compute-1 --get-parameter pcmk_off_retries)" = 1`)
	s.addInstances(batchOn(host))
	s.must(s.BreakIPMI(s.Context(), host, lab.Silent, time.Hour))
	cut := time.Now()
	s.must(s.Power(s.Context(), "off", host))
	s.awaitWithin(6*time.Minute, "its instances to move", func() error {
		if h := s.host(host); slices.ContainsFunc(s.instances(), func(i instance) bool { return i.Host == host }) {
			return fmt.Errorf("%+v", h)
		}
		return s.allRun()
	})
	s.Logf("they run elsewhere after %v", time.Since(cut).Round(time.Second))
	s.awaitWithin(6*time.Minute, "both outlets to be on again", func() error {
		_, err := s.try(deployer, `test "$(cat /run/outlet-[ab])" = $'1\n1'`)
		return err
	})
	s.Logf("the outlets are on after %v", time.Since(cut).Round(time.Second))
	s.must(s.BreakIPMI(s.Context(), host, lab.Silent, 0))
	s.awaitService(host)
}

func removeByPlaybook(s *site) {
	remove := func(host string) string { return strings.Replace(s.manual.removeHost, "compute-3", host, 1) }
	s.addInstances(batchOn("compute-2"))
	s.expectFailure(remove("compute-2"), "compute-2 still has instances")
	s.expectFailure(remove("ctl2"), "The controller ctl2 is online")
	s.migrateAll("compute-3", "compute-2")
	s.playbook(remove("compute-3"))
	s.expectNoMonitor("compute-3")
	s.editInventory(func(line string) bool { return strings.Contains(line, "compute-3:") }, "")
	// Each is a script of its own: bash -e does not stop at a negated command.
	s.run("ctl1", "! "+clusterParts+" | grep compute-3")
	s.run("ctl1", "! grep -r redfish-secret /etc/nova-evac")
	s.run("ctl1", "nova-evac status --wait-protected 5m")
	s.expectNothingToSetUp()
}

func removeEmptyHost(s *site) {
	const host = "compute-2"
	s.playbook(strings.Replace(s.manual.removeHost, "compute-3", host, 1))
	s.editInventory(func(line string) bool { return strings.Contains(line, host+":") }, "")
	s.run("ctl1", "! "+clusterParts+" | grep "+host)
	s.run(host, "apt purge nova-evac-compute nova-evac-common")
	s.expectNothingToSetUp()
}

// reinstallHost follows the manual's steps for that.
func reinstallHost(s *site) {
	const host = "compute-3"
	s.shareStorage()
	s.follow("nova-evac maintenance " + host + " --migrate --drain-only --reason reinstall")
	s.playbook(s.manual.removeHost)
	s.runLocally("test/lab/systemd/replace.sh " + host)
	s.awaitBoot(host)
	s.run(host, "apt install nova-compute")
	s.awaitHost(host, "to be in service", inService)
	s.playbook("install")
	s.expectRecommended()
	s.awaitInstances()
}

// destroy cuts the power of a machine, which then never boots again, and waits until the cluster has fenced it.
func (s *site) destroy(node string) {
	s.Helper()
	_, err := s.SlowFirmware(node, 24*time.Hour) // its fencing powers it on again
	s.must(err)
	s.must(s.Power(s.Context(), "off", node))
	s.must(s.WaitFenced(s.Context(), node))
	s.dead = node
}

// replaceUnderItsName follows the manual: for a new machine with the same name and address, just run install.
func replaceUnderItsName(node string) func(*site) {
	const keys = "cksum /etc/corosync/{authkey,corosync.conf} /etc/pacemaker/authkey"
	const files = keys + "; find /etc/nova-evac -type f -exec cksum {} + | sort"
	return func(s *site) {
		before := s.run("ctl1", files)
		s.runLocally("test/lab/systemd/replace.sh " + node)
		s.dead = ""
		s.awaitBoot(node)
		s.run(node, "test ! -e /etc/corosync -a ! -e /etc/nova-evac")
		if slices.Contains(s.novaHosts, node) {
			// The lab tells novasim of a controller's power only while that has nova-compute.
			s.must(s.cloud.ChangeHost(s.Context(), node, novasim.HostChange{Power: "on", Compute: "held"}))
			s.run(node, "apt install nova-compute; systemctl is-active nova-compute")
		}
		s.playbook("install")
		for _, controller := range controllers {
			if after := s.run(controller, files); after != before {
				s.Errorf("the keys and secrets were\n%s\nand %s has\n%s", before, controller, after)
			}
		}
		s.run(node, "systemctl is-enabled corosync pacemaker; corosync-quorumtool | grep -x 'Total votes: *3'")
		s.expectRecommended()
	}
}

func replaceComputingController(s *site) {
	const host = "ctl2"
	s.addInstances(batchOn(host))
	s.destroy(host)
	s.awaitWithin(5*time.Minute, "its instances to run elsewhere", s.allRun)
	s.awaitHost(host, "to be powered on in vain", func(h novasim.HostState) bool { return h.Power == "on" })
	replaceUnderItsName(host)(s)
	s.awaitService(host)
	s.awaitInstances()
}

func rotateWithoutController(s *site) {
	s.expectFailure(s.manual.installWithout, "ctl3 is online")
	s.destroy("ctl3")
	s.must(s.SetBMC("compute-2", lab.BMCPassword, "next-secret"))
	s.setHostVariables("compute-2", "nova_evac_bmc_password: next-secret")
	if out := s.playbook(s.manual.installWithout); !strings.Contains(out, "may have old secrets: ctl3") {
		s.Errorf("it does not warn of the dead controller:\n%s", out)
	}
	s.runOnAll(controllers[:2], "grep -r next-secret /etc/nova-evac")
}

// replaceController makes a controller of the machine that was compute-3, and then needs it for the quorum.
func replaceController(s *site) {
	const machine = "compute-3"
	s.run(machine, "apt purge nova-evac-compute nova-evac-common pacemaker-remote nova-compute pacemaker+; rm -rf /etc/pacemaker")
	s.setHostVariables(machine, "{}")
	s.playbook(s.manual.removeController)
	s.editInventory(func(line string) bool { return strings.Contains(line, "ctl3:") },
		"    "+machine+": {ansible_host: "+s.Network()+".103, nova_evac_bmc: bmc, nova_evac_bmc_port: 7103}")
	s.awaitScript("Debian's one-node cluster to run", machine, "test -e /var/lib/pacemaker/cib/cib.xml")
	s.expectFailure("install", "If it has Debian's one-node cluster")
	s.run(machine, "apt purge corosync pacemaker pacemaker-remote-; rm -f /var/lib/pacemaker/cib/*")
	s.setHostVariables(machine, "nova_evac_node: ctl4") // Pacemaker may still remember the remote node of its name
	s.playbook("install")
	s.run("ctl1", `! cibadmin --query --scope configuration | grep ctl3`)
	s.run(machine, "systemctl is-active pacemaker; nova-evac status --wait-protected 1m")
	s.run("ctl2", "systemctl stop pacemaker corosync")
	s.run("ctl1", "nova-evac status --wait-protected 5m; corosync-quorumtool | grep -x 'Expected votes: *3'")
	if records, err := s.records(); err != nil || slices.ContainsFunc(slices.Collect(maps.Values(records)), isFenced) {
		s.Errorf("%v: %+v", err, records)
	}
}

func isFenced(h status.Host) bool { return h.Gen > 0 }
