package setup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/fence"
)

const whyAsked = "hosts that become unreachable together get a grace period before fencing, " +
	"so a switch reboot does not get them powered off"

// choosePatience finds the device that asks silent hosts, or an id for a new one if an operator wants one.
func (b *builder) choosePatience() {
	const id = "fence-patience"
	existing := b.c.OfType(cibconfig.Patience)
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

// onlyAsks reports whether the device that asks hosts is the only one.
func (b *builder) onlyAsks(devices []string) bool {
	return b.patienceID != "" && slices.Equal(devices, []string{b.patienceID})
}

// askFirst puts the device that asks hosts alone into the first level, and the other levels behind it.
func (b *builder) askFirst(levels []wanted) []wanted {
	all := []wanted{{[]string{b.patienceID}, whyAsked}}
	for _, l := range levels {
		l.devices = slices.DeleteFunc(slices.Clone(l.devices), func(id string) bool { return id == b.patienceID })
		if len(l.devices) > 0 {
			all = append(all, l)
		}
	}
	return all
}

// patience sees to the device that asks hosts.
func (b *builder) patience() {
	if b.patienceID == "" {
		return
	}
	var nodes []string
	for _, c := range b.computes {
		if slices.Contains(b.evacuated, c.node) && c.resource != "" {
			nodes = append(nodes, c.node)
		}
	}
	if len(nodes) == 0 {
		b.block("The grace period applies only to compute hosts that are remote nodes with a fence device, " +
			"and there are none")
	} else if p, there := b.c.Primitive(b.patienceID); there {
		b.oldPatience(p, nodes)
	} else {
		hosts := []Pair{{"pcmk_host_check", "static-list"}, {"pcmk_host_list", strings.Join(nodes, " ")}}
		b.step(Step{
			Change: AddPrimitive{
				ID: b.patienceID, Class: "stonith", Type: cibconfig.Patience,
				Parameters: append(hosts, patienceLimits(fence.DefaultPatience)...),
				Meta:       b.againstDefaults(),
				Operations: []Operation{{"monitor", "60s", "20s"}},
			},
			Why: whyPatience,
		})
	}
	b.optIn(b.patienceID+"-opt-in", b.patienceID)
}

const whyPatience = "the grace period device probes all unreachable hosts concurrently, and must not be retried"

func (b *builder) oldPatience(p cibconfig.Primitive, nodes []string) {
	b.keepsRunning(p, nil)
	if list := p.Parameters["pcmk_host_list"]; list != "" {
		lacking := slices.DeleteFunc(slices.Clone(nodes), p.HasTarget)
		list = strings.Join(append([]string{list}, lacking...), " ")
		b.parameter(p, "pcmk_host_list", b.pruneHostList(list), whyPatience)
	}
	for _, limit := range patienceLimits(fence.PatienceOf(p)) {
		now := p.Parameters[limit.Name]
		least, _ := cibconfig.Duration(limit.Value)
		if limit.Name == fence.OffTimeoutParameter && atLeast(least)(now) {
			limit.Value = now
		}
		b.parameter(p, limit.Name, limit.Value, whyPatience)
	}
}

// patienceLimits are the parameters by which Pacemaker lets the device work. By default Pacemaker has it
// ask one host after another, each twice, for a minute.
func patienceLimits(asks time.Duration) []Pair {
	return []Pair{
		{"pcmk_action_limit", "-1"},
		{"pcmk_off_retries", "1"},
		{fence.OffTimeoutParameter, seconds(asks + fence.OffMargin)},
	}
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.0fs", d.Seconds()) }
