package nova

import (
	"context"
	"slices"
	"time"
)

// EvacuationLister lists evacuations; see Client.Evacuations.
type EvacuationLister interface {
	Evacuations(ctx context.Context, host string, since time.Time) ([]Migration, error)
}

// IsPartlyEvacuated reports whether an instance has left host by an evacuation, or is leaving it, and the host's
// nova-compute has not started since. That start destroys the host's copy of the instance.
func IsPartlyEvacuated(ctx context.Context, cloud EvacuationLister, host string) (bool, error) {
	evacuations, err := cloud.Evacuations(ctx, host, time.Time{})
	return slices.ContainsFunc(evacuations, func(m Migration) bool { return m.Source == host && m.AwaitsSource() }), err
}
