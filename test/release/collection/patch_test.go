package collection

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// storePassword has the module nova read its password from the site's directory.
func (s *site) storePassword() {
	s.write("password", "secret\n")
	s.edit("plugins/modules/nova.py", "/etc/nova-evac/password", s.path("password"))
}

func (s *site) buildProgram() {
	if out, err := exec.Command("go", "build", "-o", s.path("nova-evac"), "../../../cmd/nova-evac").CombinedOutput(); err != nil {
		s.Fatalf("%v\n%s", err, out)
	}
}

// installProgram has the module nova run this tree's nova-evac, on a cloud without a cluster.
func (s *site) installProgram(keystone string) {
	s.buildProgram()
	s.write("program", fmt.Sprintf("#!/bin/sh\ntest $1 = playbook && exec %[2]s \"$@\"\n"+
		"shift; OS_AUTH_URL=%[1]s OS_USERNAME=admin OS_PASSWORD=secret OS_PROJECT_NAME=admin "+
		`exec %s maintenance --records %s "$@"`, keystone, s.path("nova-evac"), s.path("records")))
	s.must(os.Chmod(s.path("program"), 0o700))
	s.edit("plugins/modules/nova.py", "/usr/sbin/nova-evac", s.path("program"))
}

func TestTheDrainNamesTheGuestsThatRemain(t *testing.T) {
	skipUnlessSlow(t)
	const host = "compute-1"
	s := newSite(t)
	s.storePassword()
	cloud, keystone := s.startCloud()
	s.installProgram(keystone)
	add := func(state string) string {
		ids, err := cloud.AddInstances(novasim.Batch{Host: host, VMState: state})
		s.must(err)
		return ids[0]
	}
	guests := []string{add("error"), add("rescued"), add("resized"), add("paused")}
	active, crashed := add("active"), add("active")
	s.must(cloud.Crash(crashed))
	s.must(cloud.ResetState(crashed, "error", ""))
	others := []string{active, crashed, add("stopped"), add("suspended")}
	args := object{"drain": host, "login": object{"auth_url": keystone, "username": "admin", "project_name": "admin",
		"user_domain": "Default", "project_domain": "Default"}}

	for _, isDryRun := range []bool{true, false} {
		args["_ansible_check_mode"] = isDryRun
		said := s.module("nova", args, host+" is not rebooted").Msg
		for _, id := range guests {
			if i := cloud.Instance(id); !strings.Contains(said, id) || i.Host != host {
				t.Errorf("the %s instance is not named, or has moved: %s", i.VMState, said)
			}
		}
		for _, id := range others {
			if strings.Contains(said, id) {
				t.Errorf("the %s instance is named: %s", cloud.Instance(id).VMState, said)
			}
		}
		if on := cloud.Instance(active).Host; (on == host) != isDryRun {
			t.Errorf("dry run %v: the active instance is on %s", isDryRun, on)
		}
	}
	args["allow_down"] = []string{"tag:none", "name:vm-*"}
	if r := s.module("nova", args, ""); r.Changed || cloud.Host(host).Status != "disabled" {
		t.Errorf("another drain: %+v, %+v", r, cloud.Host(host))
	}
	s.module("nova", object{"enable": host, "login": args["login"]}, "")
	if h := cloud.Host(host); h.Status != "enabled" {
		t.Errorf("after enable: %+v", h)
	}
}

func TestTheDrainNamesHarmAndVolumes(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	cloud, keystone := s.startCloud(novasim.Batch{Host: "compute-1", Count: 3, MigrationFault: novasim.MigrationErrs})
	s.installProgram(keystone)
	login := object{"username": "admin"}
	s.module("nova", object{"drain": "compute-1", "allow_down": []string{"all"}, "login": login}, "have done harm")
	cloud.SetVolumePool(novasim.VolumePool{Host: "compute-2", Driver: "lvm"})
	s.module("nova", object{"drain": "compute-2", "_ansible_check_mode": true, "login": login}, "stores its volume")
}

func TestTheDrainCopiesNoLocalDiskUnasked(t *testing.T) {
	skipUnlessSlow(t)
	const host = "compute-1"
	s := newSite(t)
	cloud, keystone := s.startCloud()
	s.installProgram(keystone)
	ids, err := cloud.AddInstances(novasim.Batch{Host: host, FromImage: true})
	s.must(err)
	args := object{"drain": host, "login": object{"username": "admin"}}
	s.module("nova", args, "nova_evac_patch_copy_local_disks=true")
	if on := cloud.Instance(ids[0]).Host; on != host {
		t.Fatalf("the local disk was copied to %s", on)
	}
	args["copy_local_disks"] = true
	s.module("nova", args, "")
	if cloud.Instance(ids[0]).Host == host {
		t.Error("the instance has not moved")
	}
}

