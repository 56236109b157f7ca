package setup

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// requiredOptions are the cluster options that matter to nova-evac. acceptable reports whether a value is sufficient.
var requiredOptions = []struct {
	name, want string
	acceptable func(value string) bool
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

func atLeast(minimum time.Duration) func(string) bool {
	return func(value string) bool {
		d, known := cibconfig.Duration(value)
		return known && d >= minimum
	}
}

// planOptions plans the cluster options.
func (b *builder) planOptions() {
	for _, o := range requiredOptions {
		name := b.cfg.OptionName(o.name)
		current, isSet := b.cfg.Properties[name]
		switch {
		case o.name == "stonith-action" && b.hasGate():
			b.note("stonith-action is left unchanged: nova-evacuate has refence=no, " +
				"so setup assumes that the gate is installed and that fenced hosts may reboot immediately")
			continue
		case o.name == "concurrent-fencing" && !isSet && b.cfg.FeatureSetAtLeast(3, 20):
			continue // the default in Pacemaker 3
		}
		done := o.acceptable(b.cfg.Property(o.name))
		if done && isSet {
			o.want = current
		}
		b.addStep(Step{Change: Property{name, o.want}, Current: current, Done: done, Why: o.why})
	}
}

// hasGate reports whether the cloud appears to have the gate, because nova-evacuate has refence=no. Hosts may then be
// on before their instances have moved.
func (b *builder) hasGate() bool {
	isNo := func(value string) bool {
		return slices.Contains([]string{"no", "0", "off", "false"}, strings.ToLower(value))
	}
	if value, assigned := b.Assigned["refence"]; assigned {
		return isNo(value)
	}
	return slices.ContainsFunc(b.cfg.OfType(agentType),
		func(p cibconfig.Primitive) bool { return isNo(p.Parameters["refence"]) })
}

// checkSchema blocks the proposal if the CIB's schema is too old. A cluster keeps its original schema through all
// upgrades. The newest feature that setup needs is alerts, from pacemaker-2.5.
func (b *builder) checkSchema() {
	var major, minor int
	_, err := fmt.Sscanf(b.cfg.ValidateWith, "pacemaker-%d.%d", &major, &minor)
	if err == nil && (major < 2 || major == 2 && minor < 5) {
		b.block("The CIB uses the old schema %s, which does not support alerts. "+
			"Run 'cibadmin --upgrade --force', then run setup again", b.cfg.ValidateWith)
	}
}

// planAlert plans the alert through which Pacemaker notifies the supervisors of cluster events.
func (b *builder) planAlert() {
	const program = "/usr/sbin/nova-evac"
	b.addStep(Step{
		Change: Alert{ID: "nova-evac-alert", Path: program},
		Done:   slices.ContainsFunc(b.cfg.Alerts, func(p string) bool { return path.Base(p) == path.Base(program) }),
		Why: "notify the supervisors immediately of lost nodes and fencing; " +
			"without this alert they poll every second",
	})
}
