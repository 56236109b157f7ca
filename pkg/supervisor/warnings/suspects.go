package warnings

import (
	"context"
	"errors"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// suspects has Nova's answer about each instance that a series of failures lists, by ID.
type suspects map[string]nova.Server

// renew returns the answers for a series. It asks only once about an instance, unless that fails.
func (known suspects) renew(ctx context.Context, n Nova, series status.Series) suspects {
	current := suspects{}
	for _, suspect := range series.Named() {
		server, isKnown := known[suspect.ID]
		if !isKnown {
			var err error
			server, err = n.Server(ctx, suspect.ID)
			isKnown = err == nil || errors.Is(err, nova.ErrNotFound)
		}
		if isKnown {
			current[suspect.ID] = server
		}
	}
	return current
}

// describe adds the names and the projects to the suspects of a series.
func (known suspects) describe(series *status.Series) {
	for n := range series.Suspects {
		suspect := &series.Suspects[n]
		suspect.Name, suspect.Project = known[suspect.ID].Name, known[suspect.ID].Project
	}
}
