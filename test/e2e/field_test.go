package e2e

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// TestConfigurationsOfTheField loads what people have for fence_compute and NovaEvacuate, as it
// is, into a cluster where nova-evac answers under these names. A host dies, its instances come
// back, and so does the host.
func TestConfigurationsOfTheField(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"crowbar.crm", "tripleo.pcs.sh", "osp.pcs.sh"} {
		t.Run(file, func(t *testing.T) {
			path, crmsh := filepath.Join("testdata/field", file), ""
			if strings.HasSuffix(file, ".crm") {
				crmsh = path
			}
			c := startLabWith(t, lab.Options{Cloud: lab.Novasim, Remotes: 2, Config: crmsh})
			cloud := []string{"--rebuild-time", "5s", "--resume-guests", "--instances", "compute-1=20"}
			if file == "tripleo.pcs.sh" { // Train: nova-compute waits until forced_down is cleared
				cloud = append(cloud, "--start-wrapper", "--forces-up-unchecked")
			}
			c.must(c.RestartNovasim(c.Context(), cloud...))
			if crmsh == "" {
				c.runPcsScript(path)
			}
			if file == "osp.pcs.sh" {
				// Its hook has no list of hosts: Pacemaker has to ask it, and it has to log in for that.
				c.makeSecret("fence-nova", "passwd")
				c.makeSecret("nova-evacuate", "password")
				c.awaitHealthySupervisor()
			}
			// Its exit code says that there are warnings: such a configuration can be better.
			if out, err := c.Exec(c.Context(), "ctl1", "nova-evac", "check"); strings.Contains(out, "There is no ") || strings.Contains(out, "unknown parameter") || !strings.Contains(out, "nova-evacuate") {
				c.Errorf("check does not know the resources for nova-evac's: %v\n%s", err, out)
			}
			c.must(c.Kill(c.Context(), "compute-1", "power"))
			// Such a cluster has the host on immediately. Then the host is fenced again, and the counts begin anew with
			// the instances that are still on it. once checks that all have left.
			if h := c.awaitEvacuated("compute-1"); h.Done != h.Total || h.Gen == 1 && h.Total != 20 {
				c.Errorf("%+v", h)
			}
			c.requireNoViolations(20, "compute-1")
			c.requireOneEvacuationEach(20)
			c.awaitReturn("compute-1")
			if h := c.host("compute-1"); !h.Up || h.Status != "enabled" || h.ForcedDown {
				c.Errorf("it is back, and not let in: %+v", h)
			}
			c.awaitAttributeCleared("compute-1")
			if file == "osp.pcs.sh" {
				c.must(lab.Wait(c.Context(), time.Minute, "nova-compute, which waits for that, to be started", func(context.Context) error {
					out, err := c.execOnAnyController("crm_resource", "--resource", "nova-compute", "--locate")
					if err == nil && !strings.Contains(out, "compute-1") {
						err = errors.New(out)
					}
					return err
				}))
			}
		})
	}
}

// TestWhatTheAgentsOfBeforeHaveBegunIsFinished has a host die in a cluster with NovaEvacuate.
// That has sent some instances when the cluster is moved over, as docs/moving-over.md says.
// nova-evac finishes the evacuation, and sends nothing twice.
func TestWhatTheAgentsOfBeforeHaveBegunIsFinished(t *testing.T) {
	const instances = 12
	c := startLabWith(t, lab.Options{Cloud: lab.Novasim, Remotes: 2})
	if _, err := os.Stat("/usr/sbin/fence_evacuate"); err != nil {
		c.Skipf("since Debian 13 the lab does not install it: %v", err)
	}
	c.must(c.UseOlderAgents(c.Context(), true))
	c.must(c.LoadConfig(c.Context(), "testdata/field/crowbar.crm"))
	// If a host is on immediately, these agents have two guests of an instance run, whatever follows them.
	_, err := c.Exec(c.Context(), "ctl1", "crm_attribute", "--name", "stonith-action", "--update", "off")
	c.must(err)
	c.must(c.RestartNovasim(c.Context(), "--rebuild-time", "5s", "--resume-guests", "--instances", fmt.Sprintf("compute-1=%d", instances)))
	_, err = c.sim.AddFault(c.Context(), api.Fault{Match: api.Match{Kind: "evacuate"}, Latency: "3s"})
	c.must(err)
	sent := func() (before, now int) {
		c.Helper()
		requests, err := c.sim.Requests(c.Context())
		c.must(err)
		for _, r := range requests.Evacuations {
			if strings.HasPrefix(r.UserAgent, "nova-evac/") {
				now++
			} else {
				before++
			}
		}
		return before, now
	}
	c.must(c.Kill(c.Context(), "compute-1", "power"))
	c.must(lab.Wait(c.Context(), 2*time.Minute, "NovaEvacuate to send some", func(context.Context) error {
		if n, _ := sent(); n < 3 {
			return fmt.Errorf("%d sent", n)
		}
		return nil
	}))
	// Pacemaker kills the agent in the middle of its call.
	_, err = c.execOnAnyController("crm", "resource", "stop", "nova-evacuate")
	c.must(err)
	_, err = c.execOnAnyController("crm_resource", "--wait", "--timeout", "120s")
	c.must(err)
	begun := c.evacuateAttribute("compute-1")
	c.must(c.UseOlderAgents(c.Context(), false))
	_, err = c.execOnAnyController("crm", "resource", "start", "nova-evacuate")
	c.must(err)
	c.awaitEvacuated("compute-1")

	before, now := sent()
	if before < 3 || now == 0 || !strings.Contains(begun, "@") {
		c.Errorf("it was half done: %d were sent before and %d by nova-evac, and the attribute was %s", before, now, begun)
	}
	c.requireNoViolations(instances, "compute-1")
	c.requireOneEvacuationEach(instances)
	c.awaitReturn("compute-1")
	c.awaitAttributeCleared("compute-1")
	if h := c.host("compute-1"); !h.Up || h.Status != "enabled" || h.ForcedDown {
		c.Errorf("it is back, and not let in: %+v", h)
	}
}

