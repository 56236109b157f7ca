package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// All cases run side by side, since each takes minutes. The panic comes last, so by the time of its report the other
// Linux guests have been silent for longer.
func TestGuestsThatHang(t *testing.T) {
	const home, destination, stalled = "compute-1", "compute-2", "compute-3"
	c := startLabWithGuests(t, lab.SharedDisks, false)
	c.setParameter("metrics", "127.0.0.1:9817")
	c.setParameter("hang_rules", "leave name:no-rule, watch all")
	api, linux := c.nova(), map[string]guest{}
	for _, what := range []string{"panics", "idles", "reboots", "paused", "migrates", "reads", "sends"} {
		linux[what] = c.bootLinux(home, "linux-"+what)
	}
	var names []string
	for n := range 22 { // libvirtd has 20 workers
		names = append(names, fmt.Sprint("stopped-", n))
	}
	_, err := c.BootGuests(c.Context(), stalled, names...)
	c.must(err)
	noRule := c.bootGuests(destination, "no-rule")[0]
	c.must(lab.Wait(c.Context(), 2*time.Minute, "only Linux to have answered", func(ctx context.Context) error {
		out, _ := c.Exec(ctx, "ctl1", "nova-evac", "check") // the lab has warnings
		if !strings.Contains(strings.Join(strings.Fields(out), " "), "not answered yet in 22 selected guests") {
			return errors.New(out)
		}
		return nil
	}))

	c.Log("all guests are sampled")
	c.act(api, linux["paused"], `{"pause": null}`)
	c.act(api, linux["migrates"], `{"os-migrateLive": {"host": "`+destination+`", "block_migration": false}}`)
	c.typeInto(home, linux["reboots"], "reboot -f")
	c.typeInto(home, linux["reads"], "rmmod virtio_balloon && while sleep 20; do head -c 1 /dev/vda; done")
	c.hypervisorShell(home, `echo '<interface type="ethernet"><model type="virtio"/></interface>' >/run/port.xml
		virsh attach-device %s /run/port.xml`, linux["sends"].ID)
	c.typeInto(home, linux["sends"], "until ip link set eth0 up; do sleep 1; done; "+
		"rmmod virtio_balloon && while sleep 20; do arping -D -c 1 -I eth0 192.0.2.1; done")
	c.awaitGuestStatus(api, linux["migrates"], "ACTIVE", destination)
	c.hypervisorShell(stalled, "kill -STOP $(awk 1 /run/libvirt/qemu/instance-*.pid)")
	c.hypervisorShell(destination, "kill -STOP $(cat /run/libvirt/qemu/$(virsh domname %s).pid)", noRule.ID)

	panicked := time.Now()
	c.typeInto(home, linux["panics"], "echo c >/proc/sysrq-trigger")
	h := c.awaitFinding(home, 3*time.Minute-time.Since(panicked), status.GuestHung, record.ActionRequired)
	c.Logf("the panic is reported on all controllers after %v", time.Since(panicked).Round(time.Second))
	c.expectEqual("guests that are down", h.GuestsDown, 1)
	c.awaitConsole(linux["panics"], "Kernel panic", 1)
	c.awaitConsole(linux["reboots"], "Linux is up", 2)
	c.expectEqual("calls to a QEMU without a rule", c.occupiedDomains(destination), 0)

	c.awaitFinding(stalled, time.Minute, status.NoQEMU, record.Deferred) // only a current report has that
	c.expectEqual("calls to the stopped QEMUs", c.occupiedDomains(stalled), 2)
	c.hypervisorShell(stalled, `kill -KILL "$(cat /run/monitor.pid)"; sleep 1; instance-monitor`)
	beside, err := c.BootGuests(c.Context(), stalled, "beside-the-stopped")
	c.must(err)
	c.awaitWrite(guest{Guest: beside[0]})
	c.act(api, linux["paused"], `{"unpause": null}`)
	c.runAsOperator("openstack", "server", "reboot", "--hard", linux["panics"].ID)
	c.awaitConsole(linux["panics"], "Kernel panic", 0)
	c.awaitConsole(linux["panics"], "Linux is up", 1)
	c.expectEqual("calls after the monitor's restart", c.occupiedDomains(stalled), 2)
	for _, host := range []string{stalled, destination} {
		c.hypervisorShell(host, "kill -CONT $(awk 1 /run/libvirt/qemu/instance-*.pid)")
	}
	c.must(lab.Wait(c.Context(), time.Minute, "all findings to end", func(context.Context) error {
		out, err := c.execOnAnyController("nova-evac", "status")
		if err == nil && !strings.HasPrefix(out, "Nothing to do") {
			err = errors.New(out)
		}
		return err
	}))
	for _, node := range lab.Controllers {
		c.awaitMetric(node, `nova_evac_events_total{event="guest_hung"} 1`+"\n")
	}
}

// bootLinux boots a guest whose name begins with "linux", and waits for its shell.
func (c *cluster) bootLinux(host, name string) guest {
	c.Helper()
	c.awaitReturnOnNova(host)
	booted, err := c.BootGuests(c.Context(), host, name)
	c.must(err)
	g := guest{Guest: booted[0]}
	c.awaitConsole(g, "Linux is up", 1)
	return g
}

// awaitConsole waits until a guest's console log has a text at least so many times, or lacks it if times is 0.
func (c *cluster) awaitConsole(g guest, text string, times int) {
	c.Helper()
	api := c.nova()
	c.must(lab.Wait(c.Context(), 3*time.Minute, g.Name+" to log "+text, func(context.Context) error {
		code, log := api.send(c, "POST", "/servers/"+g.ID+"/action", `{"os-getConsoleOutput": {}}`)
		if got := strings.Count(string(log), text); code != 200 || got < times || times == 0 && got > 0 {
			return fmt.Errorf("%d %s", code, log)
		}
		return nil
	}))
}

// typeInto runs a command on a Linux guest's console. QEMU takes up to a second to notice that the terminal is open.
func (c *cluster) typeInto(host string, g guest, command string) {
	c.Helper()
	c.hypervisorShell(host, `{ echo '%s'; sleep 3; } >"$(virsh ttyconsole %s)"`, command, g.ID)
}

// occupiedDomains counts the domains of a host on which a call has waited for QEMU for a second or more.
func (c *cluster) occupiedDomains(host string) int {
	c.Helper()
	out := c.hypervisorShell(host, `for id in $(timeout 20 virsh list --uuid); do virsh domcontrol "$id"; done`)
	return strings.Count(out, "occupied (") - strings.Count(out, "occupied (0.")
}
