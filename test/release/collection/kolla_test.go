package collection

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheBuildRefusesUnverifiedSources(t *testing.T) {
	const list, deb822, repo = "etc/apt/sources.list", "etc/apt/sources.list.d/a.sources", "etc/yum.repos.d/a.repo"
	const trusted, signed = "deb [arch=amd64 trusted=yes] http://mirror stable main", "deb http://mirror stable main"
	for name, c := range map[string]struct {
		files   map[string]string
		refused string
	}{
		"signed":               {map[string]string{list: signed + "\n# " + trusted, deb822: "Trusted: no"}, ""},
		"trusted":              {map[string]string{list: trusted}, list},
		"insecure":             {map[string]string{list: "deb [allow-insecure=true] http://mirror ./"}, list},
		"trusted in deb822":    {map[string]string{deb822: "Types: deb\r\nTrusted:  Yes\r\n"}, deb822},
		"replaced":             {map[string]string{list: trusted, deb822: "Trusted: yes", "site.list": signed}, ""},
		"replaced by the same": {map[string]string{"site.list": trusted}, "sources.list.d/site.list"},
		"unchecked":            {map[string]string{repo: "[a]\nenabled=0\n[b]\ngpgcheck = False"}, repo},
		"unchecked, disabled":  {map[string]string{repo: "[a]\ngpgcheck=0\nenabled=0\n[b]\nrepo_gpgcheck=0"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := &site{T: t, dir: t.TempDir()}
			s.must(os.MkdirAll(s.path(filepath.Dir(deb822)), 0o700))
			s.write("sources.sh", s.read("../../../ansible/roles/install/files/sources.sh"))
			for file, text := range c.files {
				s.write(file, text)
			}
			out, err := s.command("sh", "./sources.sh", "etc").CombinedOutput()
			if (err != nil) != (c.refused != "") || !strings.Contains(string(out), c.refused) {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}

// The stand-in for kolla-ansible is that of test/site. Its settings are encrypted, and it finds them by a relative path.
func TestKollaRunsAsInTheOperatorsShell(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	s.write("kolla-ansible", s.read("../../site/testdata/kolla/kolla-ansible"))
	s.write("key", "vault-key")
	s.write("config/globals.d/README", "One file for each service.")
	s.write("config/globals.d/secret.yml", "wants_ha: false")
	s.must(s.command("/usr/bin/ansible-vault", "encrypt", "--vault-password-file=key", "config/globals.d/secret.yml").Run())
	s.write("play.yml", `- hosts: all
  gather_facts: false
  tasks:
    - nova_evac.ha.kolla: {step: "{{ item }}", config: config, command: [bash, kolla-ansible, reconfigure], switched_on: []}
      loop: [switches, try]
      register: steps
      failed_when: steps.problems | length > 0`)
	for _, c := range []struct{ group, globals, other, want string }{
		{"hacluster", "enable_masakari: '{{ wants_ha }}'", "a: b", ""},
		{"hacluster", "enable_masakari: '{{ not wants_ha }}'", "a: b", "to false in your globals.yml"},
		{"hacluster", "enable_masakari: '{{ missing }}'", "a: b", "cannot be evaluated"},
		{"hacluster", "a: b", "hacluster_pacemaker_tag: 2", "could override nova-evac.yml"},
		{"control", "a: b", "a: b", "kolla-ansible fails before it changes anything"},
	} {
		s.write("hosts", "["+c.group+"]\nctl1 ansible_connection=local ansible_become=false ansible_python_interpreter="+python)
		s.write("config/globals.yml", c.globals)
		s.write("config/globals.d/other.yaml", c.other)
		out, err := s.command("/usr/bin/ansible-playbook", "-i", "hosts", "--vault-password-file=key", "play.yml").CombinedOutput()
		if (err != nil) != (c.want != "") || !strings.Contains(string(out), c.want) {
			t.Errorf("%+v: %v\n%s", c, err, out)
		}
	}
}
