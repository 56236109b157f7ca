package fence

import (
	"context"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// This file handles the fencing of a node whose devices switch the same machine as another node's. Only the hook sees the
// configuration at the moment of the fencing, so only it can keep a later correction from turning that into proof.

// cover returns the node's Cover, or the zero one if no power device of the cluster has preceded this call.
func (c *call) cover(ctx context.Context, node string) (cluster.Cover, error) {
	if c.Coverage == nil || !c.byPacemaker || c.given["records"] != "" {
		return cluster.Cover{}, nil
	}
	coverage, err := c.Coverage(ctx)
	return coverage.Of(node), err
}

// offWithoutProof ends such a fencing as the sparing agents would, without a record and without a word to Nova. Every
// version takes both for proof. The supervisors then report the host as lost, and evacuate nothing.
//
// A full member's fencing fails, because its success in Pacemaker's history would count. A remote node's succeeds, because
// a failure blocks the cluster. It is banned, or each attempt to connect to it would cut the other node's power again.
func (c *call) offWithoutProof(ctx context.Context, store *offStore, cover cluster.Cover) int {
	err := fmt.Errorf("off: host %s is NOT recorded, and may still be running. %s, so %s may have lost its power",
		c.host, cover.SharedPower, cover.SharedPower.OtherNode)
	if cover.Member {
		return c.fail(err)
	}
	c.warn("%v", err)
	if store.mayBan() {
		if err := c.Connection.BanRemote(ctx, store.node); err != nil {
			c.warn("%v", err)
		}
	}
	return exitOK
}
