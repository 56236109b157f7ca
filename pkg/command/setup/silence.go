package setup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/agent/fence"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

const (
	whySpare = "a silent host is waited for unless its BMC reports the power as off, " +
		"so a network failure does not get healthy hosts powered off"
	whyRejoin = "a lost member is waited for before its power is cut, and the hook runs only after the power is off"
	whyUnused = "no host is spared by this device any more"

	// maxLevel is the highest index of a fencing level that Pacemaker accepts.
	maxLevel = 9
)

func (in Input) wantsSparing() bool {
	switch {
	case in.SpareSilent != nil:
		return *in.SpareSilent
	case len(in.Cluster.SilenceDevices()) > 0:
		return true
	}
	choseGracePeriod := in.Patience || len(in.Cluster.OfType(cib.Patience)) > 0
	return len(in.Cluster.Hooks()) == 0 && !choseGracePeriod
}

// chooseSpared determines which compute hosts are fenced by the rules of package sparing, and notes why others are not.
func (b *builder) chooseSpared() {
	if !b.wantsSparing() {
		return
	}
	ofMembers, ofRemotes := map[string]bool{}, map[string]bool{} // by the ID of a level
	for _, c := range b.computes {
		for _, l := range b.cfg.LevelsOf(c.node) {
			ofMembers[l.ID] = ofMembers[l.ID] || c.resource == ""
			ofRemotes[l.ID] = ofRemotes[l.ID] || c.resource != ""
		}
	}
	excluded := map[string][]string{} // nodes, by blocker
	for _, c := range b.computes {
		levels := b.cfg.LevelsOf(c.node)
		var blocker string
		switch {
		case b.cfg.HasWatchdogLevel(c.node):
			blocker = "a fencing level has the watchdog"
		case len(levels) > 0 && ofMembers[levels[0].ID] && ofRemotes[levels[0].ID]:
			blocker = "full members and remote nodes share their fencing levels. Give each kind its own" + thenSpare
		case c.resource == "":
			blocker = b.memberBlocker(levels)
		default:
			blocker = b.remoteBlocker(levels)
		}
		if blocker == "" {
			b.spared[c.node] = true
			b.sparesRemotes = b.sparesRemotes || c.resource != ""
			continue
		}
		excluded[blocker] = append(excluded[blocker], c.node)
	}
	for _, blocker := range slices.Sorted(maps.Keys(excluded)) {
		b.note("%s: not spared in a network failure, because %s", abridged(excluded[blocker]), blocker)
	}
}

const thenSpare = ", then run setup with --spare-silent-hosts"

func idInUse(id string) string {
	return "the ID " + id + " is in use. Rename or remove what has it" + thenSpare
}

// memberBlocker returns why a full member with these levels cannot be spared, or "".
func (b *builder) memberBlocker(levels []cib.Level) string {
	for n := range max(len(levels), 1) {
		id := rejoinID(n)
		device, _ := b.cfg.Primitive(id)
		if device.Type != cib.Rejoin && (b.ids[id] || hasDevice(b.cfg.Levels, id)) {
			return idInUse(id)
		}
	}
	return ""
}

// remoteBlocker returns why a remote node with these levels cannot be spared, or "".
func (b *builder) remoteBlocker(levels []cib.Level) string {
	device, exists := b.patienceDevice()
	monitor := slices.IndexFunc(b.cfg.Primitives, isHostMonitor)
	switch {
	case !exists && b.ids[device.ID]:
		return idInUse(device.ID)
	case monitor >= 0:
		return b.cfg.Primitives[monitor].ID + " would have a running host evacuated. Remove that resource" + thenSpare
	case len(b.singletons) > 0:
		return fmt.Sprintf("%s may run there, and could then run twice. Ban each from remote nodes%s. For example: %s",
			abridged(b.singletons), thenSpare, banFromRemotes(b.singletons[0]))
	case len(levels) > 0 && levels[len(levels)-1].Index >= maxLevel && !hasDevice(levels, device.ID):
		return fmt.Sprintf("Pacemaker allows no fencing level after %d. Number the levels from 1%s",
			maxLevel, thenSpare)
	}
	return ""
}

func hasDevice(levels []cib.Level, id string) bool {
	return slices.ContainsFunc(levels, func(l cib.Level) bool { return slices.Contains(l.Devices, id) })
}

// rejoinID names the device of a member's nth level, counted from 0. Each level needs its own, because a controller
// runs a device only once in a fencing.
func rejoinID(n int) string {
	if n == 0 {
		return "fence-rejoin"
	}
	return fmt.Sprintf("fence-rejoin-%d", n+1)
}

// withRejoinFirst puts a rejoin device first in each level that cuts the power.
func withRejoinFirst(levels []desiredLevel) []desiredLevel {
	n := 0
	for i, l := range levels {
		if l.why == whyHookLast {
			levels[i] = desiredLevel{append([]string{rejoinID(n)}, l.devices...), whyRejoin}
			n++
		}
	}
	return levels
}

