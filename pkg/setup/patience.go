package setup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/fence"
)

const whyGracePeriod = "hosts that become unreachable together get a grace period before fencing, " +
	"so a switch reboot does not get them powered off"

// choosePatience finds the existing grace period device, or picks an ID for a new one if the operator requested it.
func (b *builder) choosePatience() {
	const id = "fence-patience"
	existing := b.cfg.OfType(cibconfig.Patience)
	switch {
	case len(existing) > 0:
		b.patienceID = existing[0].ID
	case !b.Patience:
	case b.ids[id]:
		b.block("The resource ID %s is in use. Rename that resource, then run setup again", id)
	default:
		b.patienceID = id
	}
}

// isPatienceOnly reports whether devices consists of just the grace period device.
func (b *builder) isPatienceOnly(devices []string) bool {
	return b.patienceID != "" && slices.Equal(devices, []string{b.patienceID})
}

// withPatienceFirst returns levels with the grace period device moved into a first level of its own.
func (b *builder) withPatienceFirst(levels []desiredLevel) []desiredLevel {
	all := []desiredLevel{{[]string{b.patienceID}, whyGracePeriod}}
	for _, l := range levels {
		l.devices = slices.DeleteFunc(slices.Clone(l.devices), func(id string) bool { return id == b.patienceID })
		if len(l.devices) > 0 {
			all = append(all, l)
		}
	}
	return all
}

// planPatience plans the grace period device.
func (b *builder) planPatience() {
	if b.patienceID == "" {
		return
	}
	var nodes []string
	for _, c := range b.computes {
		if slices.Contains(b.protected, c.node) && c.resource != "" {
			nodes = append(nodes, c.node)
		}
	}
	if len(nodes) == 0 {
		b.block("The grace period applies only to compute hosts that are remote nodes with a fence device, " +
			"and there are none")
	} else if p, exists := b.cfg.Primitive(b.patienceID); exists {
		b.updatePatience(p, nodes)
	} else {
		hosts := []Pair{{"pcmk_host_check", "static-list"}, {"pcmk_host_list", strings.Join(nodes, " ")}}
		b.addStep(Step{
			Change: AddPrimitive{
				ID: b.patienceID, Class: "stonith", Type: cibconfig.Patience,
				Parameters: append(hosts, patienceLimits(fence.DefaultPatience)...),
				Meta:       b.defaultOverrides(),
				Operations: []Operation{{"monitor", "60s", "20s"}},
			},
			Why: whyPatience,
		})
	}
	b.optIn(b.patienceID+"-opt-in", b.patienceID)
}

const whyPatience = "the grace period device probes all unreachable hosts concurrently, and must not be retried"

// updatePatience plans the changes to an existing grace period device, which must cover nodes.
func (b *builder) updatePatience(p cibconfig.Primitive, nodes []string) {
	b.overrideDefaults(p, nil)
	if list := p.Parameters["pcmk_host_list"]; list != "" {
		missing := slices.DeleteFunc(slices.Clone(nodes), p.HasTarget)
		list = strings.Join(append([]string{list}, missing...), " ")
		b.setParameter(p, "pcmk_host_list", b.pruneHostList(list), whyPatience)
	}
	for _, limit := range patienceLimits(fence.PatienceOf(p)) {
		current := p.Parameters[limit.Name]
		minimum, _ := cibconfig.Duration(limit.Value)
		if limit.Name == fence.OffTimeoutParameter && atLeast(minimum)(current) {
			limit.Value = current
		}
		b.setParameter(p, limit.Name, limit.Value, whyPatience)
	}
}

// patienceLimits returns the Pacemaker parameters that the device needs. By default, Pacemaker would run it for one
// host at a time, try each twice, and allow it only a minute.
func patienceLimits(gracePeriod time.Duration) []Pair {
	return []Pair{
		{"pcmk_action_limit", "-1"},
		{"pcmk_off_retries", "1"},
		{fence.OffTimeoutParameter, seconds(gracePeriod + fence.OffMargin)},
	}
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.0fs", d.Seconds()) }
