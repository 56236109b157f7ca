package e2e

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// operatorsCommands has before_evacuation and after_evacuation note what they are told, and how far the
// evacuation is. The first owner's controller dies between the two.
func operatorsCommands(c *cluster) {
	const program, notes = "/root/storage", "/root/storage.notes"
	script := base64.StdEncoding.EncodeToString([]byte("#!/bin/sh -e\n" +
		"cloud=$(curl --silent --fail --noproxy '*' http://cloud:5000/control/check)\n" +
		`echo "$1 $NOVA_EVAC_HOST $NOVA_EVAC_NODE $NOVA_EVAC_AGAIN $cloud" >>` + notes + "\n"))
	for _, node := range lab.Controllers {
		_, err := c.Exec(c.Context(), node, "bash", "-c", fmt.Sprintf("rm -f %s; base64 -d <<<%s >%s && chmod 755 %[3]s", notes, script, program))
		c.must(err)
	}
	c.setParameter("before_evacuation", program+" before")
	c.setParameter("after_evacuation", program+" after")

	// No rebuild ends while the first owner lives. So the next one has instances to send, however busy the machine is.
	c.setRebuildsHang(true)
	c.must(c.Kill(c.Context(), "compute-1", "power"))
	first := c.awaitStatusText("compute-1", "starting on other hosts").Owner
	c.must(c.Kill(c.Context(), first, "power"))
	c.setRebuildsHang(false)
	c.awaitEvacuated("compute-1")
	c.requireNoViolations(instances, "compute-1")
	c.requireOneEvacuationEach(instances)
	c.must(c.WaitOnline(c.Context(), lab.Controllers...))

	type note struct {
		told            string
		sent, evacuated int // by then: the most evacuations of one instance, and how many instances have moved
	}
	told := map[string][]note{} // by controller
	for _, node := range lab.Controllers {
		out, err := c.Exec(c.Context(), node, "sh", "-c", "cat "+notes+" || :")
		c.must(err)
		for line := range strings.Lines(out) {
			at := strings.Index(line, " {")
			var cloud novasim.Report
			if at < 0 || json.Unmarshal([]byte(line[at:]), &cloud) != nil {
				c.Fatalf("%s noted %q", node, line)
			}
			told[node] = append(told[node], note{line[:at], cloud.MostAccepted, cloud.Evacuated})
		}
	}
	// The first owner died before it had finished. The next owner's commands were told that they may not be the first.
	if got := fmt.Sprint(told[first]); got != "[{before compute-1 compute-1 no 0 0}]" {
		c.Errorf("the commands of %s, the first owner, were told %s", first, got)
	}
	delete(told, first)
	for node, got := range told {
		if len(got) != 2 || got[0].told != "before compute-1 compute-1 yes" || got[1] != (note{"after compute-1 compute-1 yes", 1, instances}) {
			c.Errorf("the commands of %s were told %v", node, got)
		}
	}
	if len(told) != 1 {
		c.Errorf("one more owner was to run them: %v", told)
	}
}

// evacuatesWithAnOpenrc evacuates a host in a shell that has its own credentials, while no supervisor runs. The
// parameters of the resource still apply.
func evacuatesWithAnOpenrc(c *cluster) {
	const mark = "/root/before_evacuation.ran"
	c.setParameter("before_evacuation", "/usr/bin/touch "+mark)
	supervisors := func(ctx context.Context, action string) {
		_, err := c.Exec(ctx, "ctl1", "crm", "resource", action, "nova-evacuate-clone")
		c.must(err)
		_, err = c.Exec(ctx, "ctl1", "crm_resource", "--wait", "--timeout", "50s")
		c.must(err)
	}
	supervisors(c.Context(), "stop")
	c.Cleanup(func() { supervisors(context.Background(), "start") })
	c.must(c.Kill(c.Context(), "compute-1", "power"))
	c.awaitHost("compute-1", time.Minute, "to be recorded", func(h status.Host) bool { return h.Gen > 0 })
	out, err := c.Exec(c.Context(), "ctl1", "env", "OS_AUTH_URL="+c.CloudURL()+"/v3", "OS_USERNAME="+lab.User,
		"OS_PASSWORD="+lab.Password, "OS_PROJECT_NAME="+lab.Project, "nova-evac", "host", "compute-1")
	c.must(err)
	if _, err := c.Exec(c.Context(), "ctl1", "rm", mark); err != nil || !strings.Contains(out, "this command does the work") {
		c.Errorf("before_evacuation has not run in the shell: %v; the command said: %s", err, out)
	}
	c.requireNoViolations(4, "compute-1")
}

// setRebuildsHang has all rebuilds of the simulated cloud wait at their end, or go on.
func (c *cluster) setRebuildsHang(hang bool) {
	c.Helper()
	state, err := c.sim.State(c.Context())
	c.must(err)
	for _, h := range state.Hosts {
		c.must(c.sim.ChangeHost(c.Context(), h.Name, novasim.HostChange{Hang: &hang}))
	}
}
