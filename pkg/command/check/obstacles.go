package check

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// byObstacle collects instances by the ID of their obstacle.
type byObstacle map[string]*obstacleGroup

// obstacleGroup is an obstacle with the names and the evidence of all its instances.
type obstacleGroup struct {
	forecast.Obstacle
	names []string
}

func (b byObstacle) add(o *forecast.Obstacle, name string) {
	h := b[o.ID]
	if h == nil {
		h = &obstacleGroup{Obstacle: *o}
		h.Evidence, b[o.ID] = nil, h
	}
	h.names, h.Evidence = append(h.names, name), append(h.Evidence, o.Evidence...)
}

// each calls report for each obstacle that has instances, in the order of obstacles, with a sentence about them.
func (b byObstacle) each(report func(o *obstacleGroup, sentence string)) {
	for _, id := range forecast.ObstacleIDs() {
		h := b[id]
		if h == nil {
			continue
		}
		verdict := "would not be recovered"
		switch h.Outcome {
		case forecast.Delayed:
			verdict = "would be recovered late"
		case forecast.Unknown:
			verdict = "may not be recovered"
		}
		slices.Sort(h.Evidence)
		h.Evidence = slices.Compact(h.Evidence)
		report(h, describeInstances(h.names)+" "+verdict+": "+h.Explanation())
	}
}
