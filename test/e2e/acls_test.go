package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// aclSecret stands wherever a site may keep a credential in its CIB.
const aclSecret = "hunter2"

const siteWithACLs = `
property enable-acl=true
primitive database ocf:pacemaker:Dummy params passwd=` + aclSecret + `
location database-on-controllers database rule -inf: #kind ne cluster
alert mail /bin/true to "smtp://root:` + aclSecret + `@mail"
`

// TestACLs has setup grant the compute hosts their access on a cluster with enable-acl=true. That access must suffice
// for a host's whole life cycle, and must reach no further.
func TestACLs(t *testing.T) {
	c := startLab(t, lab.Novasim, 3)
	c.writeFile("ctl1", passwordFile, lab.Password+"\n")
	load := func(text string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "more.crm")
		c.must(os.WriteFile(file, []byte(text), 0o600))
		c.must(c.LoadConfig(t.Context(), file))
	}
	// on runs a shell command, and returns its output and its exit code.
	on := func(node, command string) string {
		t.Helper()
		out, err := c.Exec(t.Context(), node, "sh", "-c", "{ "+command+"; } 2>&1; echo exit $?")
		c.must(err)
		return out
	}
	expect := func(node, command, pattern string) {
		t.Helper()
		if out := on(node, command); !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("%s on %s: no %q in:\n%s", command, node, pattern, out)
		}
	}
	apply := func(undo string) {
		t.Helper()
		if said, code := c.setup("", "--apply", "--yes", "--save", undo); code != 0 {
			t.Fatalf("exit code %d: %s", code, said)
		}
		if said, code := c.setup("", "--diff"); code != 0 || said != "nothing to do\n" {
			t.Errorf("exit code %d: %s", code, said)
		}
	}
	const check, gate = "nova-evac check | grep acls", "nova-evac gate --host compute-1 --state-dir= --timeout "

	c.reset(map[string]int{"compute-1": 2})
	load(siteWithACLs)
	expect("compute-1", gate+"3s", `(?s)ACLs.*exit 5`)
	expect("ctl1", check, `^warning +acls .*keep compute-1, compute-2, compute-3 from reading`)
	apply("/root/undo.xml")
	expect("ctl1", check, `^fine +acls .* 3 hosts`)
	expect("ctl1", "crm configure show >/dev/null && pcs acl >/dev/null", `^exit 0`)
	expect("compute-1", gate+"30s", `^exit 0`)

	t.Log("a host sees no credential, and writes only its own constraint")
	visible := on("compute-1", "cibadmin --query")
	for _, hidden := range []string{aclSecret, `name="password"`, `<lrm_resource id="database"`, `<lrm_resource id="ipmi`} {
		if strings.Contains(visible, hidden) || !strings.Contains(c.cib(), hidden) {
			t.Errorf("%s is visible, or is not in the CIB", hidden)
		}
	}
	const create = `cibadmin --create --scope constraints --xml-text '<rsc_location id="%s" rsc="%s" node="ctl1" score="1"/>'`
	for _, command := range []string{
		fmt.Sprintf(create, "nova-evac-parked-compute-2", "compute-2"),
		fmt.Sprintf(create, "nova-evac-parked-compute-3", "database"),
		`cibadmin --modify --allow-create --scope crm_config --xml-text '<crm_config><cluster_property_set id="nova-evac">` +
			`<nvpair id="nova-evac-host-compute-2" name="host-compute-2" value="x"/></cluster_property_set></crm_config>'`,
	} {
		expect("compute-3", command, `Permission denied`)
	}
	expect("compute-3", fmt.Sprintf(create, "nova-evac-parked-compute-3", "compute-3")+
		` && cibadmin --delete --xml-text '<rsc_location id="nova-evac-parked-compute-3"/>'`, `^exit 0`)

	t.Log("the gate as a resource sets its attribute")
	load("primitive nova-evac-gate ocf:openstack:nova-evac-gate op monitor interval=3s\n" +
		"clone gates nova-evac-gate\nlocation gates-on-computes gates resource-discovery=never rule -inf: #kind ne remote\n")
	expect("ctl1", check, `^warning +acls .*lack a write permission`)
	apply("/root/undo-gate.xml")
	c.must(lab.Wait(t.Context(), time.Minute, "three open gates", func(context.Context) error {
		if n := strings.Count(c.cib(), `name="nova-evac-gate" value="open"`); n != 3 {
			return fmt.Errorf("%d are open", n)
		}
		return nil
	}))

	t.Log("check finds ACLs that hide the records")
	const hide = `<acl_role id="hide"><acl_permission id="hide-sets" kind="deny" ` +
		`xpath="//cluster_property_set[@id=&quot;nova-evac&quot;]"/></acl_role>`
	expect("ctl1", `cibadmin --create --scope acls --xml-text '`+hide+`' && cibadmin --create --scope acls --xml-text `+
		`'<acl_target id="compute-3"><role id="hide"/></acl_target>'`, `^exit 0`)
	expect("ctl1", check, `^broken +acls +compute-3 `)
	expect("ctl1", `cibadmin --delete --xpath "//acl_target[@id='compute-3']" && cibadmin --delete --xml-text '<acl_role id="hide"/>'`,
		`^exit 0`)

	t.Log("a host parks itself")
	expect("compute-2", "nova-evac depart && node-svc stop && node-svc start", `(?s)^compute-2: parked.*exit 0`)
	c.must(lab.Wait(t.Context(), 4*time.Minute, "compute-2 to be unparked", func(context.Context) error {
		if strings.Contains(c.cib(), `<rsc_location id="nova-evac-parked-`) {
			return errors.New("it is parked")
		}
		return nil
	}))
	c.must(c.WaitOnline(t.Context(), "compute-2"))

	t.Log("a host that fails returns through its gate")
	c.must(c.Gate(t.Context(), true))
	c.must(c.Kill(t.Context(), "compute-1", "power"))
	c.awaitEvacuated("compute-1")
	expect("compute-2", `cibadmin --query --xpath "//cluster_property_set[@id='nova-evac']"`, `host-compute-1`)
	c.must(lab.Wait(t.Context(), 4*time.Minute, "compute-1 to be in service", func(context.Context) error {
		if !c.inService("compute-1") {
			return fmt.Errorf("%s", on("ctl1", "nova-evac status"))
		}
		return nil
	}))
	c.requireNoViolations(2)

	t.Log("setup can be undone")
	for _, undo := range []string{"/root/undo-gate.xml", "/root/undo.xml"} {
		expect("ctl1", "nova-evac setup --yes --undo "+undo, `exit 0`)
	}
	if strings.Contains(c.cib(), "nova-evac-acl") {
		t.Error("ACLs remain")
	}
}
