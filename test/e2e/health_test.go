package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/plan"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/promise"
)

// storageLab is a lab with the example that watches the storage network, and with a receiver of the webhook.
type storageLab struct {
	*cluster
	pager *pager
}

// pager keeps the notifications that would page somebody, and the warnings.
type pager struct {
	mu              sync.Mutex
	pages, warnings []event.Notification
	bmcLogs         []event.Notification
}

// ServeHTTP drops repetitions and the parts of a group, as the manual tells a receiver to.
func (p *pager) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var n event.Notification
	if json.NewDecoder(r.Body).Decode(&n) != nil || n.PartOf != "" {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	isRepeated := slices.ContainsFunc(p.pages, func(seen event.Notification) bool { return seen.ID == n.ID })
	switch {
	case n.Name == event.Unprotected:
		p.warnings = append(p.warnings, n)
	case n.Name == event.BMCLogged:
		p.bmcLogs = append(p.bmcLogs, n)
	case n.Name == event.NeedsOperator && !isRepeated:
		p.pages = append(p.pages, n)
	}
}

// wasWarned reports whether a warning has had a text.
func (p *pager) wasWarned(text string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.warnings, func(n event.Notification) bool { return strings.Contains(n.Reason, text) })
}

// since returns the pages that were raised after a moment.
func (p *pager) since(t time.Time) []event.Notification {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.pages), func(n event.Notification) bool { return n.Time.Before(t) })
}

// startStorageLab brings up a lab whose supervisors fence a host that has lost the storage network for fenceAfter.
func startStorageLab(t *testing.T, o lab.Options, fenceAfter time.Duration) storageLab {
	o.Config = exampleForLab(t, o.Cloud, 3)
	base, err := os.ReadFile(o.Config)
	if err != nil {
		t.Fatal(err)
	}
	parameters := fmt.Sprintf("$0 health_attributes=storage fence_unhealthy_after=%.0f webhook=\"http://@NET@.250:%s/\" ",
		fenceAfter.Seconds(), webhookPort)
	base = regexp.MustCompile(`ocf:openstack:nova-evacuate \\\n +params`).ReplaceAll(base, []byte(parameters))
	if err := os.WriteFile(o.Config, base, 0o600); err != nil {
		t.Fatal(err)
	}
	c := storageLab{cluster: startLabWith(t, o)}
	c.pager = c.startPager()
	c.loadStorageProbe()
	return c
}

// webhookPort is the port of the cloud's address on which a pager listens.
const webhookPort = "9900"

func (c *cluster) startPager() *pager {
	p := &pager{}
	listener, err := c.Listen(webhookPort)
	c.must(err)
	go func() { _ = http.Serve(listener, p) }()
	c.Cleanup(func() { listener.Close() })
	return p
}

// loadStorageProbe loads the example whose clone watches the storage network.
func (c *cluster) loadStorageProbe() {
	example, err := os.ReadFile("../../crm-examples/storage-network.crm")
	c.must(err)
	c.must(c.Storage(c.Context(), "on"))
	addresses := regexp.MustCompile(`host_list="[^"]*"`)
	c.must(c.LoadConfig(c.Context(), c.writeConfig(addresses.ReplaceAllString(string(example), "host_list=@NET@.249"))))
}

func (c storageLab) run(name string, test func(c storageLab)) {
	c.Run(name, func(t *testing.T) { test(storageLab{c.forSubtest(t), c.pager}) })
}

// awaitGoodAttributes waits until all hosts reach the storage, and every supervisor has seen that.
func (c storageLab) awaitGoodAttributes() {
	c.Helper()
	c.must(lab.Wait(c.Context(), 2*time.Minute, "all hosts to reach the storage", func(context.Context) error {
		out, err := c.execOnAnyController("attrd_updater", "--query", "--all", "--name", "storage")
		if err == nil && strings.Count(out, `value="1"`) != len(lab.Hypervisors) {
			err = fmt.Errorf("the attribute is %s", out)
		}
		return err
	}))
	good := time.Now()
	c.must(lab.Wait(c.Context(), 3*time.Minute, "all supervisors to have seen that", func(ctx context.Context) error {
		for _, node := range lab.Controllers {
			out, err := c.Exec(ctx, node, "nova-evac", "status")
			// status renews an account that is older than ten seconds.
			if err != nil || !strings.Contains(out, "3 of 3 hosts are protected") || time.Since(good) < 15*time.Second {
				return fmt.Errorf("%s says: %s, %v", node, out, err)
			}
		}
		return nil
	}))
}

// awaitPage requires a page within two minutes of a fault. It does not run status, which would prompt a poll.
func (c storageLab) awaitPage(began time.Time, text string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 3*time.Minute, "a page", func(context.Context) error {
		if len(c.pager.since(began)) == 0 {
			return fmt.Errorf("none after %v", time.Since(began))
		}
		return nil
	}))
	page := c.pager.since(began)[0]
	took := page.Time.Sub(began).Round(time.Second)
	c.Log(page.Text)
	promise.StorageAlert.Measured(c, took)
	if took > 2*time.Minute || page.Cause != status.Unhealthy || !strings.Contains(page.Reason, text) {
		c.Errorf("want a page within two minutes that says %q: %+v", text, page)
	}
}

