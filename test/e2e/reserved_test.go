package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestReservedEvacuations follows "Reserving evacuations" of docs/security.md, with the real clients. It adds the rule
// before it grants the role, to see what that mistake does. The steps build on each other.
func TestReservedEvacuations(t *testing.T) {
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, Config: exampleForLab(t, lab.Nova, 3), LogsNotifications: true})
	c.mustBesideNova("openstack", "user", "create", "--domain", "Default", "--password", lab.Password, ourUser)
	c.typeFrom("security.md", `openstack role add .* admin`)
	start := c.stopSupervisors()
	for _, assignment := range [][2]string{{"username", ourUser}, {"tenant_name", "service"}} {
		c.shell("ctl1", "crm_resource -r nova-evacuate -p "+assignment[0]+" -v "+assignment[1])
	}
	start()
	oldCredential := c.createApplicationCredential("old")

	var stranded string // an instance of hostOutsideCluster
	for _, step := range []struct {
		name string
		run  func(c *cluster)
	}{
		{"the probe changes nothing", func(c *cluster) { stranded = probeChangesNothing(c) }},
		{"without the role nothing is fenced", nothingIsFencedWithoutTheRole},
		{"without the role status asks for it", statusAsksForTheRole},
		{"host-evacuate is refused beside our evacuation", hostEvacuateIsRefused},
		{"an application credential has to be recreated", func(c *cluster) {
			c.expectPolicyFindings(oldCredential, "broken")
			c.expectPolicyFindings(c.createApplicationCredential("new"))
		}},
		{"the manual recovery borrows the role", func(c *cluster) { recoveryBorrowsTheRole(c, stranded) }},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(&cluster{T: t, Lab: c.Lab}) }) {
			return
		}
	}
}

const (
	ourUser = "nova-evac"
	// hostOutsideCluster is a host that nothing fences or evacuates.
	hostOutsideCluster = "compute-4"
)

// lineOf returns the one line of a page of the manual that matches a pattern.
func (c *cluster) lineOf(page, pattern string) string {
	c.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	c.must(err)
	found := regexp.MustCompile(`(?m)^ {4,}(`+pattern+`)$`).FindAllSubmatch(text, -1)
	if len(found) != 1 {
		c.Fatalf("lines of %s that match %s: got %d, want 1", page, pattern, len(found))
	}
	return string(found[0][1])
}

// typeFrom runs a command of the manual as the cloud's administrator.
func (c *cluster) typeFrom(page, pattern string) {
	c.Helper()
	own := strings.NewReplacer("USER", lab.User, "PROJECT", lab.Project)
	c.mustBesideNova("sh", "-c", own.Replace(c.lineOf(page, pattern)))
}

// createApplicationCredential returns the variables that log in with a new application credential of ourUser.
func (c *cluster) createApplicationCredential(name string) []string {
	c.Helper()
	id := c.mustBesideNova("env", "OS_USERNAME="+ourUser, "OS_PROJECT_NAME=service",
		"openstack", "application", "credential", "create", "--secret", lab.Password, "-f", "value", "-c", "id", name)
	return []string{"OS_AUTH_URL=" + c.CloudURL() + "/v3", "OS_APPLICATION_CREDENTIAL_ID=" + strings.TrimSpace(id),
		"OS_APPLICATION_CREDENTIAL_SECRET=" + lab.Password}
}

// expectPolicyFindings runs nova-evac check, and compares the severities of the check "policy". With the variables of a
// login, it checks only that login, and otherwise the cluster's.
func (c *cluster) expectPolicyFindings(login []string, want ...string) {
	c.Helper()
	command := slices.Concat([]string{"env"}, login, []string{"nova-evac", "check", "--output", "json"})
	if login != nil {
		command = append(command, "--records", "/root/records")
	}
	var got []string
	for _, f := range c.policyFindings(command...) {
		got = append(got, f.Severity)
	}
	if !slices.Equal(got, want) {
		c.Errorf("findings about the policy: got %q, want %q", got, want)
	}
}

// traces returns all that a request about an instance can leave: rows in the databases, and notifications.
func (c *cluster) traces() string {
	c.Helper()
	const tables = "nova.instances, nova.instance_extra, nova.instance_system_metadata, nova.instance_actions, " +
		"nova.instance_actions_events, nova.instance_faults, nova.migrations, nova.block_device_mapping, " +
		"nova_api.request_specs, nova_api.instance_mappings, placement.allocations"
	rows := c.mustBesideNova("mariadb", "--no-defaults", "-S", "mysql.sock", "-u", "root", "-N", "-e",
		"checksum table "+tables+" extended")
	if strings.Contains(rows, "NULL") {
		c.Fatalf("a table is missing:\n%s", rows)
	}
	return fmt.Sprintf("%snotifications: %d", rows, c.Notifications())
}

// tracesAtRest waits until the traces no longer change: the events of a new instance end after it has become active.
func (c *cluster) tracesAtRest() (traces string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), time.Minute, "Nova to come to rest", func(context.Context) error {
		earlier := traces
		traces = c.traces()
		if traces != earlier {
			return fmt.Errorf("from\n%s\nto\n%s", earlier, traces)
		}
		return nil
	}))
	return traces
}

