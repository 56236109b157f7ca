package collection

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// reservationSite runs the tasks with which install reserves evacuations, and uninstall releases them. ctl1 and ctl2
// have nova-api, each with a directory of its name for /etc/nova. The simulated Nova has the rule while ctl1 has it.
type reservationSite struct {
	*site
	// refusesGrants and losesGrants are faults of Keystone. With refusesRole, Nova does not see the role in a token.
	refusesGrants, losesGrants, refusesRole *atomic.Bool
}

const (
	dropIn = "/policy.d/50_nova-evac.yaml"
	force  = " -e nova_evac_reserve_evacuations=true"
	later  = " -e is_installed=true"
	// beforeReserving stands for the installation up to its check.
	beforeReserving = `
- ansible.builtin.set_fact:
    nova_evac_site: {is_installed: "{{ is_installed | default(false) | bool }}"}
    nova_evac_cluster: {nodes: "{{ groups.all }}", is_in_trial: false}
    nova_evac_warnings: []
- {ansible.builtin.command: nova-evac check --output json, register: nova_evac_check, failed_when: false,
   changed_when: false, check_mode: false, run_once: true}
`
)

func newReservationSite(t *testing.T, program string, hosts ...string) reservationSite {
	s := reservationSite{newSite(t), new(atomic.Bool), new(atomic.Bool), new(atomic.Bool)}
	s.require("/usr/lib/python3/dist-packages/oslo_config")
	server := httptest.NewServer(s.cloudWithRoles(append(hosts, "compute-1")))
	s.Cleanup(server.Close)

	inventory := "[hacluster-remote]\ncompute-1\n[hacluster]\n"
	for _, host := range []string{"ctl1", "ctl2"} {
		inventory += fmt.Sprintf("%s ansible_python_interpreter='/usr/bin/env MACHINE=%s %s'\n", host, s.path(host), python)
		s.write(host+"/nova.conf", "[DEFAULT]\nhost = controller\n")
	}
	s.write("inventory", inventory+"[all:vars]\nansible_connection=local\nansible_become=false\nnova_evac_password=secret\n"+
		"nova_evac_username=admin\nnova_evac_project_name=admin\nnova_evac_auth_url="+server.URL+
		"\nansible_python_interpreter="+python+"\nnova_evac_kolla_config="+s.path("kolla"))
	s.write("password", "secret\n")
	s.env = append(s.env, "PATH="+s.path("bin")+":/usr/sbin:/usr/bin")
	for name, script := range map[string]string{
		"dpkg-query": `test -e "$MACHINE/nova.conf" && echo installed`,
		"nova-evac": "OS_AUTH_URL=" + server.URL + "/v3 OS_USERNAME=admin OS_PASSWORD=secret OS_PROJECT_NAME=admin " +
			"exec " + program + ` "$@" --records ` + s.path("records"),
	} {
		s.write("bin/"+name, "#!/bin/sh\n"+script)
		s.must(os.Chmod(s.path("bin/"+name), 0o700))
	}
	s.edit("plugins/modules/policy.py", `"/etc/nova/nova.conf"`, `__import__("os").environ.get("MACHINE", ""), "nova.conf"`)
	s.edit("plugins/modules/nova.py", "/etc/nova-evac/password", s.path("password"))
	s.edit("plugins/modules/nova.py", "/usr/sbin/nova-evac", program)
	s.edit("roles/site/vars/main.yml", "/etc/nova-evac/first-install", s.path("first-install"))
	s.edit("roles/install/tasks/reserve.yml", "/usr/sbin/nova-evac", "nova-evac")
	s.edit("roles/install/tasks/read_policy.yml", "/etc/kolla/nova-api", s.path("deployed"))
	const lastTasks = "- name: Reserve evacuations"
	_, rest, _ := strings.Cut(s.read(s.path(collection+"roles/install/tasks/main.yml")), lastTasks)
	s.write(collection+"roles/install/tasks/main.yml", beforeReserving+lastTasks+rest)
	s.write(collection+"roles/uninstall/tasks/main.yml",
		"- {ansible.builtin.include_tasks: policy.yml, when: inventory_hostname == nova_evac_leader}")
	s.write(collection+"roles/uninstall/tasks/ask.yml", "[]") // there is no cluster
	s.write(collection+"roles/monitoring/tasks/remove.yml", "[]")
	return s
}

