package supervisor_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// A room loses its power: a cell's database, and a host of that cell. A host of the other cell fails too.
func TestAHostIsRecoveredWhileAnotherCellIsDown(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.cloud.SetSecondCell(novasim.Cell{Hosts: []string{"compute-3"}, Down: true})
		w.must(h.fenceHost("compute-3"))
		w.must(h.fenceHost("compute-1"))
		time.Sleep(10 * time.Minute)
		w.requireRunningUnharmed(3)
		if !w.cloud.Up("compute-1") || w.cloud.Powered("compute-3") {
			t.Errorf("%+v", w.cloud.State().Hosts)
		}
	})
}
