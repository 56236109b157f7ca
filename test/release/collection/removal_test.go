package collection

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// removalSite runs the playbooks remove and uninstall with the real program, on a copy of a real cluster's CIB. That
// has ctl1 to ctl3, and compute-1 to compute-3. A step that would change this machine only writes to a journal.
type removalSite struct {
	*site
	cloud *novasim.Cloud
}

const removalInventory = `[hacluster]
ctl1
[hacluster-remote]
compute-1
compute-2
[monitoring]
ctl1
[all:vars]
nova_evac_node="{{ inventory_hostname }}"
ansible_connection=local
ansible_become=false
ansible_python_interpreter=` + python

const (
	ctl3IsOnline = `uname="ctl3" in_ccm="true" crmd="online" crm-debug-origin="do_update_resource" join="member"`
	ctl3IsLost   = `uname="ctl3" in_ccm="false" crmd="offline" join="down"`
	corosyncNode = "node {\nname: ctl%d\nnodeid: %[1]d\nring0_addr: 127.0.0.%[1]d\n}\n"
)

func newRemovalSite(t *testing.T, program string) removalSite {
	s := removalSite{site: newSite(t)}
	s.require("/usr/sbin/cibadmin")
	s.cloud = novasim.New(novasim.Config{
		Hosts: []string{"compute-1", "compute-2", "compute-3", "stranger"}, ServiceDownTime: 100 * time.Millisecond,
		Instances: []novasim.Batch{{Host: "compute-1", Count: 1}},
	})
	s.write("journal", "")
	handler := api.New(s.cloud, api.Config{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if os.Remove(s.path("stopped-nova-compute")) == nil {
			_ = s.cloud.ChangeHost("compute-2", novasim.HostChange{Compute: "kill"}) // the host exists
		}
		handler.ServeHTTP(w, r)
	}))
	s.Cleanup(server.Close)
	s.write("cib.xml", strings.NewReplacer("http://cloud:5000", server.URL, "10.77.0.", "127.0.0.").
		Replace(s.read("../../../pkg/pacemaker/cib/testdata/lab.xml")))
	s.write("inventory", removalInventory)
	s.write("corosync.conf", fmt.Sprintf(corosyncNode, 1)+fmt.Sprintf(corosyncNode, 3))

	s.env = append(s.env, "PATH="+s.path("bin")+":/usr/sbin:/usr/bin")
	note := `echo "${0##*/} $*" >>` + s.path("journal") + "\n"
	// A plain setup would need nova-evac's agents on this machine.
	const skipApply = `case $* in *--apply*) echo '{"changed": false}'; exit;; esac; `
	for name, script := range map[string]string{
		"nova-evac":        note + skipApply + program + ` "$@"`,
		"stop":             note + "touch " + s.path("stopped-") + "$2",
		"purge":            note,
		"systemctl":        note + "test ! -e " + s.path("no-unit"),
		"pgrep":            "exit 0",
		"kolla-ansible":    `set -- "$1" "$5" "$6"; ` + note,
		"corosync-cfgtool": note,
		"crm_node":         note + `cibadmin --delete-all --force --xpath "//*[@uname='$3']"`,
		"attrd_updater":    "exit 78",
		"docker":           `shift 3; exec "$@"`,
	} {
		s.write("bin/"+name, "#!/bin/sh\n"+script)
		s.must(os.Chmod(s.path("bin/"+name), 0o700))
	}
	s.edit("plugins/modules/removal.py", "/usr/sbin/nova-evac", s.path("bin/nova-evac"))
	s.edit("roles/site/tasks/setup.yml", "/usr/sbin/nova-evac", s.path("bin/nova-evac"))
	s.edit("roles/site/tasks/main.yml", "/var/lib/pacemaker/cib/cib.xml", s.path("cib.xml"))
	s.edit("roles/remove/tasks/main.yml", "/etc/nova-evac/fencing", s.path("fencing"))
	s.edit("roles/remove/tasks/main.yml", `systemd: {name: "{{ item }}", state: stopped, enabled: false}`,
		`command: stop {{ inventory_hostname }} {{ item }}`)
	s.edit("roles/remove/tasks/controller.yml", "src: /etc/corosync", "src: "+s.dir)
	s.edit("roles/remove/tasks/controller.yml", "dest: /etc/corosync", "dest: "+s.dir)
	s.cut("roles/uninstall/tasks/main.yml", "# After the instance monitor has stopped", "")
	for _, file := range []string{"uninstall/tasks/debian.yml", "uninstall/tasks/kolla.yml"} {
		s.write(collection+"roles/"+file, "- {ansible.builtin.command: 'purge {{ inventory_hostname }}', throttle: 1}")
	}
	s.write(collection+"roles/site/tasks/no_instance_monitor.yml", "[]")
	s.cut("roles/monitoring/tasks/remove.yml", "- name: Remove the hourly check", "")
	s.edit("roles/monitoring/defaults/main.yml", "/etc/prometheus/scrape.d", s.dir)
	s.edit("roles/monitoring/defaults/main.yml", "/etc/prometheus/rules.d", s.path("rules.d"))
	s.edit("roles/monitoring/defaults/main.yml", "/var/lib/grafana", s.dir)
	return s
}

