package setup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/agent/fence"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

const whyGracePeriod = "hosts that become unreachable together get a grace period before fencing, " +
	"so a switch reboot does not get them powered off"

// patienceDevice returns the cluster's fence_nova_patience device. If there is none, only the ID for a new one is set.
func (b *builder) patienceDevice() (device cib.Primitive, exists bool) {
	if existing := b.cfg.OfType(cib.Patience); len(existing) > 0 {
		return existing[0], true
	}
	return cib.Primitive{ID: "fence-patience"}, false
}

// choosePatience decides whether remote nodes get the grace period, and which device is in their first level.
func (b *builder) choosePatience() {
	device, exists := b.patienceDevice()
	hadGracePeriod := device.IsGracePeriod() || device.Parameters[ocf.PatienceParameter.Name] != ""
	wantsGracePeriod := !b.sparesRemotes && (b.Patience || hadGracePeriod)
	switch {
	case wantsGracePeriod && !exists && b.ids[device.ID]:
		b.block("The resource ID %s is in use. Rename that resource, then run setup again", device.ID)
	case wantsGracePeriod, exists, b.sparesRemotes:
		b.patienceID, b.hasGracePeriod = device.ID, wantsGracePeriod
	}
}

// isPatienceOnly reports whether devices consists of just the grace period device.
func (b *builder) isPatienceOnly(devices []string) bool {
	return b.patienceID != "" && slices.Equal(devices, []string{b.patienceID})
}

// withWaitingDevices returns the levels of a compute host with the devices that wait before its power is cut.
func (b *builder) withWaitingDevices(c compute, levels []desiredLevel) []desiredLevel {
	isMember := c.resource == ""
	switch {
	case isMember && b.spared[c.node]:
		return withRejoinFirst(b.withoutPatience(levels))
	case b.spared[c.node]:
		return append([]desiredLevel{{[]string{b.patienceID}, whySpare}}, b.withoutPatience(levels)...)
	case b.hasGracePeriod && !isMember:
		return append([]desiredLevel{{[]string{b.patienceID}, whyGracePeriod}}, b.withoutPatience(levels)...)
	case b.hasGracePeriod, b.patienceID == "":
		return levels
	}
	return b.withoutPatience(levels)
}

// withoutPatience returns levels without the fence_nova_patience device, and without those that are then empty.
func (b *builder) withoutPatience(levels []desiredLevel) (all []desiredLevel) {
	for _, l := range levels {
		l.devices = lists.Without(l.devices, func(id string) bool { return id == b.patienceID })
		if len(l.devices) > 0 {
			all = append(all, l)
		}
	}
	return all
}

// planPatience plans the grace period device.
func (b *builder) planPatience() {
	if !b.hasGracePeriod {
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
		b.addWaitingDevice(b.patienceID, cib.Patience, append(hosts, b.waitLimits(p, fence.DefaultPatience)...),
			whyPatience)
	}
	b.optIn(b.patienceID+"-opt-in", b.patienceID)
}

const whyPatience = "the grace period device probes all unreachable hosts concurrently, and must not be retried"

// updatePatience plans the changes to an existing grace period device, which must cover nodes.
func (b *builder) updatePatience(p cib.Primitive, nodes []string) {
	b.overrideDefaults(p, nil)
	if list := p.Parameters["pcmk_host_list"]; list != "" {
		missing := lists.Without(nodes, p.HasTarget)
		list = strings.Join(append([]string{list}, missing...), " ")
		b.setParameter(p, "pcmk_host_list", b.pruneHostList(list), whyPatience)
	}
	if !p.IsGracePeriod() {
		b.setParameter(p, cib.SilenceTimeout, "", whyGracePeriod)
	}
	for _, limit := range b.waitLimits(p, fence.PatienceOf(p)) {
		b.setParameter(p, limit.Name, limit.Value, whyPatience)
	}
}

func (b *builder) addWaitingDevice(id, agent string, parameters []Pair, why string) {
	b.addStep(Step{
		Change: AddPrimitive{
			ID: id, Class: "stonith", Type: agent, Parameters: parameters,
			Meta:       b.newDeviceMeta(),
			Operations: []Operation{{"monitor", "60s", "20s"}},
		},
		Why: why,
	})
}

// waitLimits returns the Pacemaker parameters that a device needs in order to wait. By default, Pacemaker would run it
// for one host at a time, try each twice, and allow it only a minute. A longer timeout of the device is kept.
func (b *builder) waitLimits(device cib.Primitive, wait time.Duration) []Pair {
	timeout := device.Parameters[fence.OffTimeoutParameter]
	minimum := (wait + fence.OffMargin).Round(time.Second)
	if limit, _ := b.cfg.DeviceTimeout(timeout); limit < minimum {
		timeout = seconds(minimum)
	}
	return []Pair{{"pcmk_action_limit", "-1"}, {"pcmk_off_retries", "1"}, {fence.OffTimeoutParameter, timeout}}
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.0fs", d.Seconds()) }
