// Package markers keeps the records and their markers in agreement. A marker is the copy of a record in Nova, in the
// disabled_reason of the host's service. Each outlives a loss of the other.
//
//	a marker, and no record    -> restore the record     (restore.go)
//	a marker of a healthy host -> remove the marker      (outlived.go)
//	a released record          -> add that to the marker (release.go)
//	a note of a maintenance    -> add that to the marker (maintenance.go)
package markers

import (
	"context"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/supervisor/windows"
)

// Nova is the part of the Nova API that a Keeper uses. *nova.Client implements it.
type Nova interface {
	nova.StartReader
	Services(ctx context.Context) ([]nova.Service, error)
	ForceDown(ctx context.Context, service nova.Service, reason string) error
	Disable(ctx context.Context, service nova.Service, reason string) error
	Unmark(ctx context.Context, service nova.Service) error
}

// Keeper compares the records with the markers. It has no state: each of its loops keeps its own.
type Keeper struct {
	Facts *facts.Facts
	Nova  Nova
	// Windows must get each list of services that Nova returns.
	Windows *windows.Keeper
	// APITimeout is how long a request to Nova can take effect.
	APITimeout time.Duration
	// Handles reports whether this supervisor may act on a record's host.
	Handles func(record.Record) bool
	// AwaitsProofs reports whether a record's host waits for the proof of an evacuated instance's disk.
	AwaitsProofs func(record.Record) bool
	Now          func() time.Time
	Log          *logrus.Entry
}
