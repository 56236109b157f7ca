package e2e

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const (
	panicSetting = "/sys/module/ipmi_msghandler/parameters/panic_op"
	// exampleSilence is the example's silence_timeout.
	exampleSilence = 50 * time.Second
)

// TestKernelLogsItsPanic runs the example on a host whose real kernel logs a panic in OpenIPMI's simulator.
func TestKernelLogsItsPanic(t *testing.T) {
	const host = "compute-1"
	c := startLabWith(t, lab.Options{IPMI: true})
	c.must(c.EmulateWithKCS(c.Context(), c.installKernelPackages(), host))
	// The simulator does not list its ciphers, and ipmitool would wait ten seconds for that.
	changes := []string{"ipport=7101", "ipport=8101 cipher=3", lab.NoMonitors + " ", ""}
	c.must(c.LoadConfig(c.Context(), exampleWith(t, changes...)))
	c.runOnKernel("the package has the kernel log panics, unless the site has chosen", host, packageSetsPanicOp)
	c.runOnKernel("a logged panic is fenced early", host, func(c *cluster, host string) {
		c.awaitPanicFinding("fine", host, "recovered early")
		c.shell(host, "kdump load")
		c.awaitPanicFinding("hint", host, "crash kernel would start")
		c.shell(host, "kexec --load-panic --unload")
		for _, node := range lab.Controllers {
			c.awaitShell(node, "ss -Htn state established dport = :3122 | grep .")
		}
		took, isByLog := c.panicUntilRecord(host)
		c.expectEqual("early reports of the connection's failure", c.countLogLines(toldPacemaker), 1)
		if !isByLog || took >= exampleSilence {
			c.Errorf("the record came after %v; by the BMC's log: %v", took, isByLog)
		}
	})
	c.awaitServing(host)
	c.must(c.LoadConfig(c.Context(), exampleWith(t, slices.Concat(changes, []string{
		"fencing_topology", kdumpDevices + "fencing_topology", "ipmi-compute-1,fence-nova", kdumpLevels})...)))
	c.runOnKernel("a kdump level keeps the wait", host, func(c *cluster, host string) {
		c.awaitShell(host, "grep -x event "+panicSetting) // it has booted since
		c.awaitPanicFinding("hint", host, "kdump level")
		took, isByLog := c.panicUntilRecord(host)
		c.expectEqual("early reports, with that of the first panic", c.countLogLines(toldPacemaker), 1)
		if isByLog || took < exampleSilence {
			c.Errorf("the record came after %v; by the BMC's log: %v", took, isByLog)
		}
	})
	c.shell("ctl1", `log=$(IPMI_PASSWORD=secret ipmitool -I lanplus -C 3 -H bmc -p 8101 -U fence -E sel list)
		echo "$log"; test "$(grep -c 'Run-time critical stop' <<<"$log")" = 2`)
}

// packageSetsPanicOp leaves the package installed, and so its monitor running.
func packageSetsPanicOp(c *cluster, host string) {
	const (
		unit    = " nova-evac-log-panics"
		install = "dpkg --install --no-triggers /srv/nova-evac-compute_*.deb"
		restart = "systemctl restart" + unit
	)
	c.awaitShell(host, "grep -x event "+panicSetting)
	c.shell(host, "dpkg --install --no-triggers /srv/*.deb")
	for _, step := range []struct{ name, script, want string }{
		{"the removal", "dpkg --remove --no-triggers nova-evac-compute", "none"},
		{"an installation", install, "event"},
		{"the site's file", "echo options ipmi-msghandler panic_op=none >/etc/modprobe.d/00-site.conf; " + restart, "none"},
		{"an upgrade beside that file", install, "none"},
		{"the site's command line", `rm /etc/modprobe.d/00-site.conf; echo ipmi_msghandler.panic_op=none >/run/cmdline
			mount --bind /run/cmdline /proc/cmdline; ` + restart, "none"},
		{"the site's value", "umount /proc/cmdline; echo string >" + panicSetting + "; " + restart, "string"},
		{"no choice", "echo none >" + panicSetting + "; " + restart, "event"},
	} {
		c.shell(host, "set -e; "+step.script)
		c.awaitShell(host, `test -z "$(systemctl show --property=Job --value`+unit+`)"`)
		got, err := c.Exec(c.Context(), host, "sh", "-c", "systemctl is-failed --quiet"+unit+" || cat "+panicSetting)
		c.must(err)
		if got != step.want+"\n" {
			c.Errorf("panic_op after %s: got %q, want %s", step.name, got, step.want)
		}
	}
}

// awaitPanicFinding waits for what nova-evac check says about a host's recovery after a panic.
func (c *cluster) awaitPanicFinding(severity, host, text string) {
	c.Helper()
	c.awaitShell("ctl1", `nova-evac check --output json | jq '.findings[] | select(.check == "detection")' |
		tee /dev/stderr | jq -c 'select(.about == "panic" and .severity == "`+severity+`" and .hosts == ["`+host+`"])' |
		grep "`+text+`"`)
}

// panicUntilRecord has a host panic, and waits for its evacuation. It returns the time until its record, and whether the
// BMC's log has decided.
func (c *cluster) panicUntilRecord(host string) (took time.Duration, isByLog bool) {
	c.Helper()
	cuts, verdicts := c.powerCuts(host), c.crashVerdicts()
	c.must(c.Kill(c.Context(), host, "panic"))
	died := time.Now()
	c.must(lab.Wait(c.Context(), 3*time.Minute, "the record of "+host, func(ctx context.Context) error {
		_, err := c.Exec(ctx, "ctl1", "cibadmin", "--query", "--xpath", "//nvpair[@name='host-"+host+"']")
		return err
	}))
	took = time.Since(died)
	c.Logf("%s was recorded %v after its panic", host, took.Round(100*time.Millisecond))
	c.awaitEvacuatedOnce(host, died)
	c.expectEqual("power cuts", c.powerCuts(host)-cuts, 1)
	return took, c.crashVerdicts() > verdicts
}

// crashVerdicts counts the lines in which Pacemaker has logged that a BMC's log has ended a wait.
func (c *cluster) crashVerdicts() (lines int) {
	c.Helper()
	for _, node := range lab.Controllers {
		out, err := c.Exec(c.Context(), node, "sed", "-n", "/has logged a crash/p", "/var/log/pacemaker/pacemaker.log")
		c.must(err)
		lines += strings.Count(out, "\n")
	}
	return lines
}