func TestMoveBackStopsThePlaybookOnlyForFailures(t *testing.T) {
	skipUnlessSlow(t)
	const host = "compute-1"
	s := newSite(t)
	cloud, keystone := s.startCloud()
	s.installProgram(keystone)
	ids, err := cloud.AddInstances(novasim.Batch{Host: host, Count: 2})
	s.must(err)
	login := object{"username": "admin"}
	s.module("nova", object{"drain": host, "login": login}, "")
	s.must(cloud.SetService(host, nova.ServiceChange{Status: new("enabled")}))
	s.must(cloud.Pause(ids[0], ""))
	back := object{"move_back": host, "login": login}
	cloud.SetArrivalFault(host, novasim.ArrivalFails)
	s.module("nova", back, "has not got its instances back")
	cloud.SetArrivalFault(host, "")
	s.module("nova", back, "")
	if paused, active := cloud.Instance(ids[0]).Host, cloud.Instance(ids[1]).Host; paused == host || active != host {
		t.Errorf("the paused instance is on %s, and the active one on %s", paused, active)
	}
}

func TestPatchMovesBackOnlyAfterTheChecks(t *testing.T) {
	skipUnlessSlow(t)
	for name, c := range map[string]struct{ checks, summary string }{
		"they pass": {"- ansible.builtin.debug: {}", "compute-2 is rebooted. Instances moved away: 2, and back: 1."},
		"they fail": {"- {ansible.builtin.fail: {msg: sick}, when: nova_evac_moved_away is defined}", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s, roles := newSite(t), collection+"roles/"
			s.fakeProgram("plugins/modules/nova.py", `echo "$*" >>`+s.path("calls")+`
				echo '{"notes": [], "failing_hosts": [], "instances": [{"state": "moved"}]}'`)
			for _, file := range []string{"survey", "controllers", "reboot"} {
				s.write(roles+"patch/tasks/"+file+".yml", "[]")
			}
			s.write(roles+"site/tasks/protected.yml", "[]")
			s.write(roles+"patch/tasks/maintenance.yml", "- ansible.builtin.set_fact: {nova_evac_moved_away: {moved: 2}}")
			s.write("checks.yml", c.checks)
			out, err := s.patch(object{"keystone": "", "ports": object{"first": 1, "second": 2, "operator": 3, "redfish": 4},
				"nova_evac_patch_migrate": true, "nova_evac_patch_move_back": true, "nova_evac_patch_controllers": false,
				"nova_evac_patch_host_checks": s.path("checks.yml")})
			calls, _ := os.ReadFile(s.path("calls")) // there is no file without a call
			_, summary, _ := strings.Cut(out, "PLAY [Report]")
			passes := c.summary != ""
			if (err == nil) != passes || (len(calls) > 0) != passes || strings.Contains(out, "sick") == passes {
				t.Errorf("got %v and the calls %q, want a success: %v\n%s", err, calls, passes, out)
			}
			if !strings.Contains(summary, c.summary) {
				t.Errorf("got the summary %q, want %q", summary, c.summary)
			}
		})
	}
}

// fakeProgram has one of the collection's files run a script in place of nova-evac.
func (s *site) fakeProgram(file, script string) {
	s.write("fake", "#!/bin/sh\n"+script+"\n")
	s.must(os.Chmod(s.path("fake"), 0o700))
	s.edit(file, "/usr/sbin/nova-evac", s.path("fake"))
}

// touched is what patch prints in place of its work on a host.
const touched = "a host is touched"

// defusePatch leaves only the playbook's survey, which looks for OSDs in the site's directories proc and ceph, and
// finds the hosts of status in status.json.
func (s *site) defusePatch() {
	s.fakeProgram("roles/patch/tasks/survey.yml", "cat "+s.path("status.json"))
	s.write(collection+"roles/patch/tasks/main.yml", "- ansible.builtin.debug: {msg: "+touched+"}")
	s.edit("roles/patch/vars/main.yml", "/proc/[0-9]", s.path("proc")+"/[0-9]")
	s.edit("roles/patch/vars/main.yml", "/var/lib/ceph", s.path("ceph"))
}

// patch runs that playbook on ctl1, compute-1 and compute-2. Their inventory has checks for the controller, but none
// for every host, and does not choose whether to migrate.
func (s *site) patch(variables object) (string, error) {
	return s.play("patch", "0.8.0", variables,
		"compute-3", "compute-4", "nova_evac_patch_host_checks", "nova_evac_patch_migrate")
}

