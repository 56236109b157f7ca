package setup

import (
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// planPowerDevices plans the settings that make the power devices fence reliably.
func (b *builder) planPowerDevices() {
	for _, p := range b.cfg.Primitives {
		if flaw := p.Unreliable(); flaw != "" {
			b.note("%s (%s) is not accepted as proof that a machine is off: it %s", p.ID, p.Type, flaw)
		}
	}
	b.preventFenceRace()
	b.setRetries()
	b.preventRestarts()
}

// preventRestarts keeps Pacemaker from restarting a power device whose BMC is unreachable.
func (b *builder) preventRestarts() {
	const why = "a fence device whose BMC is unreachable must not be restarted or moved, " +
		"which would delay the fencing of other hosts (docs/reference/cluster.md, \"Unreachable BMCs\")"
	var shared []string
	for _, p := range b.cfg.Primitives {
		needs := b.cfg.RestartProtection(p)
		if p.SharesOperations && !needs.Complete() {
			shared = append(shared, p.ID)
			continue
		}
		for _, o := range needs.Operations {
			change := b.setOperation(p, o, "on-fail", cib.OnFailIgnore)
			b.addStep(Step{Change: change, Done: o.OnFail == cib.OnFailIgnore, Why: why})
		}
		if needs.NeedsStickiness {
			b.addStep(Step{
				Change: SetAttribute{
					Resource: p.ID, IsFenceDevice: true, Meta: true, Name: cib.Stickiness, Value: "1",
				},
				Why: why,
			})
		}
	}
	if len(shared) > 0 {
		b.note("These fence devices share their operations with other resources (id-ref), so setup does not change "+
			"them: %s. For the recommended settings, "+
			"see docs/reference/cluster.md, \"Unreachable BMCs\"", abridged(shared))
	}
}

// setRetries makes Pacemaker retry the power devices that have no fallback, and try the others once.
func (b *builder) setRetries() {
	var delaying []string
	reboots := b.allowsEarlyBoot() && b.cfg.Reboots() // otherwise the plan sets stonith-action=off
	for _, r := range b.cfg.Retries(b.computeNodes(), reboots) {
		switch {
		case r.HasFallback && r.Recommended() == cib.SingleAttempt:
			b.setParameter(r.Device, r.Parameter, r.Recommended(),
				"try a fence device only once if another follows, because each attempt on a silent BMC takes half a minute")
		case r.DelaysFallback():
			delaying = append(delaying, fmt.Sprintf("%s (%s=%s)", r.Device.ID, r.Parameter, r.Value()))
		case !r.HasFallback:
			b.setParameter(r.Device, r.Parameter, r.Recommended(),
				"retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute")
		}
	}
	if len(delaying) > 0 {
		b.note("Retries on these fence devices delay the next fencing level: %s. "+
			"Set the parameter to 1 unless this is intended", abridged(delaying))
	}
}

// preventFenceRace ensures that one of two members survives a partition. If they fenced each other with
// stonith-action=off, neither would remain to power the other on.
func (b *builder) preventFenceRace() {
	members := b.cfg.Members()
	if !b.cfg.MayFenceEachOther() || slices.Equal(members, b.controllers()) {
		return
	}
	device := b.powerDevicesOf(members[0])[0]
	if b.fencesAnyOf(device, members[1:]) {
		b.setParameter(device, "pcmk_delay_max", "30s", "a random delay keeps two nodes from fencing each other "+
			"simultaneously when their link fails")
		return
	}
	b.setParameter(device, "pcmk_delay_base", cib.FenceDelay,
		"a delay keeps two nodes from fencing each other when their link fails, so "+members[0]+" survives")
}

// newDeviceMeta returns the meta attributes of a fence device that setup creates. Without stickiness it would move
// whenever Pacemaker tries a silent host's connection on another controller.
func (b *builder) newDeviceMeta() []Pair {
	meta := b.defaultOverrides()
	if b.cfg.RscDefaults[cib.Stickiness] == "" {
		meta = append(meta, Pair{cib.Stickiness, "1"})
	}
	return meta
}