func (c storageLab) requireNoPowerCut() {
	c.Helper()
	for _, node := range slices.Concat(lab.Controllers, lab.Hypervisors) {
		c.expectEqual("power cuts of "+node, c.powerCuts(node), 0)
	}
}

// The lab begins with the recommended fence_unhealthy_after. Only its last scenario may cut any power.
func TestStorageNetworkExample(t *testing.T) {
	c := startStorageLab(t, lab.Options{Cloud: lab.Novasim}, 5*time.Minute)
	c.reset(map[string]int{"compute-1": 2, "compute-2": 2, "compute-3": 2})
	c.run("the address goes away for all hosts", func(c storageLab) {
		c.commonFault("compute-1, compute-2, compute-3", [][]string{{"off"}}, [][]string{{"on"}})
	})
	c.run("the address goes away for two hosts", func(c storageLab) {
		c.commonFault("compute-1, compute-2",
			[][]string{{"cut", "compute-1"}, {"cut", "compute-2"}}, [][]string{{"mend", "compute-1"}, {"mend", "compute-2"}})
	})
	c.run("failed monitors and stops get no host fenced", storageLab.agentFails)
	c.run("a paused probe gets no host fenced", storageLab.probeIsPaused)
	c.run("a host loses its storage network", storageLab.hostLosesStorage)
}

// commonFault runs storage.sh for a fault of several hosts, and ten minutes later for its end.
func (c storageLab) commonFault(hosts string, begin, end [][]string) {
	c.awaitGoodAttributes()
	began := time.Now()
	for _, args := range begin {
		c.must(c.Storage(c.Context(), args...))
	}
	c.awaitPage(began, "Check the storage and the network")
	time.Sleep(time.Until(began.Add(10 * time.Minute))) // nothing must happen
	if strings.Contains(c.cib(), `name="storage" value="0"`) {
		c.Error("the attribute was written to the CIB, which starts a transition")
	}
	for _, args := range end {
		c.must(c.Storage(c.Context(), args...))
	}
	c.awaitGoodAttributes()
	if pages := c.pager.since(began); len(pages) != 1 || strings.Join(pages[0].Hosts, ", ") != hosts {
		c.Errorf("want one page for %s: %+v", hosts, pages)
	}
	c.requireNoPowerCut()
}

// agentFails has each action of the agent fail on one host, whose connection is then stopped with the resource on it.
func (c storageLab) agentFails() {
	const host, agent = "compute-1", "/usr/lib/ocf/resource.d/pacemaker/ping"
	awaitFailure := func(action string) {
		c.must(lab.Wait(c.Context(), 2*time.Minute, "a failed "+action, func(context.Context) error {
			if failure := `id="storage-network_last_failure_0" operation_key="storage-network_` + action; !strings.Contains(c.cib(), failure) {
				return fmt.Errorf("the CIB lacks %s", failure)
			}
			return nil
		}))
	}
	c.shell(host, "printf '#!/bin/sh\\nexit 1\\n' >/root/fails && chmod 755 /root/fails && mount --bind /root/fails "+agent)
	awaitFailure("monitor")
	c.shell("ctl1", "crm_resource --resource "+host+" --meta --set-parameter target-role --parameter-value Stopped")
	awaitFailure("stop")
	c.shell("ctl1", "crm_resource --wait --timeout 2min")
	c.shell(host, "umount "+agent)
	c.shell("ctl1", "crm_resource --resource "+host+" --meta --delete-parameter target-role")
	c.awaitGoodAttributes()
	c.requireNoPowerCut()
}

// The fault of TestGuestsLoseTheirStorage, on the simulated cloud.
func (c storageLab) hostLosesStorage() {
	const sick, dead, healthy = "compute-1", "compute-2", "compute-3"
	c.setParameter("fence_unhealthy_after", "120")
	c.reset(map[string]int{sick: 1, dead: 4, healthy: 6, "compute-4": 6}) // the scheduler prefers the emptiest host
	c.awaitGoodAttributes()
	began := time.Now()
	c.must(c.Storage(c.Context(), "cut", sick))
	c.awaitPage(began, "It is fenced and evacuated when")

	c.requirePlanAvoids(dead, sick)
	c.must(c.Kill(c.Context(), dead, "power"))
	c.awaitEvacuated(dead)
	c.expectEqual("guests on "+sick, len(c.host(sick).Guests), 1)
	c.expectEqual("power cuts while another host is recovered", c.powerCuts(sick), 0)
	c.awaitReturn(dead)

	c.awaitHost(sick, 5*time.Minute, "to be fenced", status.Host.HasRecord)
	c.Logf("it is fenced %v after the fault", time.Since(began).Round(time.Second))
	c.awaitAttribute(sick)
	c.requireNoViolations(17, sick)
	c.must(c.Storage(c.Context(), "mend", sick))
	c.awaitReturn(sick)
	c.requireOneEvacuationEach(5)
	c.expectEqual("power cuts", c.powerCuts(sick), 1)

	c.shell("ctl1", "crm_resource --restart --resource nova-evacuate-clone")
	c.awaitGoodAttributes()
	began = time.Now()
	c.must(c.Storage(c.Context(), "cut", healthy))
	c.awaitPage(began, "one host in an hour")
}