func (s removalSite) editCIB(old, replacement string) {
	s.Helper()
	if !strings.Contains(s.cib(), old) {
		s.Fatalf("the CIB lacks %q", old)
	}
	s.write("cib.xml", strings.Replace(s.cib(), old, replacement, 1))
}

func (s removalSite) fenceCtl3() {
	s.editCIB(ctl3IsOnline+` expected="member"`, ctl3IsLost+` expected="down"`)
	s.erase("//node_state[@uname='ctl3']/lrm")
}

// erase deletes a part of the status, as a running cluster would.
func (s removalSite) erase(xpath string) {
	s.Helper()
	s.must(s.command("/usr/sbin/cibadmin", "--delete-all", "--force", "--xpath", xpath).Run())
}

func (s removalSite) configuration() string {
	configuration, _, _ := strings.Cut(s.cib(), "<status")
	return configuration
}

// try runs a playbook with its options, and returns the steps that may have changed something.
func (s removalSite) try(playbook string) (steps []string, out string, err error) {
	s.Helper()
	s.write("journal", "")
	args := strings.Fields("nova_evac.ha." + playbook + " -i inventory -e nova_evac_kolla_config=" + s.dir)
	said, err := s.command("/usr/bin/ansible-playbook", args...).CombinedOutput()
	for line := range strings.Lines(s.read(s.path("journal"))) {
		if !strings.Contains(line, "--diff") {
			steps = append(steps, strings.TrimSpace(strings.Replace(line, "nova-evac setup --output=json ", "", 1)))
		}
	}
	return steps, string(said), err
}

func (s removalSite) expectSteps(playbook string, want ...string) (out string) {
	s.Helper()
	got, out, err := s.try(playbook)
	if err != nil || !slices.Equal(got, want) {
		s.Fatalf("%s: %v\nsteps: got %q\nwant %q\n%s", playbook, err, got, want, out)
	}
	return out
}

func (s removalSite) expectDryRun(playbook string) {
	s.Helper()
	before := s.cib()
	if out := s.expectSteps(playbook + " --check"); s.cib() != before || !strings.Contains(out, "changed: [ctl1") {
		s.Errorf("the dry run has changed the CIB, or announces no change:\n%s", out)
	}
}

// forEachRemoval runs each case on a site of its own.
func forEachRemoval(t *testing.T, cases map[string]func(removalSite)) {
	skipUnlessSlow(t)
	builder := &site{T: t, dir: t.TempDir()}
	builder.buildProgram()
	for name, run := range cases {
		t.Run(name, func(t *testing.T) { run(newRemovalSite(t, builder.path("nova-evac"))) })
	}
}

const (
	removeNode = "remove -e nova_evac_remove="
	underKolla = " -e nova_evac_engine=docker"
)

func TestRemovalsTakeTheirStepsInOrder(t *testing.T) {
	forEachRemoval(t, map[string]func(removalSite){
		"a compute host": removeComputeHost, "a dead controller": removeDeadController,
		"an interrupted run": completeRemoval, "uninstall": uninstall, "uninstall under Kolla": uninstallUnderKolla,
		"uninstall without Prometheus's unit": uninstallWithoutReload,
	})
}

