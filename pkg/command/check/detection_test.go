package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

func detectionFindings(t *testing.T, f Facts) []Finding {
	findings := slices.DeleteFunc(Findings(f), func(f Finding) bool { return f.Topic != Detection })
	for _, finding := range findings {
		readable(t, finding)
	}
	return findings
}

// spare gives nodes a first level that waits for a silent host.
func spare(c *cib.Config, nodes ...string) {
	c.Primitives = append(c.Primitives, cib.Primitive{ID: "wait", Class: "stonith", Type: cib.Patience,
		Parameters: map[string]string{cib.SilenceTimeout: "50"}})
	for _, node := range nodes {
		c.Levels = append(c.Levels, cib.Level{Target: node, Devices: []string{"wait"}})
	}
}

func TestCheckSaysWhetherAHostIsRecoveredEarly(t *testing.T) {
	const (
		host   = "compute-1"
		silent = "no answer"
		logs   = instancemonitor.LogsPanics
		level  = `target="compute-1" index="1" devices="bmc,fence-nova"`
	)
	agent := func(name string) edits {
		return edits{`id="bmc" class="stonith" type="fence_lab"`, `id="bmc" class="stonith" type="` + name + `"`}
	}
	ipmi := agent("fence_ipmilan")
	kdump := slices.Concat(ipmi, edits{"</resources>", powerDevice("kdump", "fence_kdump") + "</resources>",
		level, level + `/><fencing-level target="compute-1" index="2" devices="kdump,bmc,fence-nova"`})
	member := slices.Concat(ipmi, edits{`id="compute-1" class="ocf"`, `id="unused" class="ocf"`,
		"<nodes>", `<nodes><node id="9" uname="compute-1"/>`})
	late, onlyCut := []string{"hint power-cut"}, []string{"hint panic", "fine power-cut"}
	for _, c := range []struct {
		name     string
		change   edits
		isSpared bool
		log      instancemonitor.PanicLog
		want     []string
		says     string // a part of the first finding
	}{
		{"all is there", ipmi, true, logs, []string{"fine power-cut", "fine panic"}, "1 of 3 hosts (compute-1)"},
		{"no monitor", ipmi, true, silent, late, "does not answer: 1 of 3 hosts (compute-1)"},
		{"a monitor of 0.9.0", ipmi, true, "", late, "another release"},
		{"a newer monitor", ipmi, true, "unheard of", late, "another release"},
		{"sbd", agent("fence_sbd"), true, logs, late, "reports its power"},
		{"no sparing", ipmi, false, logs, late, "sparing is off"},
		{"a full member needs no monitor for a power cut", member, false, silent, onlyCut, "does not answer"},
		{"Redfish", agent("fence_redfish"), true, logs, onlyCut, "IPMI"},
		{"a kdump level", kdump, true, logs, onlyCut, "kdump level"},
		{"no setting", ipmi, true, instancemonitor.PanicLogOff, onlyCut, "panic_op"},
		{"no interface", ipmi, true, instancemonitor.NoSystemInterface, onlyCut, "ipmi_si"},
		{"a crash kernel", ipmi, true, instancemonitor.CrashKernelFirst, onlyCut, "crash kernel"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := sound(t, c.change)
			if c.isSpared {
				spare(&f.Cluster.Config, host)
			}
			f.Monitors = &InstanceMonitors{PanicLogs: map[string]instancemonitor.PanicLog{host: c.log}}
			if c.log == silent {
				delete(f.Monitors.PanicLogs, host)
			}
			var got, texts []string
			for _, finding := range detectionFindings(t, f) {
				if slices.Contains(finding.Hosts, host) {
					got, texts = append(got, finding.Severity.String()+" "+finding.About), append(texts, finding.Found)
				}
			}
			if !slices.Equal(got, c.want) || !strings.Contains(texts[0], c.says) {
				t.Errorf("got %q, saying %q; want %q, saying %q", got, texts, c.want, c.says)
			}
		})
	}
}

func TestCheckGroupsTheConnectedHostsByWhatDelaysThem(t *testing.T) {
	f := site(t, 100)
	f.Monitors = &InstanceMonitors{PanicLogs: map[string]instancemonitor.PanicLog{}}
	logs := []instancemonitor.PanicLog{instancemonitor.LogsPanics, instancemonitor.CrashKernelFirst}
	var hosts []string
	for n := 1; n <= 100; n++ {
		host := fmt.Sprint("compute-", n)
		hosts = append(hosts, host)
		f.Cluster.View.Nodes[host] = cluster.Node{Remote: true, Online: n < 100}
		if n < 90 {
			f.Monitors.PanicLogs[host] = logs[n%2]
		}
	}
	spare(&f.Cluster.Config, hosts...)
	var got []string
	for _, finding := range detectionFindings(t, f) {
		got = append(got, fmt.Sprint(brief(finding), " ", len(finding.Hosts)))
	}
	want := []string{"hint detection power-cut 10", "hint detection panic 3", "hint detection panic 43",
		"fine detection power-cut 89", "fine detection panic 43"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
