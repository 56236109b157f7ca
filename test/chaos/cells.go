package chaos

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- another cell's database is down

// otherCellDies has the database of a second cell fail for good. None of the cluster's hosts is in that cell, and Nova
// queries it last, so all must end as well as without it.
func (w *world) otherCellDies(some injector) {
	share := 0.1
	if w.guards.requiredFaults() == "cell" || ordinaryFlag == "cell" {
		share = 1
	}
	some("cell", share, 1, 1, func(string) {
		w.count("another cell is down")
		w.log("another cell is down")
		w.cloud.SetSecondCell(novasim.Cell{Hosts: []string{"of-another-cell"}, Down: true})
	})
}

// failIfAnyCellIsDown is what a list of migrations does without nova.Client's fallback.
func (p *process) failIfAnyCellIsDown() error {
	if p.w.guards.noCellFallback && p.w.cloud.QueryAllCells() != nil {
		return &nova.Error{Op: "list migrations", Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
	}
	return nil
}
