package setup

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// options are the options of the cluster that matter to nova-evac. fine reports whether a value is good enough.
var options = []struct {
	name, want string
	fine       func(value string) bool
	why        string
}{
	{"stonith-enabled", "true", cibconfig.IsTrue,
		"only fenced hosts are evacuated"},
	{"stonith-action", "off", func(value string) bool { return value == "off" },
		"a fenced compute host must stay off until its instances have moved; nova-evac then powers it on"},
	{"stonith-timeout", "60s", atLeast(time.Minute),
		"the fence device and the hook must both finish within this timeout"},
	{"concurrent-fencing", "true", cibconfig.IsTrue,
		"fence hosts that fail together concurrently; otherwise the second one waits for a minute"},
	{"load-threshold", "0%", func(value string) bool { return strings.TrimSuffix(value, "%") == "0" },
		"a busy cluster would otherwise fence one host at a time"},
}

func atLeast(least time.Duration) func(string) bool {
	return func(value string) bool {
		d, known := cibconfig.Duration(value)
		return known && d >= least
	}
}

// options sees to the options of the cluster.
func (b *builder) options() {
	for _, o := range options {
		name := b.c.OptionName(o.name)
		now, given := b.c.Properties[name]
		switch {
		case o.name == "stonith-action" && b.gated():
			b.note("stonith-action is left unchanged: nova-evacuate has refence=no, so setup assumes that the gate is " +
				"installed and that fenced hosts may reboot immediately")
			continue
		case o.name == "concurrent-fencing" && !given && b.c.FeatureSetAtLeast(3, 20):
			continue // Pacemaker 3 does it by itself
		}
		there := o.fine(b.c.Property(o.name))
		if there && given {
			o.want = now
		}
		b.step(Step{Change: Property{name, o.want}, Was: now, There: there, Why: o.why})
	}
}

// gated reports whether the cloud seems to have the gate: nova-evacuate has refence=no. Then hosts may be on
// before their instances have left them.
func (b *builder) gated() bool {
	return slices.ContainsFunc(b.c.OfType(agentType), func(p cibconfig.Primitive) bool {
		return slices.Contains([]string{"no", "0", "off", "false"}, strings.ToLower(p.Parameters["refence"]))
	})
}

// schema sees to it that the CIB's schema knows all that the plan needs. A cluster keeps the schema that
// it was made with through all upgrades. Alerts came last, with pacemaker-2.5.
func (b *builder) schema() {
	var major, minor int
	_, err := fmt.Sscanf(b.c.ValidateWith, "pacemaker-%d.%d", &major, &minor)
	if err == nil && (major < 2 || major == 2 && minor < 5) {
		b.block("The CIB uses the old schema %s, which does not support alerts. "+
			"Run 'cibadmin --upgrade --force', then run setup again", b.c.ValidateWith)
	}
}

// alert sees to it that Pacemaker tells the supervisors what happens in the cluster.
func (b *builder) alert() {
	const program = "/usr/sbin/nova-evac"
	b.step(Step{
		Change: Alert{ID: "nova-evac-alert", Path: program},
		There:  slices.ContainsFunc(b.c.Alerts, func(p string) bool { return path.Base(p) == path.Base(program) }),
		Why: "notify the supervisors immediately of lost nodes and fencing; " +
			"without this alert they poll every second",
	})
}