func removeComputeHost(s removalSite) {
	s.write("fencing/compute-2-1-1-password", "")
	s.write("fencing/compute-2-2-1-1-password", "") // of the host compute-2-2
	s.expectDryRun(removeNode + "compute-2")
	if h := s.cloud.Host("compute-2"); h.Status != "enabled" {
		s.Errorf("after the dry run: %+v", h)
	}
	s.expectSteps(removeNode+"compute-2", "--yes --remove-host=compute-2", "stop compute-2 nova-compute",
		"stop compute-2 pacemaker_remote", "--yes --remove-host=compute-2 --delete-service", "--apply --yes")
	if h := s.cloud.Host("compute-2"); h.Name != "" || strings.Contains(s.configuration(), "compute-2") {
		s.Errorf("Nova has %+v, and the cluster\n%s", h, s.configuration())
	}
	if left, err := os.ReadDir(s.path("fencing")); len(left) != 1 || left[0].Name() != "compute-2-2-1-1-password" {
		s.Errorf("passwords: got %v (%v), want only that of the other host", left, err)
	}
}

func removeDeadController(s removalSite) {
	s.fenceCtl3()
	s.expectDryRun(removeNode + "ctl3")
	s.expectSteps(removeNode+"ctl3", "corosync-cfgtool -R", "crm_node --force --remove ctl3",
		"--yes --remove-host=ctl3", "--yes --remove-host=ctl3 --delete-service", "--apply --yes")
	if left := s.configuration() + s.read(s.path("corosync.conf")); strings.Contains(left, "ctl3") {
		s.Errorf("ctl3 remains:\n%s", left)
	}
}

// completeRemoval: the first run has got as far as the cluster, for a dead host that the inventory no longer has.
func completeRemoval(s removalSite) {
	s.write("fencing/compute-3-1-1-password", "")
	s.module("removal", object{"flags": []string{"--remove-host=compute-3"}}, "")
	s.must(s.command(s.path("bin/crm_node"), "--force", "--remove", "compute-3").Run())
	s.erase("//lrm_resource[@id='compute-3']")
	s.must(s.cloud.ChangeHost("compute-3", novasim.HostChange{Power: "off"}))
	s.expectSteps(removeNode+"compute-3",
		"--yes --remove-host=compute-3", "--yes --remove-host=compute-3 --delete-service", "--apply --yes")
	if h := s.cloud.Host("compute-3"); h.Name != "" {
		s.Errorf("Nova has %+v", h)
	}
}

var uninstallSteps = []string{
	"--yes --remove", "purge compute-1", "purge compute-2", "--yes --remove --delete-acls", "purge ctl1",
}

func (s removalSite) addACLs() {
	s.editCIB("</configuration>", `<acls><acl_role id="nova-evac-acl-read"/></acls></configuration>`)
}

const rulesFile = "rules.d/nova-evac.yml"

func uninstall(s removalSite) {
	s.addACLs()
	s.write(rulesFile, "")
	s.expectDryRun("uninstall")
	out := s.expectSteps("uninstall", append([]string{"systemctl reload prometheus"}, uninstallSteps...)...)
	if !strings.Contains(out, "STILL FENCES") {
		s.Errorf("the summary does not say that the cluster still fences:\n%s", out)
	}
	if left := s.configuration(); strings.Contains(left, "nova") {
		s.Errorf("nova-evac remains:\n%s", left)
	}
	s.expectSteps("uninstall", "purge compute-1", "purge compute-2", "purge ctl1") // the program would be gone
}

func uninstallWithoutReload(s removalSite) {
	s.addACLs()
	s.write(rulesFile, "")
	s.write("no-unit", "")
	if steps, out, err := s.try("uninstall"); err == nil || len(steps) != 1 || !strings.Contains(out, "still installed") {
		s.Fatalf("want only a failed reload, got %v and the steps %q\n%s", err, steps, out)
	}
	s.expectSteps("uninstall", uninstallSteps...)
}

func uninstallUnderKolla(s removalSite) {
	s.write("config/prometheus/nova-evac.rules", "")
	s.addACLs()
	s.editCIB(`id="bmc" class`, `id="bmc" description="created by nova_evac.ha" class`)
	s.expectSteps("uninstall"+underKolla, append([]string{"kolla-ansible reconfigure --tags prometheus"}, uninstallSteps...)...)
	left := s.configuration()
	if strings.Contains(left, `"bmc"`) || !strings.Contains(left, `"stonith-enabled" value="false"`) {
		s.Errorf("the collection's device remains, or fencing is on:\n%s", left)
	}
}

