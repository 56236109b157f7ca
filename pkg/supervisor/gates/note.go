package gates

import (
	"context"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// This file keeps the note of the full members that have a gate. After a blackout, nothing else tells that of a machine
// that is off.

// maxMissedAnnouncements is for how many polls a member in service stays in the note without announcing its gate. After
// a restart of Pacemaker, the next announcement takes about as long as one interval between polls.
const maxMissedAnnouncements = 2

// gateNote updates the note. Only Run uses it.
type gateNote struct {
	g *Installed
	// missed counts, by node, the consecutive polls that have found it in service without an announcement.
	missed map[string]int
	// wasEmpty spares a cluster without such members the query.
	wasEmpty bool
}

// update compares the note with the versions that the gates have announced.
func (n *gateNote) update(ctx context.Context, versions map[string]string) error {
	view, err := n.g.Facts.View(ctx, facts.IdlePollInterval)
	if err != nil || !view.Quorum {
		return err
	}
	gated := slices.DeleteFunc(slices.Collect(maps.Keys(versions)), func(node string) bool {
		return !n.g.Facts.IsMember(node)
	})
	if len(gated) == 0 && n.wasEmpty {
		return nil
	}
	noted, err := n.g.Cluster.GatedMembers(ctx)
	if err != nil {
		return err
	}
	missed := map[string]int{}
	for _, node := range noted {
		if versions[node] != "" || !n.g.Facts.IsMember(node) {
			continue
		}
		if n.g.isInService(ctx, node) {
			missed[node] = n.missed[node] + 1
		}
		if missed[node] <= maxMissedAnnouncements {
			gated = append(gated, node)
		}
	}
	n.missed, n.wasEmpty = missed, len(noted)+len(gated) == 0
	slices.Sort(gated)
	if slices.Equal(gated, noted) {
		return nil
	}
	if err := n.g.Facts.EnsureQuorum(ctx); err != nil {
		return err
	}
	return n.g.Cluster.NoteGatedMembers(ctx, gated)
}

// IsGatedMember reports whether the note has a node. It answers lifecycle.QueryGatedMember.
func (g *Installed) IsGatedMember(ctx context.Context, node string) (bool, error) {
	if !g.KeepsNote {
		return false, nil
	}
	noted, err := g.Cluster.GatedMembers(ctx)
	return slices.Contains(noted, node), err
}
