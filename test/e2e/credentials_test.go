package e2e

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// passwordFile is on a disk of each node's own.
const passwordFile = "/root/nova-evac-password"

// rotatesCredentials changes the password in Keystone, for which Pacemaker must restart no supervisor. Then one
// controller loses its password file, for which Pacemaker must stop no supervisor elsewhere.
func rotatesCredentials(c *cluster) {
	put := func(password string, nodes ...string) {
		c.Helper()
		for _, node := range nodes {
			_, err := c.Exec(c.Context(), node, "bash", "-c", fmt.Sprintf("umask 077; echo %s >%s", password, passwordFile))
			c.must(err)
		}
	}
	supervisors := func(nodes ...string) map[string]string {
		c.Helper()
		pids := map[string]string{}
		for _, node := range nodes {
			pid, err := c.Supervisor(c.Context(), node)
			c.must(err)
			pids[node] = pid
		}
		return pids
	}
	same := func(before map[string]string) {
		c.Helper()
		for node, pid := range before {
			if now := supervisors(node)[node]; now != pid {
				c.Errorf("%s: the supervisor was process %s and is %s", node, pid, now)
			}
		}
	}
	well := func(ctx context.Context) {
		c.Helper()
		c.must(lab.Wait(ctx, time.Minute, "all supervisors to be well", func(ctx context.Context) error {
			for _, node := range lab.Controllers {
				if out, err := c.Exec(ctx, node, "nova-evac", "ocf", "monitor"); err != nil {
					return fmt.Errorf("%s: %w: %s", node, err, out)
				}
			}
			return nil
		}))
	}
	// result waits until Pacemaker has this result of an action on a node.
	result := func(node string, code int) {
		c.Helper()
		c.must(lab.Wait(c.Context(), 2*time.Minute, fmt.Sprintf("%s to have the result %d", node, code), func(ctx context.Context) error {
			_, err := c.Exec(ctx, "ctl1", "cibadmin", "--query", "--xpath",
				fmt.Sprintf("//node_state[@uname='%s']//lrm_resource[@id='nova-evacuate']/lrm_rsc_op[@rc-code='%d']", node, code))
			return err
		}))
	}
	// rest waits until the cluster has nothing left to do.
	rest := func(ctx context.Context) {
		c.Helper()
		if _, err := c.Lab.Exec(ctx, "ctl1", "crm_resource", "--wait", "--timeout", "190s"); err != nil {
			now, _ := c.Lab.Exec(ctx, "ctl1", "crm_mon", "-1rf")
			c.Fatalf("the cluster has not come to rest: %v\nIt is like this:\n%s", err, now)
		}
	}
	change := func(ctx context.Context, set, value, remove string) {
		c.Helper()
		for _, args := range [][]string{{"--set-parameter", set, "--parameter-value", value}, {"--delete-parameter", remove}} {
			_, err := c.Lab.Exec(ctx, "ctl1", append([]string{"crm_resource", "--resource", "nova-evacuate"}, args...)...)
			c.must(err)
		}
		rest(ctx)
		well(ctx)
	}
	put("secret", lab.Controllers...)
	change(c.Context(), "password_file", passwordFile, "password")
	c.Cleanup(func() { // the next test finds all as it was, even if this one fails
		ctx := context.Background()
		c.must(c.RestartNovasim(ctx))
		_, err := c.Lab.Exec(ctx, "ctl1", "crm_resource", "--cleanup")
		c.must(err)
		change(ctx, "password", "secret", "password_file")
	})

	before := supervisors(lab.Controllers...)
	c.must(c.RestartNovasim(c.Context(), "--password", "another"))
	for _, node := range lab.Controllers {
		result(node, 190)
	}
	put("another", lab.Controllers...)
	well(c.Context())
	same(before)

	// One supervisor has no password file any more when it starts again.
	_, err := c.Exec(c.Context(), "ctl2", "rm", passwordFile)
	c.must(err)
	delete(before, "ctl2")
	c.signalSupervisor("ctl2", "KILL")
	result("ctl2", 5)
	rest(c.Context())
	same(before)
	put("secret", lab.Controllers...)
	c.must(c.RestartNovasim(c.Context()))
	_, err = c.Exec(c.Context(), "ctl1", "crm_resource", "--cleanup")
	c.must(err)
	well(c.Context())
	same(before)
}
