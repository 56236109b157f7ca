package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// operatorsShell makes this machine's shell one on ctl1. The lab's nodes have neither ssh nor systemd.
const operatorsShell = `
for tool in nova-evac crm_resource; do eval "$tool() { \"\$EXEC\" ctl1 $tool \"\$@\" </dev/null; }"; done
ssh() {
	[ "$1" != -n ] || shift
	case ${*:2} in
	"systemctl restart pacemaker") "$EXEC" "$1" sh -ec 'node-svc stop pacemaker; node-svc start pacemaker';;
	"systemctl restart pacemaker_remote") "$EXEC" "$1" sh -ec 'node-svc stop; node-svc start';;
	*) "$EXEC" "$1" sh -ec "${*:2}";;
	esac
}
`

// TestPacemakersKeyIsChanged follows the manual word for word, while Prometheus evaluates the shipped rules.
func TestPacemakersKeyIsChanged(t *testing.T) {
	c := startNetworkLabWith(t, true)
	c.applySetup("--set", "metrics=0.0.0.0:9817", "--set", "metrics_expose=metrics")
	c.startPrometheus()
	c.runMonitored("nobody is paged", func(c networkLab) {
		const keyOf = "cksum </etc/pacemaker/authkey"
		old := c.shell(keyOf)
		if out := c.changeKey(1, 4); strings.Contains(out, "FAILED") {
			c.Error("a step has failed")
		}
		c.Logf("the gap has lasted %v", time.Since(c.began).Round(time.Second))
		for _, node := range allNodes() {
			if key, err := c.Exec(c.Context(), node, "sh", "-c", keyOf); key == old || key != c.shell(keyOf) {
				c.Errorf("%s lacks the new key (%v)", node, err)
			}
		}
		c.startMonitors() // they still run, and each has a keepalive connection from each controller again
		c.requireLeftAlone()
		c.requirePages(0)
		c.shell(queryPrometheus(`absent_over_time(ALERTS{severity="critical",alertstate="firing"}[1h])`))
	})
	c.run("the test alert fires", func(c networkLab) {
		c.Log(c.shell("nova-evac test-alert"))
		c.awaitShell("ctl1", queryPrometheus(`ALERTS{alertname="NovaEvacTest",severity="critical",alertstate="firing"}`))
	})
	c.runMonitored("a host dies in the gap", func(c networkLab) {
		const host = "compute-8"
		c.changeKey(1, 1)
		c.must(c.Kill(c.Context(), host, "power"))
		if out := c.changeKey(2, 3); !strings.Contains(out, "FAILED: "+host) {
			c.Error("the dead host is not reported")
		}
		c.Log(c.shell("nova-evac status"))
		if result, err := c.sim.Check(c.Context()); err != nil || result.Evacuated > 0 {
			c.Errorf("before step 4: got %+v (%v), want no evacuation", result, err)
		}
		c.began = time.Now()
		lastStep := c.keySteps(4, 4)
		c.must(lastStep.Start()) // it waits for the dead host
		c.awaitRecovery(4*time.Minute, host)
		admit := exec.CommandContext(c.Context(), "../lab/exec.sh", "ctl1", "nova-evac", "admit", "--yes", host)
		c.must(admit.Start()) // it waits for the host, which still has the old key
		defer func() { _ = admit.Wait() }()
		c.awaitShell(host, "pgrep -x pacemaker-remot")
		c.must(c.StartMonitors(c.Context(), host))
		c.Log(c.shell("nova-evac status"))
		key := c.shell("base64 /etc/pacemaker/authkey")
		_, err := c.Exec(c.Context(), host, "sh", "-ec",
			`echo "$0" | base64 -d >/etc/pacemaker/authkey; node-svc stop; node-svc start`, key)
		c.must(err)
		_ = lastStep.Wait() // its five minutes may be over
		c.requireUnharmed(host)
	})
}

// keySteps returns the command that takes some of the manual's steps, which count from 1.
func (c networkLab) keySteps(first, last int) *exec.Cmd {
	c.Helper()
	page, err := os.ReadFile("../../docs/changing-the-key.md")
	c.must(err)
	text := strings.Replace(string(page), "compute-1 compute-2 compute-3", strings.Join(hostRange(1, networkHosts), " "), 1)
	steps := regexp.MustCompile(`(?m)(?:^ {7}.*\n)+`).FindAllString(text, -1)
	if len(steps) != 4 {
		c.Fatalf("the manual has %d blocks of commands, want 4", len(steps))
	}
	variables, _, _ := strings.Cut(steps[0], "\n")
	script := operatorsShell + variables + "\n" + strings.Join(steps[first-1:last], "")
	command := exec.CommandContext(c.Context(), "bash", "-ec", script)
	tool, err := filepath.Abs("../lab/exec.sh")
	c.must(err)
	command.Dir, command.Env = c.TempDir(), append(os.Environ(), "EXEC="+tool)
	return command
}

func (c networkLab) changeKey(first, last int) string {
	c.Helper()
	out, err := c.keySteps(first, last).CombinedOutput()
	c.Logf("steps %d to %d: %s", first, last, out)
	c.must(err)
	return string(out)
}

// startPrometheus starts one on ctl1, and waits until it has scraped all supervisors.
func (c networkLab) startPrometheus() {
	c.Helper()
	rules, err := os.ReadFile("../../docs/monitoring/nova-evac.rules.yml")
	c.must(err)
	c.writeFile("ctl1", "/root/rules.yml", string(rules))
	c.writeFile("ctl1", "/root/prometheus.yml", `{global: {scrape_interval: 5s, evaluation_interval: 5s}, rule_files: [rules.yml],
  scrape_configs: [{job_name: nova-evac, static_configs: [{targets: ["ctl1:9817", "ctl2:9817", "ctl3:9817"]}]}]}`)
	c.shell("cd /root; setsid --fork " + filepath.Dir(lab.Promtool()) + "/prometheus --config.file prometheus.yml " +
		"--storage.tsdb.path data --web.listen-address 127.0.0.1:9090 </dev/null >/var/log/prometheus.log 2>&1")
	c.awaitShell("ctl1", queryPrometheus("sum(nova_evac_healthy) == 3"))
}

// queryPrometheus returns a script for ctl1 that fails if an expression has no result.
func queryPrometheus(expression string) string {
	return fmt.Sprintf("%s query instant http://127.0.0.1:9090 '%s' | grep '=>'", lab.Promtool(), expression)
}
