package e2e

import (
	"context"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// exampleWithoutNovaEvac writes the example's cluster without nova-evac into a file, as a lab can load it. It has a
// power device and a level for each machine, and remote nodes as in Pacemaker's own documentation.
func exampleWithoutNovaEvac(t *testing.T, remotes int) string {
	t.Helper()
	text, err := os.ReadFile(exampleForLab(t, lab.Novasim, remotes))
	if err != nil {
		t.Fatal(err)
	}
	config := string(text)
	for _, r := range [][2]string{
		{`(?m)^primitive fence-nova (.*\\\n)+.*\n`, ``},
		{`,fence-nova`, ``},
		{`(?m)^primitive fence-patience (.*\\\n)+.*\n`, ``},
		{`: fence-patience `, `: `},
		{`(?m)^primitive nova-evacuate (.*\\\n)+.*\n`, ``},
		{`(?m)^clone nova-evacuate-clone .*\n.*\n`, ``},
		{`(?m)^location nova-evacuate-.*\n.*\n`, ``},
		{`(?m)^order .*nova-evacuate.*\n`, ``},
		{` \\\n    stonith-action=off \\\n    stonith-timeout=60s \\\n    concurrent-fencing=true \\\n    load-threshold=0%`, ``},
		{` pcmk_off_action=reboot`, ``},
		{`op start .* on-fail=ignore \\\n    (op monitor .*) on-fail=ignore \\\n    meta resource-stickiness=1`, `$1`},
		{`timeout=20s \\\n    op monitor interval=3s timeout=10s \\\n    meta failure-timeout=120s resource-stickiness=1`,
			`timeout=60s op monitor interval=20s`},
		{`(params server=\S+)`, `$1 reconnect_interval=60`},
	} {
		pattern := regexp.MustCompile(r[0])
		if !pattern.MatchString(config) {
			t.Fatalf("the example has no %s any more", r[0])
		}
		config = pattern.ReplaceAllString(config, r[1])
	}
	path := filepath.Join(t.TempDir(), "without.crm")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// setup runs nova-evac setup on a controller, as an operator does after sourcing an openrc.
// It returns the output and the exit code.
func (c *cluster) setup(cib string, args ...string) (said string, code int) {
	c.Helper()
	env := []string{"env", "OS_AUTH_URL=" + c.CloudURL() + "/v3", "OS_USERNAME=" + lab.User, "OS_PASSWORD=" + lab.Password,
		"OS_PROJECT_NAME=" + lab.Project}
	if cib != "" {
		env = append(env, "CIB_file="+cib)
	}
	out, err := c.Exec(c.Context(), "ctl1", slices.Concat(env, []string{"nova-evac", "setup", "--password-file", passwordFile}, args)...)
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		c.Logf("setup %v: %v", args, err)
		if strings.Contains(err.Error(), "could not simulate") {
			c.Error("setup has skipped its simulation")
		}
		return out, exit.ExitCode()
	case err != nil:
		c.Fatal(err)
	}
	return out, 0
}

// writeFile writes a file in a node.
func (c *cluster) writeFile(node, path, text string) {
	c.Helper()
	_, err := c.Exec(c.Context(), node, "sh", "-c",
		fmt.Sprintf("umask 077; echo %s | base64 -d >%s", base64.StdEncoding.EncodeToString([]byte(text)), path))
	c.must(err)
}

func (c *cluster) cib() string {
	c.Helper()
	out, err := c.Exec(c.Context(), "ctl1", "cibadmin", "--query")
	c.must(err)
	return out
}

// verifyErrors are what crm_verify finds wrong with the cluster's configuration.
func (c *cluster) verifyErrors() []string {
	c.Helper()
	out, err := c.Exec(c.Context(), "ctl1", "sh", "-c", "crm_verify -VV --live-check >/root/said 2>&1 || cat /root/said")
	c.must(err)
	return strings.Split(out, "\n")
}

// sortedStatements returns what a CIB's configuration says, sorted.
func sortedStatements(t *testing.T, cib string) []string {
	t.Helper()
	said, err := statements(cib)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, s := range slices.Sorted(maps.Keys(said)) {
		// Pacemaker notes in the configuration when it has cleaned something up.
		if !strings.HasPrefix(s, "cib status ") && !strings.Contains(s, " last-lrm-refresh=") {
			all = append(all, s)
		}
	}
	return all
}

// compareRenderings loads what setup prints for each tool into CIBs in files. All three CIBs have to say the same
// things.
func compareRenderings(c *cluster) {
	for _, recorded := range []struct {
		name, cib string
		args      []string
		code      int
	}{
		{"the lab's own", c.cib(), nil, 0},
		{"made by crmsh", readFile(c, "crmsh.xml"), nil, 0},
		{"with a controller that computes", readFile(c, "crmsh.xml"), []string{"--host-map", "ctl1=compute-3", "--host-map", "compute-3="}, 0},
		{"with a resource that keeps hosts from being spared", strings.Replace(readFile(c, "crmsh.xml"), "</resources>",
			`<primitive id="once" class="ocf" provider="pacemaker" type="Dummy"/></resources>`, 1), nil, 0},
		{"made by pcs", readFile(c, "pcs.xml"), nil, 0},
		{"without levels", readFile(c, "nolevels.xml"), nil, 1},
		{"of the field", readFile(c, "field.xml"), nil, 1},
		// An opt-in cluster that lets none of its own resources run.
		{"with levels of all kinds", readFile(c, "levels.xml"),
			[]string{"--host-map", "compute-1=compute-1", "--host-map", "compute-2=compute-2", "--host-map", "rack-1=compute-4", "--host-map", "rack-2="}, 1},
	} {
		c.Run(recorded.name, func(t *testing.T) {
			c := &cluster{T: t, Lab: c.Lab, sim: c.sim}
			c.writeFile("ctl1", "/root/before.xml", recorded.cib)
			made := map[string][]string{}
			for _, tool := range []string{"patch", "crmsh", "pcs"} {
				text, code := c.setup("/root/before.xml", append(recorded.args, "--for", tool)...)
				if code != recorded.code {
					t.Fatalf("for %s: exit code %d", tool, code)
				}
				command := "cibadmin --patch --xml-file /root/rendering"
				if tool != "patch" {
					command = "sh /root/rendering"
				}
				c.writeFile("ctl1", "/root/rendering", text)
				out, err := c.Exec(c.Context(), "ctl1", "sh", "-c",
					"cp /root/before.xml /root/made.xml && CIB_file=/root/made.xml "+command+" >/root/said 2>&1 && cat /root/made.xml || { cat /root/said >&2; false; }")
				if err != nil {
					t.Fatalf("for %s: %v", tool, err)
				}
				if warnings, err := deprecations(c); err != nil || warnings != "" {
					t.Errorf("for %s: %s %v", tool, warnings, err)
				}
				if more, code := c.setup("/root/made.xml", append(recorded.args, "--diff", "--for", "patch")...); code != recorded.code {
					t.Errorf("for %s: there is more to do: %s", tool, more)
				}
				made[tool] = sortedStatements(t, out)
			}
			for _, tool := range []string{"crmsh", "pcs"} {
				// pcs writes every operation that an agent's metadata advises.
				made[tool] = slices.DeleteFunc(made[tool], func(s string) bool {
					return tool == "pcs" && strings.Contains(s, " op ") && !slices.Contains(made["patch"], s)
				})
				if diff := cmp.Diff(made["patch"], made[tool]); diff != "" {
					t.Errorf("-patch +%s:\n%s", tool, diff)
				}
			}
		})
	}
}

func readFile(c *cluster, file string) string {
	c.Helper()
	text, err := os.ReadFile("../../pkg/command/setup/testdata/" + file)
	c.must(err)
	// pcs needs the metadata of each agent, and on Debian 13 the lab does not install fence_apc.
	return strings.ReplaceAll(string(text), `"fence_apc"`, `"fence_lab"`)
}

// TestSetup configures a real cluster that has never heard of nova-evac, in batches, and takes it all back. The
// site's test evacuates hosts with such a configuration.
func TestSetup(t *testing.T) {
	c := startLabWith(t, lab.Options{Cloud: lab.Novasim, Config: exampleWithoutNovaEvac(t, 3)})
	for _, node := range lab.Controllers {
		c.writeFile(node, passwordFile, lab.Password+"\n")
	}
	before, found := sortedStatements(t, c.cib()), c.verifyErrors()
	c.Run("what is printed for the tools is the same", func(t *testing.T) { compareRenderings(&cluster{T: t, Lab: c.Lab, sim: c.sim}) })

	// A patch fits only the configuration that it was made for, and any status.
	text, code := c.setup("", "--for", "patch")
	if code != 0 {
		t.Fatalf("exit code %d", code)
	}
	c.writeFile("ctl1", "/root/stale.xml", text)
	_, err := c.Exec(t.Context(), "ctl1", "crm_attribute", "--name", "somebody", "--update", "was-here")
	c.must(err)
	var exit *exec.ExitError
	if _, err := c.Exec(t.Context(), "ctl1", "cibadmin", "--patch", "--xml-file", "/root/stale.xml"); !errors.As(err,
		&exit) || exit.ExitCode() != tools.ExitOld {
		t.Fatalf("a patch was taken that is older than the configuration: %v", err)
	}
	_, err = c.Exec(t.Context(), "ctl1", "crm_attribute", "--name", "somebody", "--delete")
	c.must(err)

	applied, code := c.setup("", "--apply", "--yes", "--batch-size", "5", "--save", "/root/undo.xml")
	if code != 0 || !strings.Contains(applied, "\ndone; ") { // not "done, but untested"
		t.Fatalf("exit code %d: %s", code, applied)
	}
	if said, code := c.setup("", "--diff"); code != 0 || said != "nothing to do\n" {
		t.Errorf("exit code %d: %s", code, said)
	}
	for _, fault := range c.verifyErrors() {
		if !slices.Contains(found, fault) {
			t.Errorf("Pacemaker finds fault: %s", fault)
		}
	}
	after := sortedStatements(t, c.cib())
	for n := 1; n <= 3; n++ {
		level := fmt.Sprintf("cib configuration fencing-topology fencing-level compute-%d devices=ipmi-compute-%[1]d,fence-nova", n)
		if !slices.Contains(after, level) {
			t.Errorf("there is no %s", level)
		}
	}
	if mode, err := c.Exec(t.Context(), "ctl1", "stat", "--format=%a", "/root/undo.xml"); err != nil || mode != "600\n" {
		t.Errorf("%s, %v", mode, err)
	}

	said, code := c.setup("", "--undo", "/root/undo.xml", "--yes", "--batch-size", "5")
	if code != 0 || !strings.Contains(said, "batch 1 of ") || !strings.HasSuffix(said, "\nundone\n") {
		t.Fatalf("exit code %d: %s", code, said)
	}
	c.must(lab.Wait(t.Context(), time.Minute, "the supervisors to be gone", func(ctx context.Context) error {
		for _, node := range lab.Controllers {
			if pid, err := c.Supervisor(ctx, node); err == nil {
				return fmt.Errorf("%s runs one as process %s", node, pid)
			}
		}
		return nil
	}))
	if diff := cmp.Diff(before, sortedStatements(t, c.cib())); diff != "" {
		t.Errorf("-before +undone:\n%s", diff)
	}
}

var setupHosts = flag.Int("setup-hosts", 20, "the number of compute hosts in TestSetupOfALargeCluster")

// TestSetupOfALargeCluster changes more resources than fit into one batch. The cluster must lose no node meanwhile.
func TestSetupOfALargeCluster(t *testing.T) {
	c := startLabWith(t, lab.Options{Cloud: lab.Novasim, Remotes: *setupHosts, Config: exampleWithoutNovaEvac(t, *setupHosts)})
	for _, node := range lab.Controllers {
		c.writeFile(node, passwordFile, lab.Password+"\n")
	}
	began := time.Now()
	said, code := c.setup("", "--apply", "--yes", "--save", "/root/undo.xml")
	if code != 0 || !strings.Contains(said, "batch 1 of ") || !strings.Contains(said, "\ndone; ") {
		t.Fatalf("exit code %d: %s", code, said)
	}
	t.Logf("%d hosts: applied in %d batches, %v", *setupHosts, strings.Count(said, "\nbatch ")+1, time.Since(began).Round(time.Second))
	if said, code := c.setup("", "--diff"); code != 0 || said != "nothing to do\n" {
		t.Errorf("exit code %d: %s", code, said)
	}
	history, err := c.Exec(t.Context(), "ctl1", "stonith_admin", "--history", "*", "--output-as=xml")
	if err != nil || strings.Contains(history, "<fence_event") {
		t.Errorf("the fencing history: %s, %v", history, err)
	}
}