// levelsAfter returns the fencing levels as steps leave them.
func (b *builder) levelsAfter(steps []Step) []cib.Level {
	var levels []cib.Level
	changed := map[string]bool{}
	for _, s := range steps {
		if change, ok := s.Change.(SetLevel); ok {
			levels, changed[change.ID] = append(levels, change.Level), true
		}
	}
	kept := lists.Without(b.cfg.Levels, func(l cib.Level) bool { return changed[l.ID] })
	return append(levels, kept...)
}

// planSilenceDevices plans the devices that levelSteps need to spare silent hosts. It returns the existing ones that no
// host needs.
func (b *builder) planSilenceDevices(levelSteps []Step) (unused []string) {
	after := b.cfg
	after.Levels = b.levelsAfter(levelSteps)
	unused = cib.IDs(b.cfg.SilenceDevices())
	keep := func(id string) { unused = slices.DeleteFunc(unused, func(other string) bool { return other == id }) }
	plan := func(id, agent string, waits bool) {
		// For a node without levels, the success of this device alone would count as a fencing.
		device, _ := b.cfg.Primitive(id)
		added := lists.Without(b.protected, func(node string) bool {
			return !b.spared[node] || device.HasTarget(node)
		})
		nodes := slices.DeleteFunc(append(device.Targets(), added...), func(node string) bool {
			return b.removed.Has(node) || !hasDevice(after.LevelsOf(node), id)
		})
		if len(nodes) > 0 && cmp.Or(device.Type, agent) == agent {
			b.planSilenceDevice(id, agent, nodes, waits)
			keep(id)
		}
	}
	if b.hasGracePeriod {
		keep(b.patienceID)
	}
	if !b.wantsSparing() {
		return unused
	}
	if !b.hasGracePeriod {
		plan(b.patienceID, cib.Patience, true)
	}
	for n := range maxLevel {
		if hasDevice(after.Levels, rejoinID(n)) {
			plan(rejoinID(n), cib.Rejoin, n == 0)
		}
	}
	return unused
}

// planSilenceDevice creates or updates one device. It keeps an operator's silence_timeout.
func (b *builder) planSilenceDevice(id, agent string, nodes []string, waits bool) {
	device, exists := b.cfg.Primitive(id)
	parameters := []Pair{{"pcmk_host_check", "static-list"}, {"pcmk_host_list", strings.Join(nodes, " ")}}
	timeout, err := fence.SilenceTimeoutOf(device)
	if err != nil {
		b.problem("%s: %v. Correct the value, then run setup again", id, err)
	}
	for _, other := range b.cfg.OfType(agent) { // the device may replace one that an operator has named
		inherited, _ := fence.SilenceTimeoutOf(other)
		timeout = cmp.Or(timeout, inherited)
	}
	timeout = cmp.Or(timeout, sparing.DefaultTimeout)
	if waits {
		value := cmp.Or(device.Parameters[cib.SilenceTimeout], fmt.Sprint(timeout.Seconds()))
		parameters = append(parameters, Pair{cib.SilenceTimeout, value})
	}
	if device.IsGracePeriod() { // the parameter tells a later run that the site had the grace period
		name := ocf.PatienceParameter.Name
		value := cmp.Or(device.Parameters[name], fmt.Sprint(fence.DefaultPatience.Seconds()))
		parameters = append(parameters, Pair{name, value})
	}
	parameters = append(parameters, b.waitLimits(device, timeout)...)
	if exists {
		b.overrideDefaults(device, nil)
		for _, p := range parameters {
			b.setParameter(device, p.Name, p.Value, whySpare)
		}
	} else {
		b.addWaitingDevice(id, agent, parameters, whySpare)
	}
	b.optIn(id+"-opt-in", id)
}

// removeDevices deletes fence devices with their location constraints. It also takes them out of the levels that no
// step has changed, such as those of a host that Nova has lost: a level with a missing device always fails.
func (b *builder) removeDevices(ids []string) {
	isRemoved := func(id string) bool { return slices.Contains(ids, id) }
	for _, l := range b.levelsAfter(b.Steps) {
		if slices.ContainsFunc(l.Devices, isRemoved) {
			change := SetLevel{Level: l, Old: l.Devices}
			change.Devices = lists.Without(l.Devices, isRemoved)
			b.addStep(Step{Change: change, Current: strings.Join(l.Devices, ","), Why: whyUnused})
		}
	}
	for _, id := range ids {
		for _, l := range b.cfg.Locations {
			if slices.Equal(l.Resources, []string{id}) {
				b.addStep(Step{Change: Delete{"rsc_location", l.ID}, Why: whyUnused})
			}
		}
		b.addStep(Step{Change: Delete{"primitive", id}, Why: whyUnused})
	}
}