// probeChangesNothing adds the rule, and returns an instance of hostOutsideCluster, which it leaves forced down.
func probeChangesNothing(c *cluster) string {
	const host = hostOutsideCluster
	c.expectPolicyFindings(nil, "hint") // unchecked
	ids, err := c.Boot(c.Context(), 1, host)
	c.must(err)
	probe := func(state, want string) {
		c.Helper()
		before := c.tracesAtRest()
		c.expectPolicyFindings(nil, want)
		if after := c.traces(); after != before {
			c.Fatalf("%s: the probe has changed\n%s\nto\n%s", state, before, after)
		}
	}
	probe("the host is up", "hint")

	c.must(c.ComputeKill(host))
	c.must(lab.Wait(c.Context(), 3*time.Minute, host+" to be down", func(context.Context) error {
		if s := c.novaService(host); s.State != "down" {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	probe("the host is down", "hint")

	path := "/os-services/" + c.novaService(host).ID
	c.expectEqual("forcing the host down", c.nova().do(c, http.MethodPut, path, `{"forced_down": true}`), http.StatusOK)
	probe("the host is forced down", "hint")

	c.mustBesideNova("sh", "-c", `mkdir -p etc/policy.d && echo "$0" >etc/policy.d/50_nova-evac.yaml`,
		c.lineOf("security.md", `"os_compute_api:.*`))
	probe("the policy refuses", "broken")
	return ids[0]
}

func nothingIsFencedWithoutTheRole(c *cluster) {
	const host = "compute-1"
	ids, err := c.Boot(c.Context(), 1, host)
	c.must(err)
	c.shell("ctl1", `nova-evac check; test $? = 1`)
	c.stopSupervisors()
	c.shell("ctl1", `nova-evac host --fence `+host+` 2>/tmp/refusal; code=$?; cat /tmp/refusal
		test $code = 1 && grep -q 'os-evacuate refuses' /tmp/refusal`)
	cuts, err := c.PowerCuts(host)
	c.must(err)
	c.expectEqual("power cuts", cuts, 0)
	if !c.inService(host) {
		c.Errorf("%s is not in service", host)
	}
	c.requireOnlyOn(ids, host)
}

// statusAsksForTheRole also shows that the instances are not lost: they return with their host.
func statusAsksForTheRole(c *cluster) {
	const host = "compute-2"
	ids, err := c.Boot(c.Context(), 2, host)
	c.must(err)
	c.must(c.Kill(c.Context(), host, "power"))
	h := c.awaitHost(host, 3*time.Minute, "to ask for the role", func(h status.Host) bool {
		return h.Urgency == record.ActionRequired && strings.Contains(h.WaitingFor, nova.GrantAdvice)
	})
	c.Log(h.WaitingFor)
	c.awaitReturnUnaided(host)
	c.requireOnlyOn(ids, host)
}

// hostEvacuateIsRefused grants the role while the supervisors run, so their tokens are older than the role.
func hostEvacuateIsRefused(c *cluster) {
	const host = "compute-3"
	ids, err := c.Boot(c.Context(), 3, host)
	c.must(err)
	c.typeFrom("security.md", `openstack role create .*`)
	c.typeFrom("security.md", `openstack role add .* evacuator`)
	c.expectPolicyFindings(nil)

	const refusal = `evacuate instance.*HTTP 403`
	refusedBefore := c.countLogLines(refusal)
	release := c.holdSpawns(ids)
	defer release()
	c.watchForSplitBrain(ids)
	c.must(c.Kill(c.Context(), host, "power"))
	api := c.nova()
	for _, id := range ids {
		c.must(lab.Wait(c.Context(), 3*time.Minute, id+" to be rebuilt", func(context.Context) error {
			if s := api.server(c, id); s.Status != "REBUILD" {
				return fmt.Errorf("%+v", s)
			}
			return nil
		}))
	}
	c.Logf("requests that Nova refused for an old token: %d", c.countLogLines(refusal)-refusedBefore)

	out := c.besideNova("nova", "host-evacuate", host)
	c.Logf("%+v", out)
	c.expectEqual("refusals of nova host-evacuate", strings.Count(out.stdout, nova.EvacuationPolicy), len(ids))
	release()
	c.awaitEvacuated(host)
	c.requireEvacuatedOnce(ids, host)
}

func recoveryBorrowsTheRole(c *cluster, id string) {
	evacuate := func() commandResult {
		return c.besideNova("openstack", "--os-compute-api-version", "2.53", "server", "evacuate", id)
	}
	expectRefusal := func(when string) {
		if r := evacuate(); r.code == 0 || !strings.Contains(r.stderr, nova.EvacuationPolicy) {
			c.Fatalf("%s: %+v", when, r)
		}
	}
	expectRefusal("before the grant")
	c.typeFrom("recovery.md", `openstack role add .*`)
	notified := c.Notifications()
	c.Logf("with the role: %+v", evacuate()) // Debian 12's client fails after Nova has accepted the request
	api := c.nova()
	c.must(lab.Wait(c.Context(), time.Minute, id+" to run on another host", func(context.Context) error {
		if s := api.server(c, id); s.Host == hostOutsideCluster || s.Status != "ACTIVE" {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	c.requireEvacuatedOnce([]string{id}, hostOutsideCluster)
	if c.Notifications() == notified {
		c.Error("nova-api logs no notification of a real evacuation, so their absence says nothing about the probe")
	}
	c.typeFrom("recovery.md", `openstack role remove .*`)
	expectRefusal("after the revocation")
}
