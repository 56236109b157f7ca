package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/supervisor/lifesign"
)

// This file has an owner follow the mark of its host.

// followMark has the mark of the claimed host read until ctx ends. host is its name in Nova, or "" if that is unknown.
func (e *evacuator) followMark(ctx context.Context, host string) {
	if !e.s.does(ReadingMarks) || host == "" {
		return
	}
	e.s.marks.Follow(ctx, host)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.followed = host
}

var sourcesByMark = map[lifesign.Verdict]evacuate.SourceState{
	lifesign.NoObjection: evacuate.SourceOff,
	lifesign.Unread:      evacuate.SourceUnread,
	lifesign.MayWrite:    evacuate.SourceMayWrite,
	lifesign.Writes:      evacuate.SourceWrites,
}

// sourceByMark returns the state of a host that is off by all other evidence. A gate that holds needs no such check:
// the host has booted. The caller must hold the claim's mutex.
func (e *evacuator) sourceByMark() evacuate.SourceState {
	if e.followed == "" {
		return evacuate.SourceOff
	}
	claim := lifesign.ClaimOf(e.record.Found, e.s.findings.BMCStanding(e.record.NodeName()).IsProven)
	verdict := e.s.marks.Verdict(e.followed, claim)
	e.power.hasOutlivedFencing = e.power.hasOutlivedFencing || verdict == lifesign.Writes
	return sourcesByMark[verdict]
}