// An operator answers the page by pausing the probe, and repairs the fault. The attribute stays bad.
func (c storageLab) probeIsPaused() {
	const host, fenceAfter = "compute-1", time.Minute
	const pause = "crm_resource --resource storage-network-clone --meta --set-parameter maintenance --parameter-value "
	c.setParameter("fence_unhealthy_after", fmt.Sprint(fenceAfter.Seconds()))
	c.reset(map[string]int{host: 2})
	c.awaitGoodAttributes()
	c.shell("ctl1", "! nova-evac check | grep -E '^warning +health'")
	c.must(c.Storage(c.Context(), "cut", host))
	c.poll(`attrd_updater --query --node ` + host + ` --name storage | grep -q 'value="0"'`)
	c.shell("ctl1", pause+"true; crm_resource --wait")
	began := time.Now()
	c.awaitPage(began, "probe is not running")
	c.must(c.Storage(c.Context(), "mend", host))
	c.shell("ctl1", "nova-evac check | grep -E '^warning +health +storage-network '")
	time.Sleep(time.Until(began.Add(3 * fenceAfter))) // nothing must happen
	c.shell("ctl1", pause+"false")
	c.awaitGoodAttributes()
	c.requireNoPowerCut()
}

// requirePlanAvoids requires that the plan for a host names a destination for each instance, and never the sick host.
func (c storageLab) requirePlanAvoids(host, sick string) {
	c.Helper()
	out, err := c.execOnAnyController("nova-evac", "plan", "--output", "json", host)
	c.must(err)
	var planned struct{ Instances []plan.Instance }
	c.must(json.Unmarshal([]byte(out), &planned))
	risks := func(i plan.Instance) bool {
		return i.To == "" || i.To == sick || slices.Contains(i.Hosts, sick)
	}
	if len(planned.Instances) == 0 || slices.ContainsFunc(planned.Instances, risks) {
		c.Errorf("plan says: %s", out)
	}
}

// awaitAttribute waits until a fenced host is up again, and is kept out of service by its attribute.
func (c storageLab) awaitAttribute(host string) {
	c.Helper()
	c.awaitHost(host, 6*time.Minute, "to await its attribute", func(h status.Host) bool {
		return h.HasRecord() && h.Reason == record.ReasonUnhealthy
	})
}

// Real guests on Ceph. The scenarios follow one fault of compute-1.
func TestGuestsLoseTheirStorage(t *testing.T) {
	const sick, dead, healthy = "compute-1", "compute-2", "compute-3"
	c := startStorageLab(t, lab.Options{Cloud: lab.Nova, Guests: lab.Ceph}, 2*time.Minute)
	hanging, others := c.bootGuests(sick, "image-a", "volume-a"), c.bootGuests(dead, "image-b", "image-c")
	c.awaitGoodAttributes()
	began := time.Now()
	c.must(c.Storage(c.Context(), "cut", sick))

	c.run("it pages", func(c storageLab) { c.awaitPage(began, "It is fenced and evacuated when") })
	c.run("the evacuation of another host avoids it", func(c storageLab) {
		c.requirePlanAvoids(dead, sick)
		c.cutPower(dead)
		c.requireRunningAgain(others, healthy)
		c.awaitReturnOnNova(dead)
		c.expectEqual("power cuts while another host is recovered", c.powerCuts(sick), 0)
	})
	c.run("its guests write again elsewhere", func(c storageLab) {
		for _, g := range hanging {
			disk := c.awaitDisk(g, "to have a disk", func(lab.Disk) bool { return true })
			if last := disk.Boots[len(disk.Boots)-1].Last; last.After(began.Add(10 * time.Second)) {
				c.Fatalf("%s has written without its storage: %+v", g.Name, disk)
			}
		}
		c.awaitHost(sick, 6*time.Minute, "to be fenced", status.Host.HasRecord)
		c.requireRunningAgain(hanging, dead, healthy)
		c.Logf("they write %v after the fault", time.Since(began).Round(time.Second))
	})
	c.run("it returns to service only when it is repaired", func(c storageLab) {
		c.awaitAttribute(sick)
		// Without its storage, nova-compute is slow to send a heartbeat. The host may then be only disabled.
		if s := c.novaService(sick); !s.Forced && s.Status != "disabled" {
			c.Errorf("it is in service: %+v", s)
		}
		c.must(c.Storage(c.Context(), "mend", sick))
		c.awaitReturnOnNova(sick)
		c.requireRunningAgain(hanging, dead, healthy)
		c.expectEqual("power cuts", c.powerCuts(sick), 1)
	})
}
