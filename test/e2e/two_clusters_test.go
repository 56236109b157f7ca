package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestTwoClustersShareOneNova splits the lab into two Pacemaker clusters, and has a compute host die in each. The
// second host dies while it rebuilds instances of the first, which only Nova can tell the other cluster.
func TestTwoClustersShareOneNova(t *testing.T) {
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, Remotes: 3})
	first := site{"first", []string{"ctl3"}, []string{"compute-3"}}
	second := site{"second", []string{"ctl1", "ctl2"}, []string{"compute-1", "compute-2"}}
	for _, node := range lab.Controllers {
		c.shell(node, "node-svc stop")
	}
	sites := []site{first, second}
	for n, s := range sites {
		c.formCluster(s, 5410+10*n)
	}

	var ids []string
	for _, s := range sites {
		booted, err := c.Boot(c.Context(), 9, s.hosts[0])
		c.must(err)
		ids = append(ids, booted...)
	}
	c.watchForSplitBrain(ids)
	// The scheduler prefers empty hosts, so the second one gets instances only if it is the only choice.
	others := []string{"compute-2", "compute-4"}
	c.setStatus("disabled", others...)
	release := c.holdSpawns(ids)
	defer release()
	c.must(c.Kill(c.Context(), first.hosts[0], "power"))
	c.awaitSpawning(9)
	c.setStatus("enabled", others...)
	c.must(c.Kill(c.Context(), second.hosts[0], "power"))
	for _, s := range sites {
		c.awaitRecords(s, "a record of its own host alone", func(hosts []status.Host) bool {
			return len(hosts) == 1 && hosts[0].Host == s.hosts[0] && slices.Contains(s.controllers, hosts[0].Owner)
		})
	}
	release()
	restarted := map[string]bool{}
	for _, s := range sites {
		c.awaitRecords(s, "no record", func(hosts []status.Host) bool {
			hosts = slices.DeleteFunc(hosts, func(h status.Host) bool { return h.Reason == record.ReasonDiskReplaced })
			// An instance that was evacuated twice leaves a record that only a second start of nova-compute closes.
			if len(hosts) == 1 && hosts[0].Reason == record.ReasonEvacuationsOpen && !restarted[s.name] {
				restarted[s.name] = true
				c.restartCompute(hosts[0].Host)
			}
			return len(hosts) == 0
		})
		c.awaitReturnOnNova(s.hosts[0])
	}
	c.requireAllRunning(ids)
	for _, node := range slices.Concat(lab.Controllers, second.hosts[1:]) {
		c.expectEqual("power cuts of "+node, c.powerCuts(node), 0)
	}
}

// site is one of several Pacemaker clusters in a lab.
type site struct {
	name               string
	controllers, hosts []string
}

// formCluster starts a new cluster on stopped controllers, and has 'nova-evac setup' configure it.
func (c *cluster) formCluster(s site, port int) {
	c.Helper()
	var nodes, config strings.Builder
	for n, node := range s.controllers {
		fmt.Fprintf(&nodes, "node {\n name: %s\n nodeid: %d\n ring0_addr: %[1]s\n}\n", node, n+1)
	}
	for _, node := range s.controllers {
		c.shell(node, fmt.Sprintf(`set -e
cd /etc/corosync
sed -i -e '/^nodelist/,/^}/d; /expected_votes/d; s/cluster_name:.*/cluster_name: %s\n interface {\n mcastport: %d\n }/' corosync.conf
echo 'nodelist {
%s}' >>corosync.conf
rm /var/lib/pacemaker/cib/*
node-svc start`, s.name, port, &nodes))
	}
	config.WriteString("property stonith-enabled=true stonith-action=off dc-deadtime=2s\n")
	for _, node := range slices.Concat(s.controllers, s.hosts) {
		fmt.Fprintf(&config, "primitive power-%s stonith:fence_lab params pcmk_host_list=%[1]s\n", node)
	}
	for _, host := range s.hosts {
		fmt.Fprintf(&config, "primitive %s ocf:pacemaker:remote op monitor interval=3s timeout=10s meta failure-timeout=120s\n", host)
	}
	at := s.controllers[0]
	c.writeFile(at, "/root/site.crm", config.String())
	c.awaitShell(at, "crm_mon -1 | grep 'partition with quorum'")
	c.shell(at, "crm --force --wait configure load update /root/site.crm")
	for _, node := range s.controllers {
		c.writeFile(node, "/root/password", lab.Password)
	}
	c.shell(at, fmt.Sprintf("nova-evac setup --apply --yes --auth-url %s/v3 --username %s --project-name %s "+
		"--password-file /root/password --set %s", c.CloudURL(), lab.User, lab.Project, lab.NoMonitors))
	for _, node := range s.controllers {
		c.awaitShell(node, "crm_resource --locate --resource nova-evacuate-clone | grep -w "+node)
	}
}

// awaitShell repeats a script on a node until it succeeds.
func (c *cluster) awaitShell(node, script string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 2*time.Minute, script, func(ctx context.Context) error {
		_, err := c.Exec(ctx, node, "bash", "-c", script)
		return err
	}))
}

// awaitRecords waits until the hosts that a cluster's status lists are as wanted.
func (c *cluster) awaitRecords(s site, what string, wanted func([]status.Host) bool) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 8*time.Minute, "the "+s.name+" cluster to have "+what, func(ctx context.Context) error {
		out, err := c.Exec(ctx, s.controllers[0], "nova-evac", "status", "--output", "json")
		var hosts []status.Host
		if err != nil || json.Unmarshal([]byte(out), &hosts) != nil || !wanted(hosts) {
			return fmt.Errorf("%s (%v)", out, err)
		}
		return nil
	}))
}

// setStatus enables or disables compute hosts in Nova.
func (c *cluster) setStatus(to string, hosts ...string) {
	c.Helper()
	api := c.nova()
	for _, host := range hosts {
		c.expectEqual(to, api.do(c, http.MethodPut, "/os-services/"+c.novaService(host).ID, fmt.Sprintf(`{"status":%q}`, to)), http.StatusOK)
	}
}
