package collection

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// configure takes the place of the tasks that would change this machine.
const configure = `
- ansible.builtin.assert: {that: "hostvars.ctl1.nova_evac_trial.lacks == ''"}
- ansible.builtin.import_tasks: fence_devices.yml
  vars: {nova_evac_step: configure}
`

// TestInventoriesOfEarlierReleases upgrades a site with each file of testdata/inventories. Add one for each release
// that has new variables, and never adapt one to the code.
func TestInventoriesOfEarlierReleases(t *testing.T) {
	files, err := os.ReadDir("testdata/inventories")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		release := strings.TrimSuffix(file.Name(), ".yml")
		t.Run(release, func(t *testing.T) { upgrade(t, release) })
	}
}

// upgrade runs the playbook install up to the fence devices, and checks those.
func upgrade(t *testing.T, release string) {
	s := newSite(t)
	s.require("/usr/sbin/fence_redfish")
	ports := s.startBMCs()
	_, keystone := s.startCloud()
	// An operator has added the first parameter, and setup the second.
	s.pretendInstalled(installed("ctl1", "fence_ipmilan", ports["first"]),
		installed("compute-1", "fence_ipmilan", ports["operator"], "privlvl=operator", "pcmk_off_retries=1"))
	s.cut("roles/install/tasks/main.yml", "- name: Write the secrets", configure)

	if !*slow {
		s.limit = "all:!compute-4" // TestAMachineMayHaveNoDevice has that case
		// No port is open on this machine, so the probes would show nothing.
		s.write(collection+"roles/install/tasks/ports.yml",
			"- {ansible.builtin.set_fact: {nova_evac_opened: {ports: []}, nova_evac_probed: {ports: []}}, run_once: true}")
	}
	variables := object{"keystone": keystone, "ports": ports, "nova_evac_dist": "dist"}
	out, err := s.play("install", release, variables)
	if err != nil || strings.Contains(out, "has no effect") || strings.Contains(out, "-secret") {
		t.Fatalf("%v\n%s", err, out)
	}
	if left, _ := filepath.Glob(s.path(".nova-evac-*")); len(left) > 0 {
		t.Errorf("the preflight has left %v behind", left)
	}
	for _, want := range []string{
		`"privlvl" value="operator"`, `"pcmk_off_retries" value="1"`, "compute-1-1-1-password",
		`"cipher" value="3"`, `type="fence_redfish"`, "<fencing-level ",
	} {
		if !strings.Contains(s.cib(), want) {
			t.Errorf("the CIB lacks %s:\n%s", want, s.cib())
		}
	}
}

// pretendInstalled makes this machine look like each node of a site that has nova-evac, and these fence devices. Its
// packages are empty. The new program takes the playbooks' steps, and finds nothing else.
func (s *site) pretendInstalled(devices ...string) {
	s.writeCIB(append(devices, `<primitive id="nova-evacuate" class="ocf" provider="openstack" type="nova-evacuate"/>`,
		onLoopback("compute-1"), onLoopback("compute-2"), onLoopback("compute-3"), onLoopback("compute-4"))...)
	s.write("cib.xml", strings.Replace(s.cib(), "<nodes/>", `<nodes><node id="1" uname="ctl1"/></nodes>`, 1))
	s.edit("roles/site/tasks/main.yml", "/var/lib/pacemaker/cib/cib.xml", s.path("cib.xml"))
	s.write(collection+"roles/site/tasks/debs.yml", "- ansible.builtin.set_fact: {nova_evac_debs: {ipmitool: '1'}}")
	s.edit("roles/install/tasks/trial.yml", "nova_evac_temporary.path ~ '/usr/sbin/nova-evac'", "'"+s.path("new")+"'")
	s.write("new", `#!/bin/sh
		case $1 in
		playbook) exec `+s.steps+` "$@";;
		check) echo '{"findings": [{"check": "queues", "severity": "fine"}]}';;
		meta-data) echo '<parameter name="endpoint_type"/>';;
		esac`)
	s.must(os.Chmod(s.path("new"), 0o700))
	for _, name := range []string{"nova-evac", "nova-evac-common", "nova-evac-compute"} {
		s.write("dist/"+name+"_1_"+runtime.GOARCH+".deb", "")
	}
}

func onLoopback(node string) string {
	return `<primitive id="` + node + `" class="ocf" provider="pacemaker" type="remote"><instance_attributes id="a-` + node + `">
		<nvpair id="n-` + node + `" name="server" value="127.0.0.1"/></instance_attributes></primitive>`
}

func TestSecretsMayBeEncryptedValues(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	s.write("key", "vault-key")
	s.env = append(s.env, "ANSIBLE_VAULT_PASSWORD_FILE=key")
	encrypted := func(text string) object {
		s.write("value", text)
		s.must(s.command("/usr/bin/ansible-vault", "encrypt", "value").Run())
		return object{"__ansible_vault": s.read(s.path("value"))}
	}
	_, keystone := s.startCloud()
	s.pretendInstalled(installed("compute-1", "fence_ipmilan", 1))
	out, err := s.play("preflight", "0.8.0", object{
		"keystone": keystone, "ports": s.startBMCs(), "nova_evac_dist": "dist",
		"nova_evac_broken_bmcs": []string{"compute-1", "compute-2"}, // compute-2 would need its own password
		"nova_evac_password":    encrypted("secret"), "nova_evac_bmc_password": encrypted("bmc-secret"),
	}, "compute-3", "compute-4")
	if err != nil || !strings.Contains(out, "The preflight has passed") || strings.Contains(out, "-secret") {
		t.Errorf("%v\n%s", err, out)
	}
}
