package setup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// devices sees to it that the power devices fence reliably.
func (b *builder) devices() {
	for _, p := range b.c.Primitives {
		if flaw := p.Unreliable(); flaw != "" {
			b.note("%s (%s) is not accepted as proof that a machine is off: it %s", p.ID, p.Type, flaw)
		}
	}
	b.decideRace()
	b.setRetries()
	b.preventRestarts()
}

// preventRestarts keeps Pacemaker from restarting a power device whose BMC is unreachable.
func (b *builder) preventRestarts() {
	const why = "a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing " +
		"of other hosts (docs/reference/cluster.md, \"Unreachable BMCs\")"
	var shared []string
	for _, p := range b.c.Primitives {
		needs := b.c.RestartProtection(p)
		if p.SharesOperations && !needs.Complete() {
			shared = append(shared, p.ID)
			continue
		}
		for _, o := range needs.Operations {
			change := b.setOperation(p, o, "on-fail", cibconfig.OnFailIgnore)
			b.step(Step{Change: change, There: o.OnFail == cibconfig.OnFailIgnore, Why: why})
		}
		if needs.NeedsStickiness {
			b.step(Step{
				Change: SetAttribute{Resource: p.ID, Fences: true, Meta: true, Name: cibconfig.Stickiness, Value: "1"},
				Why:    why,
			})
		}
	}
	if len(shared) > 0 {
		b.note("These fence devices share their operations with other resources (id-ref), so setup does not change "+
			"them: %s. For the recommended settings, "+
			"see docs/reference/cluster.md, \"Unreachable BMCs\"", abridged(shared))
	}
}

// setRetries has Pacemaker retry the power devices that have no fallback. It keeps any value that is set.
func (b *builder) setRetries() {
	var delaying []string
	reboots := b.gated() && b.c.Reboots() // without the gate the plan sets stonith-action=off
	for _, r := range b.c.Retries(b.computeNodes(), reboots) {
		switch {
		case r.DelaysFallback():
			delaying = append(delaying, fmt.Sprintf("%s (%s=%s)", r.Device.ID, r.Parameter, r.Value()))
		case !r.HasFallback:
			b.parameter(r.Device, r.Parameter, cmp.Or(r.Value(), cibconfig.FenceRetries),
				"retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute")
		}
	}
	if len(delaying) > 0 {
		b.note("Retries on these fence devices delay the next fencing level: %s. "+
			"Remove the parameter unless this is intended", abridged(delaying))
	}
}

// decideRace sees to it that one of two members survives a split. With stonith-action=off, nobody would be left to power
// the other one on.
func (b *builder) decideRace() {
	members := b.c.Members()
	if !b.c.MayFenceEachOther() || slices.Equal(members, b.controllers()) {
		return
	}
	device := b.devicesOf(members[0])[0]
	if b.fencesOneOf(device, members[1:]) {
		b.parameter(device, "pcmk_delay_max", "30s", "a random delay keeps two nodes from fencing each other "+
			"simultaneously when their link fails")
		return
	}
	b.parameter(device, "pcmk_delay_base", cibconfig.FenceDelay,
		"a delay keeps two nodes from fencing each other when their link fails, so "+members[0]+" survives")
}
