package evacuate

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// Disks connects an evacuation to the instance monitors. With the zero value, nobody is asked.
type Disks struct {
	Ask instancemonitor.AskDisks
	// LastMark returns the fields of rules.Looks with those names. It is called at every poll, and must not block.
	LastMark func() (lastMark time.Time, hasMarked bool)
	// Note is called when a destination shows a mark of the host while hasMarked is false. It must store that in the
	// record, from which hasMarked is then true, so that every later owner waits for the proof of each arrival. No disk is
	// moved until it returns nil.
	Note func(ctx context.Context, kind instancemonitor.StorageKind) error
}