// survey runs the defused playbook without a cloud. Without -slow, it has one host: the others only repeat its tasks.
func (s *site) survey(variables object) (string, error) {
	if !*slow {
		s.limit = "ctl1"
	}
	s.defusePatch()
	s.write(collection+"roles/patch/tasks/own_machine.yml", "[]")
	all := object{"keystone": "", "ports": object{"first": 1, "second": 2, "operator": 3, "redfish": 4}}
	maps.Copy(all, variables)
	return s.patch(all)
}

func TestPatchRefusesBeforeItTouchesAHost(t *testing.T) {
	const choose, addChecks = "Set nova_evac_patch_migrate", "Set nova_evac_patch_host_checks"
	inPlace := object{"nova_evac_patch_migrate": "no"}
	for name, c := range map[string]struct {
		variables     object
		file, content string
		refusal       string
	}{
		"no choice":          {object{}, "proc/7/comm", "sh", choose},
		"a misspelt choice":  {object{"nova_evac_patch_migrate": "ture"}, "proc/7/comm", "sh", choose},
		"an OSD runs":        {inPlace, "proc/7/comm", "ceph-osd", addChecks},
		"an OSD is down":     {inPlace, "ceph/osd/ceph-0/whoami", "0", addChecks},
		"only Ceph's client": {inPlace, "proc/7/comm", "ceph-crash", ""},
		"checks for an OSD": {object{"nova_evac_patch_migrate": false, "nova_evac_patch_host_checks": "ceph.yml"},
			"proc/7/comm", "ceph-osd", ""},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "no choice" && name != "an OSD runs" {
				skipUnlessSlow(t)
			}
			s := newSite(t)
			s.write(c.file, c.content+"\n")
			out, err := s.survey(c.variables)
			if isRefused := c.refusal != ""; (err != nil) != isRefused || strings.Contains(out, touched) == isRefused {
				t.Errorf("want a refusal: %v, got %v\n%s", isRefused, err, out)
			}
			if !strings.Contains(out, c.refusal) {
				t.Errorf("it does not say %q:\n%s", c.refusal, out)
			}
		})
	}
}

func TestPatchPrintsTheCauseThatItIgnores(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	s.write("status.json", `[{"host": "compute-1", "cause": "local_disks_not_chosen"}, {"host": "compute-2"}]`)
	out, err := s.survey(object{"nova_evac_patch_migrate": false})
	if _, summary, _ := strings.Cut(out, "PLAY [Report]"); err != nil || !strings.Contains(summary, "WARNING: compute-1: not") {
		t.Errorf("%v\n%s", err, out)
	}
}

// Before ansible-core 2.19, a variable that holds hostvars evaluates all of them.
func TestPlaybookEvaluatesNoVariableOfTheSite(t *testing.T) {
	s := newSite(t)
	s.write("status.json", "[]")
	s.write("group_vars/all.yml", `backup_key: "{{ lookup('file', 'missing.pub') }}"`)
	if out, err := s.survey(object{"nova_evac_patch_migrate": false}); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// The paused instance is on the host that comes last.
func TestPatchLooksAtAllHostsFirst(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	s.storePassword()
	s.defusePatch()
	_, keystone := s.startCloud(novasim.Batch{Host: "compute-2", Name: "frozen", VMState: "paused"},
		novasim.Batch{Host: "compute-1", Name: "gpu", ExtraSpecs: map[string]string{"pci_passthrough:alias": "a100:1"}})
	s.installProgram(keystone)
	variables := object{"keystone": keystone, "ports": s.startBMCs(), "nova_evac_patch_migrate": true}

	out, err := s.patch(variables)
	if err == nil || !strings.Contains(out, "Ansible runs on compute-1") || strings.Contains(out, touched) {
		t.Errorf("it would reboot its own machine: %v\n%s", err, out)
	}

	s.write(collection+"roles/patch/tasks/own_machine.yml", "[]")
	out, err = s.patch(variables)
	if err == nil || !strings.Contains(out, "frozen-1") || !strings.Contains(out, "gpu-2") || strings.Contains(out, touched) {
		t.Errorf("it has not stopped for the paused instance: %v\n%s", err, out)
	}
	if !strings.Contains(out, "none of your checks will run for compute-1, compute-2.") {
		t.Errorf("it does not name the hosts without checks:\n%s", out)
	}

	variables["nova_evac_patch_allow_down"], variables["nova_evac_patch_host_checks"] = "name:frozen-*", "ceph.yml"
	out, err = s.patch(variables)
	if err != nil || strings.Contains(out, "WARNING:") || strings.Count(out, touched) != 3 {
		t.Errorf("%v\n%s", err, out)
	}
}
