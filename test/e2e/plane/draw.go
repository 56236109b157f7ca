package plane

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const (
	// latestFailure is how long after the first request a drawn controller fails at the latest.
	latestFailure = 20 * time.Second
	// drawnSpawnTime is how long the hypervisors take for a guest on a drawn day. So the failure always hits rebuilds.
	drawnSpawnTime = latestFailure
	// crowd is the number of instances on every fifth day.
	crowd = 40
)

// draw is what only the days from Draw have.
type draw struct {
	controller string
	instances  int
}

// Draw returns day n of a seed, counted from 1. Any controller fails, soon after the first request, and any supervisor
// owns the evacuation. The hosts have instance monitors, and nothing is declared. Nova's recovery is not measured.
func Draw(seed uint64, n int) Day {
	dice := rand.New(rand.NewPCG(seed, 0))
	d := Day{Name: fmt.Sprintf("day-%02d", n), Source: "compute-1"}
	var hat []int // drawn without replacement, so that each controller fails about equally often
	for range n {
		if len(hat) == 0 {
			hat = dice.Perm(len(lab.Controllers))
		}
		d.drawn.controller, hat = lab.Controllers[hat[0]], hat[1:]
		d.After = time.Duration(1+dice.Int64N(latestFailure.Milliseconds())) * time.Millisecond
	}
	if n%5 == 0 {
		d.drawn.instances = crowd
	}
	return d
}

func (d Day) isDrawn() bool { return d.drawn != draw{} }
