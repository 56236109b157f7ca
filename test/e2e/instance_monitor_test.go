package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// The instance monitors beside the real libvirt, with real guests, the real Nova and three supervisors.
func TestInstanceMonitor(t *testing.T) {
	c := startLabWithGuests(t, lab.SharedDisks, false)
	c.setParameter("metrics", "127.0.0.1:9817")
	c.setParameter("restart_rules", "leave name:no-rule, restart all")
	c.scenario("moves page nobody", movesPageNobody)
	c.scenario("only a crashed guest is restarted, three times", crashedGuestIsRestarted)
	c.scenario("a confirmed resize ends no page", confirmedResizeEndsNoPage)
	c.scenario("a dead host holds up no restart", deadHostHoldsUpNoRestart)
	c.scenario("two guests of one instance page", twoGuestsPage)
	c.scenario("an evacuation follows the second guest", evacuationFollowsSecondGuest)
	c.scenario("a frozen libvirtd, a full disk and a dead monitor are named", troublesAreNamed)
}

// hypervisorShell runs a script on a host with real guests.
func (c *cluster) hypervisorShell(host, script string, args ...any) string {
	c.Helper()
	out, err := c.OnHypervisor(c.Context(), host, "sh", "-ec", fmt.Sprintf(script, args...))
	c.must(err)
	return strings.TrimSpace(out)
}

// killCommand ends the QEMU of an instance, as a crash does.
const killCommand = `kill -KILL "$(cat /run/libvirt/qemu/$(virsh domname %s).pid)"`

func (c *cluster) killGuest(host string, g guest) {
	c.Helper()
	c.hypervisorShell(host, killCommand, g.ID)
}

func (c *cluster) act(api novaAPI, g guest, action string) {
	c.Helper()
	if code, body := api.send(c, http.MethodPost, "/servers/"+g.ID+"/action", action); code >= 300 {
		c.Fatalf("%s of %s: %d %s", action, g.Name, code, body)
	}
}

// awaitFinding waits until status lists a host for a cause, and all controllers have the metric.
func (c *cluster) awaitFinding(host string, limit time.Duration, cause status.Cause, urgency record.Urgency) status.Host {
	c.Helper()
	began := time.Now()
	h := c.awaitHost(host, limit, "to have the cause "+string(cause), func(h status.Host) bool { return h.Cause == cause })
	c.Logf("%s has the cause %s after %v: %s", host, cause, time.Since(began).Round(time.Second), h.WaitingFor)
	if h.Urgency != urgency {
		c.Errorf("its urgency is %v", h.Urgency)
	}
	for _, node := range lab.Controllers {
		c.awaitMetric(node, fmt.Sprintf("nova_evac_host_status{cause=%q,host=%q,", cause, host))
	}
	return h
}

func (c *cluster) awaitMetric(node, sample string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), time.Minute, node+" to have the metric "+sample, func(ctx context.Context) error {
		page, err := c.Exec(ctx, node, "curl", "-sS", "--noproxy", "*", "http://127.0.0.1:9817/metrics")
		if err == nil && !strings.Contains(page, sample) {
			err = fmt.Errorf("it has only %d other lines", strings.Count(page, "\n"))
		}
		return err
	}))
}

func movesPageNobody(c *cluster) {
	const from, to = "compute-2", "compute-3"
	api, guests := c.nova(), c.bootGuests(from, "migrated", "resized")
	evacuated := c.bootGuests("compute-1", "evacuated")
	c.act(api, guests[0], `{"os-migrateLive": {"host": "`+to+`", "block_migration": false}}`)
	c.awaitGuestStatus(api, guests[0], "ACTIVE", to)
	const flavor = `{"flavor": {"id": "larger", "name": "larger", "vcpus": 1, "ram": 48, "disk": 1}}`
	if code := api.do(c, http.MethodPost, "/flavors", flavor); code != http.StatusOK {
		c.Fatalf("create a flavor: %d", code)
	}
	c.cutPower("compute-1")
	c.act(api, guests[1], `{"resize": {"flavorRef": "larger"}}`)
	c.awaitGuestStatus(api, guests[1], "VERIFY_RESIZE", to)
	c.awaitReturnOnNova("compute-1") // the resize stays unconfirmed for several rounds
	c.requireRunningAgain(evacuated, from, to)
	c.act(api, guests[1], `{"confirmResize": null}`)
	c.awaitGuestStatus(api, guests[1], "ACTIVE", to)
	c.awaitAllProtected()
	for _, node := range lab.Controllers {
		log, err := c.Exec(c.Context(), node, "cat", "/var/log/nova-evac.log")
		c.must(err)
		for line := range strings.Lines(log) {
			if strings.Contains(line, "Second guests") || strings.Contains(line, "keep the guest") || strings.Contains(line, "crashed") {
				c.Errorf("%s has logged: %s", node, line)
			}
		}
	}
}

