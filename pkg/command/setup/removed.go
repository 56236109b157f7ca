package setup

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

const whyRemoved = "neither the cluster nor Nova has this host any more"

// findRemoved finds the hosts that nova-evac's devices and levels still name, although neither the cluster nor Nova has
// them. While Nova has a host, its level may be needed: to fence it during an evacuation, or by an operator.
func (b *builder) findRemoved() {
	var names []string
	for _, p := range slices.Concat(b.cfg.OfType(hookType), b.cfg.OfType(cib.Patience), b.cfg.SilenceDevices()) {
		names = append(names, p.Targets()...)
	}
	for _, l := range b.cfg.OrphanedLevels() {
		if b.cfg.HasOurDevice(l) {
			names = append(names, l.Target)
		}
	}
	hosts := hostname.NewDirectory(b.Services, b.Domain, history.Clock{})
	b.removed = cib.NodeSet{}
	for _, name := range slices.DeleteFunc(names, b.cfg.ConfiguredNodes().Has) {
		host, _ := b.plug(name)
		if hosts.Named(host).State == hostname.Unknown && hosts.Named(name).State == hostname.Unknown {
			b.removed[strings.ToLower(name)] = true
			continue
		}
		b.note("%s is not a cluster node, but Nova still has it, so its fencing configuration is kept. If it was "+
			"removed, delete its service in Nova, then run setup again", name)
	}
}

// removeLevels deletes nova-evac's levels of removed hosts. Other levels, and power devices, are the operator's.
func (b *builder) removeLevels() {
	for _, l := range b.cfg.OrphanedLevels() {
		if b.removed.Has(l.Target) && b.cfg.HasOurDevice(l) {
			change := SetLevel{Level: l, Old: l.Devices}
			change.Devices = nil
			b.addStep(Step{Change: change, Current: strings.Join(l.Devices, ","), Why: whyRemoved})
		}
	}
}

// withoutRemoved returns a device's nodes without the removed hosts. It never empties the list, because Pacemaker may
// use a device without one for any node.
func (b *builder) withoutRemoved(nodes []string) []string {
	if kept := lists.Without(nodes, b.removed.Has); len(kept) > 0 {
		return kept
	}
	return nodes
}

// pruneHostList returns a pcmk_host_list without the removed hosts. It keeps the text of a list that has none.
func (b *builder) pruneHostList(list string) string {
	nodes := cib.HostList(list)
	if kept := b.withoutRemoved(nodes); len(kept) < len(nodes) {
		return strings.Join(kept, " ")
	}
	return list
}
