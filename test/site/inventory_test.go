package site

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// example returns one of the inventories that the collection ships.
func example(t *testing.T, name string) string {
	return readFile(t, "ansible/inventories/"+name+".yml")
}

var commentLines = regexp.MustCompile(`(?m)^ *(#.*|---)\n`)

func TestTheManualShowsTheExampleInventory(t *testing.T) {
	if got, want := readManual(t).inventory+"\n", commentLines.ReplaceAllString(example(t, "packages"), ""); got != want {
		t.Errorf("the manual has\n%s\nand the collection\n%s", got, want)
	}
}

func installCollectionWithPackages(s *site) {
	s.makePackages(".")
	s.installCollection(example(s.T, "packages"))
}

// makePackages replaces the packages and the collection in /mnt with those of a source tree.
func (s *site) makePackages(source string) {
	s.Helper()
	s.runLocally(`rm -f "$DIST"/*.{deb,rpm,gz}; ln -sfn . "$DIST/dist"; cd "$SOURCE"`+"\n"+s.manual.tutorial.build,
		"DIST="+s.Shared(), "SOURCE="+source)
}

// installCollection installs the archive in /mnt on the deployer, and writes an inventory with its secrets there.
func (s *site) installCollection(inventory string) {
	if !s.hasRealNova {
		s.startBroker()
	}
	s.writeInventory(inventory)
	s.runLocally(`ln -sfn . "$DIR/dist"; mkdir -p "$DIR/group_vars"`, "DIR="+s.Shared())
	s.share("group_vars/all.yml", s.vaultVariables())
	s.run(deployer, configureAnsible+"; rm -rf /root/.ansible/collections\n"+s.manual.installCollection)
}

const configureAnsible = `printf '[defaults]\ninterpreter_python = /usr/bin/python3\nforks = 7\n[connection]\npipelining = true\n' \
	>/root/.ansible.cfg`

// writeInventory gives an example the site's addresses.
func (s *site) writeInventory(example string) {
	inventory := strings.Replace(s.adapt(commentLines.ReplaceAllString(example, "")), "prometheus-1", deployer, 1)
	for _, node := range slices.Concat(controllers, computes) {
		bmc := strings.Replace(forNode(node, "ip=ipmi-compute-1.example.org"), "ip=bmc ipport=", "bmc, nova_evac_bmc_port: ", 1)
		inventory = strings.Replace(inventory, "ipmi-"+node+".example.org", bmc, 1)
	}
	s.share("inventory.yml", inventory)
}

func (s *site) vaultVariables() string {
	return strings.NewReplacer("OPENSTACK-PASSWORD", lab.Password, "TRANSPORT-URL", transportURL(lab.Password)).
		Replace(s.adapt(s.manual.tutorial.secrets))
}

// vaultOption lets Ansible read what encrypt has encrypted.
const vaultOption = " --vault-password-file /root/vault-password"

// encrypt returns a text as a vault's file.
func (s *site) encrypt(text string) string {
	s.Helper()
	s.share("plain", text)
	return s.run(deployer, `echo vault-key >/root/vault-password
		ansible-vault encrypt`+vaultOption+` --output /root/encrypted plain >/dev/null; cat /root/encrypted`)
}

func (s *site) inventory() string {
	s.Helper()
	text, err := os.ReadFile(filepath.Join(s.Shared(), "inventory.yml"))
	s.must(err)
	return string(text)
}

// setVariable sets a variable for all hosts of the inventory.
func (s *site) setVariable(name, value string) {
	s.Helper()
	s.editInventory(func(line string) bool { return strings.HasPrefix(line, "    "+name+":") }, "")
	s.share("inventory.yml", strings.Replace(s.inventory(), "  vars:\n", "  vars:\n    "+name+": "+value+"\n", 1))
}

// editInventory replaces the lines that match.
func (s *site) editInventory(matches func(line string) bool, replacement string) {
	s.Helper()
	lines := strings.Split(s.inventory(), "\n")
	for n, line := range lines {
		if matches(line) {
			lines[n] = replacement
		}
	}
	s.share("inventory.yml", strings.Join(lines, "\n"))
}