func crashedGuestIsRestarted(c *cluster) {
	const host = "compute-1"
	api, guests := c.nova(), c.bootGuests(host, "killed", "powers-off", "stopped", "no-rule")
	killed, poweredOff, stopped, noRule := guests[0], guests[1], guests[2], guests[3]
	// An operating system powers off by this write to an ACPI register.
	c.hypervisorShell(host, "virsh qemu-monitor-command --hmp %s 'o /h 0x604 0x2000'", poweredOff.ID)
	c.killGuest(host, noRule)
	c.killGuest(host, stopped)
	c.act(api, stopped, `{"os-stop": null}`)
	for _, g := range guests[1:] {
		c.awaitGuestStatus(api, g, "SHUTOFF", host)
	}
	for boots := 2; boots <= 4; boots++ {
		c.killGuest(host, killed)
		disk := c.awaitDisk(killed, "to boot again", func(d lab.Disk) bool { return len(d.Boots) == boots })
		c.Logf("the killed guest has not written for %v", disk.Boots[boots-1].First.Sub(disk.Boots[boots-2].Last.Time))
		c.awaitGuestStatus(api, killed, "ACTIVE", host)
	}
	c.awaitMetric("ctl1", `nova_evac_events_total{event="guest_restarted"} 3`)
	c.awaitMetric("ctl2", `nova_evac_events_total{event="guest_crashed"} 5`)
	c.setParameter("healthy_delay", "1") // all supervisors start afresh
	c.killGuest(host, killed)
	h := c.awaitFinding(host, 2*time.Minute, status.Crashed, record.ActionRequired)
	if !strings.Contains(h.WaitingFor, "restarted 3 times") || h.GuestsDown != 1 {
		c.Errorf("the page is %+v", h)
	}
	for n, g := range guests {
		want := "stop"
		if n == 0 {
			want = strings.Repeat("stop start ", 3) + want
		}
		if got := api.actionsSinceCreation(c, g.ID); got != want {
			c.Errorf("%s has the actions %q", g.Name, got)
		}
	}
	c.runAsOperator("openstack", "server", "start", killed.ID)
	c.awaitAllProtected()
}

func confirmedResizeEndsNoPage(c *cluster) {
	api, guests := c.nova(), c.bootGuests("compute-1", "resized", "paused")
	resized, paused := guests[0], guests[1]
	const flavor = `{"flavor": {"id": "wider", "name": "wider", "vcpus": 1, "ram": 48, "disk": 1}}`
	if code := api.do(c, http.MethodPost, "/flavors", flavor); code != http.StatusOK {
		c.Fatalf("create a flavor: %d", code)
	}
	c.act(api, resized, `{"resize": {"flavorRef": "wider"}}`)
	awaitField := func(field string) {
		c.must(lab.Wait(c.Context(), 3*time.Minute, "the instance to have "+field, func(context.Context) error {
			if _, body := api.send(c, http.MethodGet, "/servers/"+resized.ID, ""); !strings.Contains(string(body), field) {
				return fmt.Errorf("%s", body)
			}
			return nil
		}))
	}
	awaitField("VERIFY_RESIZE")
	host := api.server(c, resized.ID).Host
	c.killGuest(host, resized)
	c.awaitFinding(host, time.Minute, status.Crashed, record.ActionRequired)
	awaitField(`power_state": 4`) // shut down
	c.act(api, resized, `{"confirmResize": null}`)
	c.awaitGuestStatus(api, resized, "SHUTOFF", host)
	// The page must outlast the two minutes after which a pause behind Nova's back is named.
	c.hypervisorShell("compute-1", "virsh suspend %s", paused.ID)
	c.awaitFinding("compute-1", 4*time.Minute, status.GuestPaused, record.ActionRequired)
	c.awaitFinding(host, time.Minute, status.Crashed, record.ActionRequired)
	c.runAsOperator("openstack", "server", "start", resized.ID)
	c.runAsOperator("openstack", "server", "reboot", "--hard", paused.ID)
	c.awaitAllProtected()
}

