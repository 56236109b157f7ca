// Package gates remembers which hosts have a gate, because the cluster forgets that when a host fails. The knowledge
// decides when an operator is alerted, whether a host's departure needs evidence, and whether a full member is powered
// on without Nova.
package gates

import (
	"context"
	"slices"
	"sync"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// Cluster is the part of Pacemaker that Installed uses. cluster.Controller implements it.
type Cluster interface {
	Attribute(ctx context.Context, name string) (map[string]string, error)
	Coverage(ctx context.Context) (cluster.Coverage, error)
	// GatedMembers reads the note of the full members that have a gate, and NoteGatedMembers replaces it.
	GatedMembers(ctx context.Context) ([]string, error)
	NoteGatedMembers(ctx context.Context, nodes []string) error
}

// Installed knows which nodes have a gate. It is safe for concurrent use.
type Installed struct {
	Facts   *facts.Facts
	Cluster Cluster
	// KeepsNote is true if it keeps and uses the cluster's note of the full members that have a gate.
	KeepsNote bool
	// ChecksConnections is true if a remote node is in service only while Cluster.Coverage has it as connected.
	ChecksConnections bool
	Log               *logrus.Entry

	nodes sync.Map
}

// Has reports whether a node's gate had announced itself when the node was last in service. It is false unless Run
// runs.
func (g *Installed) Has(node string) bool {
	_, found := g.nodes.Load(node)
	return found
}

// Run keeps the result of Has and the note of gated members current until ctx ends.
func (g *Installed) Run(ctx context.Context) {
	note := gateNote{g: g}
	var failures loop.FailureLog
	for range loop.Every(ctx, facts.IdlePollInterval, loop.Immediately) {
		versions, err := g.Cluster.Attribute(ctx, string(cluster.GateVersionAttribute))
		if err != nil {
			continue
		}
		for node := range versions {
			g.nodes.Store(node, true)
		}
		for node := range g.nodes.Range {
			if node := node.(string); versions[node] == "" && g.isInService(ctx, node) {
				g.nodes.Delete(node)
			}
		}
		if !g.KeepsNote {
			continue
		}
		if err := note.update(ctx, versions); ctx.Err() == nil {
			failures.Observe(err, g.Log, "note which controllers have a gate")
		}
	}
}

// isInService reports whether a node is online and has no record. A remote node also seems online while the cluster
// tries to connect to it.
func (g *Installed) isInService(ctx context.Context, node string) bool {
	if slices.ContainsFunc(g.Facts.CachedRecords(), func(r record.Stored) bool { return r.NodeName() == node }) {
		return false
	}
	view, err := g.Facts.View(ctx, facts.IdlePollInterval)
	if err != nil || !view.Nodes[node].Live() {
		return false
	}
	if !view.Nodes[node].Remote || !g.ChecksConnections {
		return true
	}
	coverage, err := g.Cluster.Coverage(ctx)
	return err == nil && coverage.Nodes[node].Connection.State == cluster.Connected
}
