package status

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// hostGroup lists the hosts that are in one state.
type hostGroup struct {
	Label string
	Tone  tone
	Hosts []hostLink
}

// hostLink is a host's name, and the ID of its card if it has one.
type hostLink struct{ Name, Anchor string }

// hostGroups sorts all hosts of the census, and those with an entry, into groups. The most urgent group is the first.
func (p Page) hostGroups() []hostGroup {
	var groups []hostGroup
	listed := map[string]bool{}
	add := func(label string, t tone, names ...string) {
		for _, name := range names {
			if listed[name] {
				continue
			}
			listed[name] = true
			at := slices.IndexFunc(groups, func(g hostGroup) bool { return g.Label == label && g.Tone == t })
			if at < 0 {
				at, groups = len(groups), append(groups, hostGroup{Label: label, Tone: t})
			}
			link := hostLink{Name: screen.OneLine(name)}
			if _, hasCard := find(p.Hosts, name); hasCard {
				link.Anchor = anchor(name)
			}
			groups[at].Hosts = append(groups[at].Hosts, link)
		}
	}
	// An entry overrides the census, which may be older.
	var entries []Host
	allDisarmed := false
	for _, h := range p.Hosts {
		switch {
		case h.Host == record.AllHosts:
			allDisarmed = allDisarmed || h.Phase == Disarmed
		case h.Phase != Verifying: // that one is about instances on other hosts
			entries = append(entries, h)
			add(capitalized(h.label()), h.tone(p.Now), h.Host)
		}
	}
	for _, name := range p.Census.Names {
		listed[name] = len(Named(entries, name)) > 0 // perhaps under another spelling
	}
	if allDisarmed {
		add(capitalized(string(Disarmed)), warning, p.Census.Names...)
	}
	if p.Unread.mayHideUnprotected() {
		add("Being checked", neutral, p.Census.ProtectedNames...)
	}
	add("Protected", good, p.Census.ProtectedNames...)
	add("Outside the cluster", warning, p.Warnings.Outside...)
	add("Being checked", neutral, p.Census.Pending...)
	add("Not monitored", neutral, p.Census.Maintenance...)
	add("Out of use", neutral, p.Census.Unused...)
	add("Not known to be protected", warning, p.Census.Names...) // the others share a cause that concerns all hosts
	for _, g := range groups {
		slices.SortFunc(g.Hosts, func(a, b hostLink) int { return hostname.Compare(a.Name, b.Name) })
	}
	slices.SortStableFunc(groups, func(a, b hostGroup) int { return compareTones(a.Tone, b.Tone) })
	return groups
}

// label is the host's phase for people. In JSON, a maintenance has the phase Disarmed.
func (h Host) label() string {
	if h.Phase == Disarmed && h.InMaintenance {
		return "in maintenance"
	}
	return phase(h)
}
