package site

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestPlaybookReservesEvacuations runs the whole playbooks install and uninstall against the real Nova and Keystone.
// Those run outside the machines: the controllers have a stand-in for nova-api's package, and the real nova-api reads
// the directory /etc/nova/policy.d of ctl1.
func TestPlaybookReservesEvacuations(t *testing.T) {
	runStepsAt(bootImage(t, lab.Options{Cloud: lab.Nova, Deploy: true}), []step{
		{"a real cloud", prepareRealCloud, nil},
		{"install", installAndReserve, nil},
		{"an administrator is refused", expectAdministratorRefused, nil},
		{"nova-evac evacuates", evacuateDespiteTheRule, []string{"compute-1"}},
		{"uninstall", func(s *site) {
			s.playbook("uninstall")
			s.runOnAll(controllers, "test ! -e "+ourPolicy)
		}, nil},
		{"an administrator evacuates", evacuateAsAdministrator, nil},
	})
}

// TestTrialByPlaybook installs a site disarmed. The variable must not disarm it again once it is armed.
func TestTrialByPlaybook(t *testing.T) {
	const isDisarmed, hasNoEffect = "The site is DISARMED", "--disarmed neither disarms nor arms"
	runStepsAt(bootImage(t, lab.Options{Deploy: true}), []step{
		{"a cloud without a cluster", startCloud, nil},
		{"install", func(s *site) {
			installCollectionWithPackages(s)
			s.installNovaAPI()
			s.setVariable("nova_evac_disarmed", "true")
			s.expectSummary(s.playbook("install"), isDisarmed, "run 'nova-evac arm'",
				"evacuations are not reserved on ctl1, ctl2, ctl3", "this is a trial")
			s.run("ctl1", "nova-evac status | grep -i trial")
			s.runOnAll(controllers, "test ! -e "+ourPolicy)
		}, nil},
		{"arm", func(s *site) { s.run("ctl1", "nova-evac arm; nova-evac status --wait-protected 5m") }, nil},
		{"a later install", func(s *site) {
			out := s.playbook("install")
			s.expectSummary(out, "3 of 3 hosts are protected", hasNoEffect, "only a first installation")
			if strings.Contains(out, isDisarmed) || changes.MatchString(out) {
				s.Errorf("it has changed the site, or calls it disarmed:\n%s", out)
			}
		}, nil},
	})
}

const ourPolicy = "/etc/nova/policy.d/50_nova-evac.yaml"

func (s *site) expectSummary(out string, texts ...string) {
	s.Helper()
	summary := summaryOf(out)
	s.Log(summary)
	for _, text := range texts {
		if !strings.Contains(summary, text) {
			s.Errorf("the summary lacks %q", text)
		}
	}
}

// installNovaAPI gives the controllers an empty package of that name, and the name that the real Nova has for them.
func (s *site) installNovaAPI() {
	s.runOnAll(controllers, `cd /root; mkdir -p nova-api/DEBIAN
		printf 'Package: nova-api\nVersion: 1\nArchitecture: all\nMaintainer: -\nDescription: -\n' >nova-api/DEBIAN/control
		dpkg-deb --build nova-api; dpkg --install nova-api.deb
		printf '[DEFAULT]\nhost = controller\n' >/etc/nova/nova.conf`)
}

// administer runs a script as the cloud's administrator, and returns its output.
func (s *site) administer(script string) string {
	s.Helper()
	out, err := s.BesideNova(s.Context(), "sh", "-ec", "exec 2>&1; export OS_COMPUTE_API_VERSION=2.53\n"+script)
	s.must(err)
	return strings.TrimSpace(out)
}

func prepareRealCloud(s *site) {
	s.installNovaAPI()
	s.must(s.ComputeKill(deployer)) // it would be a compute host outside the cluster
	s.administer(`ln -s "$PWD/../nodes/ctl1/disk/etc/nova/policy.d" etc/policy.d
		openstack compute service delete $(openstack compute service list --host ` + deployer + ` -f value -c ID)
		openstack user create --domain Default --password ` + lab.Password + ` nova-evac
		openstack role add --user nova-evac --project service admin`)
	_, err := s.Boot(s.Context(), 2, "compute-1")
	s.must(err)
	installCollectionWithPackages(s)
	s.setVariable("nova_evac_transport_url", "rabbit://guest:guest@cloud:15672/")
	s.setVariable("nova_evac_parameters", "{instance_monitor: false, local_disks: evacuate}") // the hypervisors are fake
}

func installAndReserve(s *site) {
	s.expectSummary(s.playbook("install"), "3 of 3 hosts are protected", "Evacuations are now reserved")
	s.runOnAll(controllers, "grep role:evacuator "+ourPolicy+"; test ! -e /etc/nova-evac/first-install")
}

// realInstances returns the ID, the status and the host of each instance.
func (s *site) realInstances() (rows [][]string) {
	s.Helper()
	for line := range strings.Lines(s.administer("openstack server list --long -f value -c ID -c Status -c Host")) {
		rows = append(rows, strings.Fields(line))
	}
	return rows
}

// awaitMove waits until no instance is left on a host, and all are active.
func (s *site) awaitMove(host string) {
	s.Helper()
	s.awaitWithin(5*time.Minute, "the instances to leave "+host, func() error {
		rows := s.realInstances()
		hasNotMoved := func(row []string) bool { return row[1] != "ACTIVE" || row[2] == host }
		if len(rows) != 2 || slices.ContainsFunc(rows, hasNotMoved) {
			return fmt.Errorf("%q", rows)
		}
		return nil
	})
}

func expectAdministratorRefused(s *site) {
	out := s.administer("nova host-evacuate compute-1")
	s.Log(out)
	if got := strings.Count(out, nova.EvacuationPolicy); got != 2 {
		s.Errorf("refusals by the policy: got %d, want 2", got)
	}
}

func evacuateDespiteTheRule(s *site) {
	s.switchPower("off", "compute-1")
	s.awaitMove("compute-1")
	s.run("ctl1", "nova-evac status --wait-protected 10m")
}

func evacuateAsAdministrator(s *site) {
	host := s.realInstances()[0][2]
	s.must(s.ComputeKill(host))
	s.Log(s.administer("openstack compute service set --down " + host + " nova-compute; nova host-evacuate " + host))
	s.awaitMove(host)
}