// cloudWithRoles adds Keystone's requests for roles to the simulated cloud.
func (s reservationSite) cloudWithRoles(hosts []string) http.Handler {
	cloud := api.New(novasim.New(novasim.Config{Hosts: hosts, Instances: []novasim.Batch{{Host: "compute-1", Count: 1}}}),
		api.Config{})
	var isGranted atomic.Bool
	answer := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }
	}
	mux := http.NewServeMux()
	mux.Handle("GET /v3/roles", answer(`{"roles": []}`))
	mux.Handle("POST /v3/roles", answer(`{"role": {"id": "r-evacuator"}}`))
	mux.HandleFunc("PUT /v3/projects/{project}/users/u-admin/roles/r-evacuator", func(w http.ResponseWriter, _ *http.Request) {
		if s.refusesGrants.Load() {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"error": {"code": 403, "message": "Not authorized: identity:create_grant.", "title": "Forbidden"}}`)
			return
		}
		isGranted.Store(!s.losesGrants.Load())
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		_, err := os.Stat(s.path("ctl1" + dropIn))
		hasRule := err == nil
		cloud.SetPolicy(api.Policy{Reserved: hasRule, Granted: isGranted.Load() && !(hasRule && s.refusesRole.Load())})
		cloud.ServeHTTP(w, r)
	})
	return mux
}

// expect runs a playbook, which has to succeed. Its summary must have a text, and so many files the rule.
func (s reservationSite) expect(playbook, text string, files int) (out string) {
	s.Helper()
	said, err := s.command("/usr/bin/ansible-playbook", strings.Fields("-i inventory nova_evac.ha."+playbook)...).CombinedOutput()
	_, summary, _ := strings.Cut(string(said), "Show the summary")
	found, _ := s.command("/usr/bin/grep", "-rls", "^[^#]*"+nova.EvacuationPolicy, "ctl1", "ctl2", "kolla").Output()
	if err != nil || !strings.Contains(summary, text) || len(strings.Fields(string(found))) != files {
		s.Fatalf("%s: got %v and the rule in %q, want %q and %d files\n%s", playbook, err, found, text, files, said)
	}
	return summary
}

func TestInstallReservesEvacuations(t *testing.T) {
	skipUnlessSlow(t)
	builder := &site{T: t, dir: t.TempDir()}
	builder.buildProgram()
	const isReserved, isSkipped = "Evacuations are now reserved", "skipping"
	for name, c := range map[string]struct {
		outside []string
		run     func(s reservationSite)
	}{
		"until uninstall": {run: func(s reservationSite) {
			s.expect("install --check", "changed=2", 0)
			s.expect("install", isReserved, 2)
			if out := s.expect("install"+later+force, isSkipped, 2); strings.Contains(out, "changed=1") {
				s.Errorf("a second run has changed something: %s", out)
			}
			s.expect("uninstall", isSkipped, 0)
		}},
		"after an interrupted first run": {run: func(s reservationSite) {
			s.expect("install"+later, "only a first installation", 0)
			s.write("first-install", "")
			s.expect("install"+later, isReserved, 2)
		}},
		"in the directory that nova.conf names": {run: func(s reservationSite) {
			s.write("ctl2/nova.conf.d/policy.conf", "[oslo_policy]\npolicy_dirs = "+s.path("ctl2/own"))
			s.expect("install", isReserved, 2)
			s.read(s.path("ctl2/own/" + filepath.Base(dropIn)))
		}},
		"not beside a rule of the site": {run: func(s reservationSite) {
			s.write("ctl2/nova.conf", "[oslo_policy]\npolicy_file = own.json")
			s.write("ctl2/own.json", `{"`+nova.EvacuationPolicy+`": "role:ops"}`)
			s.expect("install"+force, "own.json has a rule of yours", 1)
			s.expect("uninstall", "own.json has a rule of yours", 1)
		}},
		"beside a host outside the cluster only on request": {[]string{"stranger"}, func(s reservationSite) {
			s.expect("install", "the cluster lacks stranger", 0)
			s.expect("install"+force, isReserved, 2)
		}},
		"not if a nova-api is unreachable": {run: func(s reservationSite) {
			closed := httptest.NewServer(nil)
			closed.Close()
			s.write("inventory", s.read(s.path("inventory"))+"\n[nova-api]\nctl1\napi-9 ansible_connection=ssh "+
				strings.Replace(closed.URL, "http://127.0.0.1:", "ansible_host=127.0.0.1 ansible_port=", 1))
			s.expect("install", "such as on api-9", 0)
		}},
		"not without the role": {run: func(s reservationSite) {
			s.refusesGrants.Store(true)
			s.expect("install", "403: Not authorized: identity:create_grant. Correct", 0)
			s.refusesGrants.Store(false)
			s.losesGrants.Store(true)
			s.expect("install", "a fresh token of admin lacks evacuator", 0)
		}},
		"not if Nova then refuses nova-evac": {run: func(s reservationSite) {
			s.refusesRole.Store(true)
			s.expect("install", "the rule is taken out again", 0)
		}},
		"in Kolla's file": {run: func(s reservationSite) {
			const command = "kolla-ansible reconfigure --tags nova"
			s.expect("install"+underKolla, command, 1)
			s.write("deployed/policy.yaml", s.read(s.path("kolla/config/nova/policy.yaml")))
			s.expect("install"+underKolla+later, isSkipped, 1)
			s.expect("uninstall"+underKolla, command, 0)
		}},
	} {
		t.Run(name, func(t *testing.T) { c.run(newReservationSite(t, builder.path("nova-evac"), c.outside...)) })
	}
}