// resizeFromCompute2 leaves that host without an instance, as the source of a resize that waits for its user.
func resizeFromCompute2(s removalSite) {
	ids, err := s.cloud.AddInstances(novasim.Batch{Host: "compute-2"})
	s.must(err)
	s.must(s.cloud.Resize(ids[0], "compute-3", "req-user"))
}

func TestARefusedRemovalChangesNothing(t *testing.T) {
	refused := func(playbook, why string, arrange ...func(removalSite)) func(removalSite) {
		return func(s removalSite) {
			for _, f := range arrange {
				f(s)
			}
			state := func() string {
				return fmt.Sprint(s.cib(), s.read(s.path("corosync.conf")), s.cloud.Host("compute-1").Status,
					s.cloud.Host("compute-3").Status, s.cloud.Host("stranger").Status)
			}
			before := state()
			steps, out, err := s.try(playbook)
			if err == nil || !strings.Contains(out, why) || len(steps) > 0 || state() != before {
				s.Errorf("want only the refusal %q, got %v and the steps %q\n%s", why, err, steps, out)
			}
		}
	}
	forEachRemoval(t, map[string]func(removalSite){
		"instances":             refused(removeNode+"compute-1", "compute-1 still has instances"),
		"an unconfirmed resize": refused(removeNode+"compute-2", "openstack server resize confirm", resizeFromCompute2),
		"a record that a failure has left": refused(removeNode+"compute-2", "would not delete the service",
			resizeFromCompute2, func(s removalSite) {
				s.must(s.cloud.ResetState(s.cloud.Servers("compute-3")[0].ID, "active", ""))
			}),
		"a host outside the run": refused(removeNode+"compute-3", "nova-compute runs on compute-3"),
		"another cluster's host": refused(removeNode+"stranger", "has no node stranger", func(s removalSite) {
			s.must(s.cloud.SetService("stranger", nova.Disabled("in repair")))
			s.must(s.cloud.ChangeHost("stranger", novasim.HostChange{Power: "off"}))
		}),
		"a controller that is online": refused(removeNode+"ctl3", "The controller ctl3 is online"),
		"a controller under Kolla":    refused(removeNode+"ctl3"+underKolla, "Under Kolla", removalSite.fenceCtl3),
		"a controller that is not fenced": refused(removeNode+"ctl3", "has yet to fence ctl3", func(s removalSite) {
			s.editCIB(ctl3IsOnline, ctl3IsLost)
		}),
		"uninstall with a dead node": refused("uninstall", "not online", removalSite.fenceCtl3,
			func(s removalSite) { s.write(rulesFile, "") }),
	})
}

func TestTheModuleRemovalRepeatsOnlyWhatMayPassLater(t *testing.T) {
	answer := func(code int, changed bool, kind string) string {
		problems := ""
		if kind != "" {
			problems = fmt.Sprintf(`{"text": "because of %s", "blocks": true, "kind": %[1]q}`, kind)
		}
		return fmt.Sprintf(`echo '{"changed": %v, "notes": [], "problems": [%s], "error": "it has failed"}'; exit %d`,
			changed, problems, code)
	}
	for name, c := range map[string]struct {
		first, why string
		changed    bool
	}{
		"a write of a supervisor": {answer(5, true, ""), "", true},
		"Nova has yet to notice":  {answer(1, false, "compute_is_up"), "", false},
		"another refusal":         {answer(1, false, "record"), "because of record", false},
		"a failure midway":        {answer(1, true, ""), "it has failed", true},
		"Nova is away":            {answer(4, false, ""), "it has failed", false},
		"an older program":        {"echo 'unknown option' >&2; exit 2", "run the playbook install first", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.edit("plugins/modules/removal.py", "time.sleep(PAUSE_SECONDS)", "pass")
			s.fakeProgram("plugins/modules/removal.py",
				"if mkdir "+s.path("tried")+"; then "+c.first+"; fi; "+answer(0, false, ""))
			args := object{"flags": []string{"--remove-host=a"}, "expected": []string{"unknown_node"}}
			if got := s.module("removal", args, c.why).Changed; got != c.changed {
				t.Errorf("changed: got %v, want %v", got, c.changed)
			}
		})
	}
}