func deadHostHoldsUpNoRestart(c *cluster) {
	const dead = "compute-1"
	api, guests := c.nova(), c.bootGuests(dead, "evacuated")
	g := guests[0]
	c.enableGate()
	_, err := c.Exec(c.Context(), dead, "nova-evac", "gate", "--announce") // as the package's timer does
	c.must(err)
	c.setParameter("healthy_delay", "1") // the supervisors start afresh, and read the announcement at once
	c.awaitAllProtected()
	repair := c.killForGood(dead)
	c.awaitHost(dead, 10*time.Minute, "to be powered on", func(h status.Host) bool { return h.Phase == record.Returning })
	c.requireRunningAgain(guests, "compute-2", "compute-3")
	host := api.server(c, g.ID).Host
	c.killGuest(host, g)
	c.must(lab.Wait(c.Context(), 5*time.Minute, "the restart", func(context.Context) error {
		if actions := api.actionsSinceCreation(c, g.ID); !strings.HasSuffix(actions, "stop start") {
			return fmt.Errorf("the actions are %q", actions)
		}
		return nil
	}))
	c.awaitDisk(g, "to boot again", func(d lab.Disk) bool { return len(d.Boots) == 3 })
	repair()
}

// startSecondGuest starts a domain behind Nova's back, and returns the finding. It has no disk: the lab's hosts share a
// kernel, whose file locks would keep it from opening the instance's.
func (c *cluster) startSecondGuest(host string, g guest) status.Host {
	c.Helper()
	c.hypervisorShell(host, `echo '<domain type="qemu"><name>second</name><uuid>%s</uuid><memory>16384</memory>
		<os><type>hvm</type></os></domain>' >/run/second.xml; virsh create /run/second.xml`, g.ID)
	return c.awaitFinding(host, time.Minute, status.SecondGuest, record.ActionRequired)
}

func evacuationFollowsSecondGuest(c *cluster) {
	const home, other = "compute-1", "compute-3"
	c.bootGuests(other, "resident") // so the scheduler would choose compute-2
	guests := c.bootGuests(home, "followed")
	c.startSecondGuest(other, guests[0])
	c.cutPower(home)
	c.awaitHost(home, 3*time.Minute, "to ask for the guest's removal", func(h status.Host) bool {
		return strings.Contains(h.WaitingFor, "On "+other+", remove the leftover guest")
	})
	c.hypervisorShell(other, "virsh destroy %s", guests[0].ID)
	c.awaitReturnOnNova(home)
	c.requireRunningAgain(guests, other)
}

func twoGuestsPage(c *cluster) {
	const home, other = "compute-2", "compute-3"
	g := c.bootGuests(home, "twice")[0]
	h := c.startSecondGuest(other, g)
	if !strings.Contains(h.WaitingFor, "running on "+home+" and running on "+other) {
		c.Errorf("the page is %q", h.WaitingFor)
	}
	c.killGuest(home, g)
	c.hypervisorShell(other, "virsh destroy %s", g.ID)
	if h := c.awaitFinding(home, 2*time.Minute, status.Crashed, record.ActionRequired); !strings.Contains(h.WaitingFor, "second guest") {
		c.Errorf("the page is %q", h.WaitingFor)
	}
}

func troublesAreNamed(c *cluster) {
	const frozen, full, silent = "compute-1", "compute-2", "compute-3"
	g := c.bootGuests(full, "full")[0]
	// The new top of its disk has room for nothing but its header.
	c.hypervisorShell(full, `mkdir /run/small; mount -t tmpfs -o size=200k small /run/small
		virsh snapshot-create-as %s --no-metadata --disk-only --diskspec vda,file=/run/small/top`, g.ID)
	c.hypervisorShell(frozen, `kill -STOP "$(cat /run/libvirtd.pid)"`)
	c.hypervisorShell(silent, `kill "$(cat /run/monitor.pid)"`)
	c.awaitFinding(frozen, 4*time.Minute, status.NoLibvirt, record.Deferred)
	c.awaitFinding(silent, time.Minute, status.NoMonitor, record.Deferred)
	c.awaitFinding(full, time.Minute, status.IOError, record.ActionRequired)
	out, _ := c.execOnAnyController("nova-evac", "status")
	c.Log(out)
	c.hypervisorShell(frozen, `kill -CONT "$(cat /run/libvirtd.pid)"`)
	c.hypervisorShell(full, "mount -o remount,size=20m /run/small; virsh resume %s", g.ID)
	c.hypervisorShell(silent, "instance-monitor")
	c.awaitAllProtected()
}
