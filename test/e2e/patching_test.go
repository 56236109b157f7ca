package e2e

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// patchingSteps returns the commands of each step of the manual's procedure.
func patchingSteps(t *testing.T) []string {
	t.Helper()
	page, err := os.ReadFile("../../docs/patching.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := regexp.MustCompile(`(?m)(^ {7}\S.*\n)+`).FindAllString(string(page), -1)
	if len(steps) != 3 {
		t.Fatalf("the procedure does not have three steps: %q", steps)
	}
	return steps
}

// withoutSystemd stands in for the two programs that a node of the lab lacks.
const withoutSystemd = `apt() { :; }
systemctl() { [ "$*" = "restart pacemaker_remote" ] && node-svc stop && node-svc start; }
`

// TestPatching runs the commands of docs/patching.md, and then restarts pacemaker_remote without them.
func TestPatching(t *testing.T) {
	steps := patchingSteps(t)
	c := startLab(t, lab.Novasim, 3)
	c.reset(map[string]int{"compute-1": 2})
	run := func(node, script string) string {
		t.Helper()
		out, err := c.Exec(t.Context(), node, "bash", "-ec", withoutSystemd+script)
		c.must(err)
		return out
	}
	awaitPowerCut := func(host string) {
		t.Helper()
		c.must(lab.Wait(t.Context(), 2*time.Minute, host+" to be powered off", func(context.Context) error {
			cuts, err := c.PowerCuts(host)
			if err == nil && cuts == 0 {
				err = errors.New("it has not been fenced")
			}
			return err
		}))
	}

	run("ctl1", steps[0])
	run("compute-1", steps[1])
	// The restart returns before the daemon listens, and step 3 does not wait for one that refuses connections.
	c.must(lab.Wait(t.Context(), time.Minute, "pacemaker_remote to listen", func(ctx context.Context) error {
		_, err := c.Exec(ctx, "compute-1", "sh", "-c", "ss --no-header --listening --tcp sport = :3121 | grep .")
		return err
	}))
	if out := run("ctl1", steps[2]); !strings.Contains(out, "compute-1: the maintenance is over\n") {
		t.Errorf("the cluster is not connected to the host: %s", out)
	}
	if cuts, err := c.PowerCuts("compute-1"); err != nil || cuts > 0 {
		t.Fatalf("the procedure has cut the power %d times: %v", cuts, err)
	}
	c.requireNoViolations(2)

	// The host is monitored and armed again.
	c.must(c.Kill(t.Context(), "compute-1", "power"))
	if h := c.awaitEvacuated("compute-1"); h.Done != 2 {
		t.Errorf("%+v", h)
	}

	affected := strings.HasPrefix(run("compute-2", "pacemaker-remoted --version"), "Pacemaker 2.1.5\n")
	findings := run("ctl1", "nova-evac check || :") // it has findings about compute-1, too
	if hinted := strings.Contains(findings, "docs/patching.md"); hinted != affected {
		t.Errorf("Pacemaker is 2.1.5: %v, but check prints:\n%s", affected, findings)
	}
	if affected {
		// The power cut may interrupt the command.
		_, _ = c.Exec(t.Context(), "compute-2", "bash", "-ec", withoutSystemd+steps[1])
		awaitPowerCut("compute-2")
	}
}
