package store

import "context"

// Sharings is a store of one value, the note of the hosts that share their disks. It is stored next to the records, in
// a form that older versions ignore. Package disks encodes it.
type Sharings interface {
	// SharingValue returns the value, or "" if there is none.
	SharingValue(ctx context.Context) (string, error)
	// ReplaceSharing stores value if the stored one is still exactly old, and fails with ErrConflict otherwise.
	ReplaceSharing(ctx context.Context, old, value string) error
}

// SharingName is the name of the note's nvpair. One value for all hosts costs the CIB little more than their names.
const SharingName = "shared-disks"

// SharingValue implements Sharings.
func (p Pacemaker) SharingValue(ctx context.Context) (string, error) { return p.Note(ctx, SharingName) }

// ReplaceSharing implements Sharings.
func (p Pacemaker) ReplaceSharing(ctx context.Context, old, value string) error {
	return p.ReplaceNote(ctx, SharingName, old, value)
}

// SharingValue implements Sharings.
func (f File) SharingValue(ctx context.Context) (string, error) { return f.Note(ctx, SharingName) }

// ReplaceSharing implements Sharings.
func (f File) ReplaceSharing(ctx context.Context, old, value string) error {
	return f.ReplaceNote(ctx, SharingName, old, value)
}

// SharingValue implements Sharings.
func (m *Memory) SharingValue(ctx context.Context) (string, error) { return m.Note(ctx, SharingName) }

// ReplaceSharing implements Sharings.
func (m *Memory) ReplaceSharing(ctx context.Context, old, value string) error {
	return m.ReplaceNote(ctx, SharingName, old, value)
}
