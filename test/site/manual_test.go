package site

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const repository = "../.."

// manual holds the commands that the documentation prints. Each field is one code block.
type manual struct {
	// The installation page: a new cluster
	installCluster, configureCluster, startCluster, showCluster string
	addFenceDevice, confine, installRemote, addRemoteNode       string
	// Its other sections
	build, install, writePassword, propose, installGate       string
	exposeMetrics, verify, drill, report                      string
	copyKey, installOnHost, addHost, protectHost, takeHostOut string
	installController, joinController                         string
	uninstall, purgeController, purgeCompute                  string
	// The procedure for patching a host
	beforePatching, patch, afterPatching string
	// The planned shutdown of a site
	stopSite, startSite string
	// The README
	quickStart, installCollection, runPlaybook string
	// The collection's page
	inventory, redfish, outlets, proveBMC, prometheus string
	// These are a playbook's name with its options.
	removeHost, installWithout, removeController string

	tutorial struct{ build, copyExample, createVault, secrets, preflight, install, plan, drill, report, csv string }
}

// cleanCheck runs nova-evac check, and fails if that does. It tolerates only the warning that nobody would be alerted,
// because most of these sites have no monitoring.
const cleanCheck = `awk '{print} $1 == "broken" || $1 == "warning" && $2 != "alerts" {bad = 1} $1 == "broken:" {ended = 1}
	END {exit bad || !ended}' <<<"$(nova-evac check || :)"`

// readManual fails if a page has a code block that the test does not know, so that no command goes untested.
func readManual(t *testing.T) manual {
	t.Helper()
	var m manual
	assign := func(page string, blocks []string, fields ...*string) {
		if len(blocks) != len(fields) {
			t.Fatalf("%s has %d code blocks, but the test runs %d: %q", page, len(blocks), len(fields), blocks)
		}
		for n, block := range blocks {
			*fields[n] = block
		}
	}
	assign("docs/installing.md", codeBlocks(readPage(t, "docs/installing.md")), &m.installCluster, &m.configureCluster,
		&m.startCluster, &m.showCluster, &m.addFenceDevice, &m.proveBMC, &m.installRemote, &m.addRemoteNode, &m.confine, &m.build,
		&m.install, &m.writePassword, &m.propose, &m.installGate, &m.exposeMetrics, &m.verify, &m.drill,
		&m.report, &m.copyKey, &m.installOnHost, &m.addHost, &m.protectHost, &m.takeHostOut, &m.installController,
		&m.joinController, &m.uninstall, &m.purgeController, &m.purgeCompute)
	assign("docs/patching.md", codeBlocks(readPage(t, "docs/patching.md")), &m.beforePatching, &m.patch, &m.afterPatching)
	_, section, _ := strings.Cut(readPage(t, "docs/outages.md"), "\n## A planned shutdown of the whole site\n")
	assign("A planned shutdown", codeBlocks(section), &m.stopSite, &m.startSite)

	assign("docs/ansible.md", codeBlocks(readPage(t, "docs/ansible.md")), &m.inventory, &m.redfish, &m.outlets,
		&m.removeHost, &m.installWithout, &m.removeController, &m.prometheus)
	for _, command := range []*string{&m.removeHost, &m.installWithout, &m.removeController} {
		*command = strings.TrimPrefix(*command, "ansible-playbook -i inventory.yml nova_evac.ha.")
	}

	tut := &m.tutorial
	assign("docs/tutorial.md", codeBlocks(readPage(t, "docs/tutorial.md")), &tut.build, &tut.copyExample, &tut.createVault,
		&tut.secrets, &tut.preflight, &tut.install, &tut.plan, &tut.drill, &tut.report, &tut.csv)

	var setups []string
	for _, block := range codeBlocks(readPage(t, "README.md")) {
		if strings.Contains(block, "nova-evac setup") {
			setups = append(setups, block)
		} else if strings.Contains(block, "ansible-playbook") {
			m.installCollection, m.runPlaybook, _ = strings.Cut(block, "\n")
		}
	}
	assign("the README's setup", setups, &m.quickStart)
	for _, commands := range []*string{&m.quickStart, &m.verify} {
		*commands = strings.Replace(*commands, "nova-evac check", cleanCheck, 1)
	}
	return m
}

var (
	sampleOutput = regexp.MustCompile("(?s)<!-- status:.*?<!-- end of status -->|```text.*?```")
	indented     = regexp.MustCompile(`\n\n( {4,})(\S.*(?:\n {4,}\S.*)*)`)
)

// readPage returns a page without its samples of output.
func readPage(t *testing.T, path string) string {
	t.Helper()
	return sampleOutput.ReplaceAllString(readFile(t, path), "")
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// codeBlocks returns the indented blocks of a Markdown text, without their indentation.
func codeBlocks(text string) []string {
	var blocks []string
	for _, match := range indented.FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, strings.ReplaceAll(match[2], "\n"+match[1], "\n"))
	}
	return blocks
}
