package e2e

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// novaEvacuation is an evacuation record as Nova shows it.
type novaEvacuation struct {
	Status string `json:"status"`
	Dest   string `json:"dest_compute"`
}

func (c *cluster) evacuationsOfInstance(id string) []novaEvacuation {
	c.Helper()
	var answer struct{ Migrations []novaEvacuation }
	c.nova().get(c, "/os-migrations?migration_type=evacuation&instance_uuid="+id, &answer)
	return answer.Migrations
}

// The instance is evacuated twice, and each start of the source's nova-compute completes only one of the two records.
func destinationDiesInRebuild(c *cluster) {
	const source = "compute-1"
	c.enableGate()
	c.disable("compute-4", "it is outside the cluster, and would not be fenced")
	defer c.setStatus("enabled", "compute-4")
	ids, err := c.Boot(c.Context(), 1, source)
	c.must(err)
	id := ids[0]
	c.watchForSplitBrain(ids)

	release := c.holdSpawns(ids)
	defer release()
	c.must(c.Kill(c.Context(), source, "power"))
	dest := ""
	c.must(lab.Wait(c.Context(), 3*time.Minute, "the rebuild to begin", func(context.Context) error {
		all, server := c.evacuationsOfInstance(id), c.nova().server(c, id)
		if len(all) != 1 || server.Task == nil || *server.Task != "rebuild_spawning" {
			return fmt.Errorf("%+v, %+v", all, server)
		}
		dest = all[0].Dest
		return nil
	}))
	c.must(c.Kill(c.Context(), dest, "power"))
	release()

	restarts := false
	c.must(lab.Wait(c.Context(), 10*time.Minute, "both hosts to be in service", func(context.Context) error {
		if h, err := c.record(source); err == nil && h.Reason == record.ReasonEvacuationsOpen {
			restarts = true
			if h.NeedsOperator(time.Now()) || h.Gen > 1 {
				return fmt.Errorf("%w: it pages, or was fenced again: %+v", lab.ErrNever, h)
			}
		}
		for _, host := range []string{source, dest} {
			if s := c.novaService(host); s.Forced || s.Status != "enabled" || s.State != "up" {
				return fmt.Errorf("%s: %+v", host, s)
			}
		}
		return nil
	}))
	c.awaitReturn(source)
	c.awaitReturn(dest)

	all := c.evacuationsOfInstance(id)
	if len(all) != 2 || all[0].Status != "completed" || all[1].Status != "completed" || !restarts {
		c.Errorf("the evacuations are %+v; status has shown the restart: %v", all, restarts)
	}
	server, guests := c.nova().server(c, id), c.guests()[id]
	if server.Status != "ACTIVE" || server.Host == source || !slices.Equal(guests, []string{server.Host}) {
		c.Errorf("%+v, its guest is on %v", server, guests)
	}
}
