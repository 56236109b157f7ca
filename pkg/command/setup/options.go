package setup

import (
	"path"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// planOptions plans the cluster options, and names the harmful ones that are the operator's.
func (b *builder) planOptions() {
	for _, o := range cib.Options {
		name, value := b.cfg.OptionName(o.Name), b.cfg.Property(o.Name)
		current, isSet := b.cfg.Properties[name]
		switch {
		case o.WhySet == "":
			if o.IsWrong(value) && o.Harm >= cib.Endangers {
				b.note("%s=%s is left unchanged, but %s. To correct it: crm_attribute --name %[1]s --update %[4]s",
					name, value, o.Effect, o.Want)
			}
			continue
		case o.Name == "stonith-action" && b.allowsEarlyBoot():
			b.note("stonith-action is left unchanged: nova-evacuate has refence=no, " +
				"so setup assumes that the gate is installed and that fenced hosts may reboot immediately")
			continue
		case o.Name == "concurrent-fencing" && !isSet && b.cfg.FeatureSetAtLeast(3, 20):
			continue // the default in Pacemaker 3
		}
		done := !o.IsWrong(value)
		if want, isDuration := cib.Duration(o.Want); isDuration { // setup leaves a margin, and check does not ask it
			done = atLeast(want)(value)
		}
		if done && isSet {
			o.Want = current
		}
		b.addStep(Step{Change: Property{name, o.Want}, Current: current, Done: done, Why: o.WhySet})
	}
}

func atLeast(minimum time.Duration) func(string) bool {
	return func(value string) bool {
		d, known := cib.Duration(value)
		return known && d >= minimum
	}
}

// allowsEarlyBoot reports whether nova-evacuate has refence=no. The site then relies on the gate, and lets hosts be on
// before their instances have moved.
func (b *builder) allowsEarlyBoot() bool {
	isNo := func(value string) bool {
		on, ok := config.ParseSwitch(value)
		return ok && !on
	}
	if value, assigned := b.Assigned["refence"]; assigned {
		return isNo(value)
	}
	return slices.ContainsFunc(b.cfg.OfType(agentType),
		func(p cib.Primitive) bool { return isNo(p.Parameters["refence"]) })
}

// checkSchema blocks the proposal if the CIB's schema is too old. A cluster keeps its original schema through all
// upgrades. The newest feature that setup needs is alerts, from pacemaker-2.5.
func (b *builder) checkSchema() {
	if b.cfg.HasSchemaBefore(2, 5) {
		b.block("The CIB uses the old schema %s, which does not support alerts. "+
			"Run 'cibadmin --upgrade --force', then run setup again", b.cfg.ValidateWith)
	}
}

// checkPacemakerVersion blocks a first installation on a Pacemaker that is too old. An existing one must remain able to
// change its password or its hosts.
func (b *builder) checkPacemakerVersion() {
	switch err := b.cfg.CheckPacemakerVersion(); {
	case err == nil:
	case len(b.cfg.OfType(agentType)) > 0:
		b.note("%v. Upgrade Pacemaker on all nodes", err)
	default:
		b.block("%v. Upgrade Pacemaker on all nodes, then run setup again", err)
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
