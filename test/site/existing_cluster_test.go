package site

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestExistingCluster adds the compute hosts to a cluster that has the API's address and a cloned service: by the
// manual's commands, and then by the playbook.
func TestExistingCluster(t *testing.T) {
	runStepsAt(bootImage(t, lab.Options{Deploy: true}), []step{
		{"a cluster with an address and a service", buildClusterWithServices, nil},
		{"the manual", addHostByManual, nil},
		{"the playbook", addHostsByPlaybook, nil},
		{"check names a resource that is added later", addUnconfinedAddress, nil},
	})
}

var siteResources = []string{"api-address", "proxy-clone"}

func buildClusterWithServices(s *site) {
	startCloud(s)
	startControllers(s)
	s.runOnAll(slices.Concat(controllers, computes),
		`printf '[Service]\nExecStart=/bin/sleep infinity\n' >/etc/systemd/system/proxy.service; systemctl daemon-reload`)
	s.run("ctl1", s.adapt(`crm configure primitive api-address ocf:heartbeat:IPaddr2 params ip=192.0.2.200 op monitor interval=10s \
			meta resource-stickiness=1
		crm configure primitive proxy systemd:proxy op monitor interval=10s
		crm configure clone proxy-clone proxy
		crm configure primitive gateway ocf:pacemaker:ping params host_list=192.0.2.250 op monitor interval=10s
		crm configure clone gateway-clone gateway`))
	s.awaitIdle()
}

// expectUndisturbed fails if Pacemaker runs an action of the site's resources during a change, even a probe.
func (s *site) expectUndisturbed(during func()) {
	s.Helper()
	const actions = `grep --count -E 'Result of .* for (api-address|proxy) on' /var/log/pacemaker/pacemaker.log`
	count := func() (all []string) {
		for _, controller := range controllers {
			all = append(all, strings.TrimSpace(s.run(controller, actions)))
		}
		return all
	}
	before := count()
	during()
	if after := count(); !slices.Equal(before, after) {
		s.Errorf("the controllers had logged %v actions of these resources, and now %v:\n%s", before, after,
			s.run("ctl1", "crm_mon -1rf"))
	}
}

// addHostByManual removes the host and the constraints again, so that the playbook finds the cluster as it was.
func addHostByManual(s *site) {
	const host = "compute-1"
	s.expectUndisturbed(func() {
		for _, id := range siteResources {
			s.follow(strings.ReplaceAll(s.manual.confine, "api-address", id))
		}
		s.run(host, s.manual.installRemote)
		s.follow(s.manual.addRemoteNode)
		s.awaitIdle(host)
	})
	s.run("ctl1", `crm --wait resource stop compute-1; crm configure delete compute-1
		crm_node --force --remove compute-1`)
	s.run("ctl1", "crm configure delete "+strings.Join(siteResources, "-off-remote-nodes ")+"-off-remote-nodes")
	s.awaitIdle()
}

func addHostsByPlaybook(s *site) {
	installCollectionWithPackages(s)
	s.expectUndisturbed(func() {
		if out := s.playbook("install"); strings.Contains(out, "WARNING: resources") {
			s.Errorf("check warns of a resource:\n%s", out)
		}
		s.awaitIdle(computes...)
	})
	s.run("ctl1", "crm_resource --resource gateway-clone --locate | grep compute-3")
	if out := s.run("ctl1", "cibadmin --query"); strings.Contains(out, "<rsc_defaults") {
		s.Error("the playbook has set a default in a cluster that it has not built")
	}
	s.expectNoACLs()
}

func addUnconfinedAddress(s *site) {
	s.run("ctl1", s.adapt(`crm configure primitive dashboard ocf:heartbeat:IPaddr2 params ip=192.0.2.201
		crm configure delete proxy-clone-off-remote-nodes`))
	s.awaitIdle(computes...)
	const constraints = "cibadmin --query --scope constraints"
	before := s.run("ctl1", constraints)
	s.expectFailure("install", "dashboard may run on compute hosts") // on a spared host, it would run twice
	findings := summaryOf(s.playbook("install --extra-vars nova_evac_spare_silent_hosts=false"))
	for id, want := range map[string]bool{"dashboard": true, "proxy-clone": true, "api-address": false, "gateway": false} {
		if strings.Contains(findings, "WARNING: resources "+id) != want {
			s.Errorf("check names %s: %v\n%s", id, !want, findings)
		}
	}
	if s.run("ctl1", constraints) != before {
		s.Error("the playbook has changed the constraints of a cluster that has remote nodes")
	}
}