// evacuateAttribute returns a host's node attribute `evacuate`, by which other resource agents go; empty: there is
// none.
func (c *cluster) evacuateAttribute(host string) string {
	c.Helper()
	// 78 says that there is none. One that Pacemaker has removed, as it does when it connects to a remote
	// node, may still be shown, without a value.
	out, err := c.execOnAnyController("bash", "-c", "attrd_updater --name evacuate --node "+host+" --query || [ $? = 78 ]")
	c.must(err)
	_, value, _ := strings.Cut(out, `value="`)
	value, _, _ = strings.Cut(value, `"`)
	return value
}

// awaitAttributeCleared waits until the attribute says that nothing is evacuated from a host, or is gone. The cluster
// forgets the attributes of a remote node when it connects to it again.
func (c *cluster) awaitAttributeCleared(host string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), time.Minute, "those who wait for an evacuation to be told of its end", func(context.Context) error {
		if now := c.evacuateAttribute(host); now != "" && now != "no" {
			return errors.New(now)
		}
		return nil
	}))
}

// makeSecret makes a parameter of an agent a secret of Pacemaker's. cibsecret would do that,
// but wants ssh between the controllers.
func (c *cluster) makeSecret(resource, parameter string) {
	c.Helper()
	for _, node := range lab.Controllers {
		_, err := c.Exec(c.Context(), node, "bash", "-c",
			fmt.Sprintf("umask 077; cd /var/lib/pacemaker && mkdir -p lrm/secrets/%[1]s && cd lrm/secrets/%[1]s && printf %%s %[3]s >%[2]s && md5sum <%[2]s | cut -c1-32 >%[2]s.sign",
				resource, parameter, lab.Password))
		c.must(err)
	}
	_, err := c.Exec(c.Context(), "ctl1", "crm_resource", "--resource", resource, "--set-parameter", parameter, "--parameter-value", "lrm://")
	c.must(err)
	_, err = c.Exec(c.Context(), "ctl1", "crm_resource", "--wait", "--timeout", "120s")
	c.must(err)
}

// runPcsScript runs a script of pcs's commands on a controller, and waits until all that it has made
// runs.
func (c *cluster) runPcsScript(path string) {
	c.Helper()
	text, err := os.ReadFile(path)
	c.must(err)
	url := c.CloudURL()
	// A person types slowly enough for the cluster to know a remote node before it gets an attribute.
	const slowly = `pcs() { local n; for n in {1..60}; do command pcs "$@" && return; [ "$1 $2" = "node attribute" ] || return; sleep 1; done; false; }`
	variables := fmt.Sprintf("export OS_AUTH_URL=%s/v3 OS_USERNAME=%s OS_PASSWORD=%s OS_TENANT_NAME=%s NET=%s\n"+slowly+"\nset -ex\n",
		url, lab.User, lab.Password, lab.Project, strings.TrimPrefix(url[:strings.LastIndex(url, ".")], "http://"))
	encoded := base64.StdEncoding.EncodeToString(append([]byte(variables), text...))
	// It runs in the background: on a busy machine it takes longer than a command in a node may.
	_, err = c.Exec(c.Context(), "ctl1", "bash", "-c", "cd /run; rm -f field.rc; base64 -d >field.sh <<<"+encoded+
		"; setsid bash -c 'bash field.sh >field.log 2>&1; echo $? >field.rc' <&- >/dev/null 2>&1 &")
	c.must(err)
	var code string
	c.must(lab.Wait(c.Context(), 5*time.Minute, path+" to end", func(ctx context.Context) error {
		code, err = c.Exec(ctx, "ctl1", "cat", "/run/field.rc")
		if err == nil && code == "" {
			err = errors.New("it runs")
		}
		return err
	}))
	if strings.TrimSpace(code) != "0" {
		out, _ := c.Exec(c.Context(), "ctl1", "cat", "/run/field.log")
		c.Fatalf("%s: exit code %s\n%s", path, code, out)
	}
	c.must(c.WaitOnline(c.Context()))
	c.awaitHealthySupervisor()
}

// awaitHealthySupervisor waits until a supervisor is well.
func (c *cluster) awaitHealthySupervisor() {
	c.Helper()
	c.must(lab.Wait(c.Context(), time.Minute, "a supervisor to run", func(ctx context.Context) error {
		var errs []error
		for _, node := range lab.Controllers {
			_, err := c.Exec(ctx, node, "nova-evac", "ocf", "monitor")
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	}))
}
