package supervisor

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/supervisor/lifesign"
)

// This file connects a supervisor to the lifesign.Reader, which has the marks of silent hosts read.

func (s *Supervisor) newMarkReader() *lifesign.Reader {
	return lifesign.New(lifesign.Options{Monitors: s.monitors, Known: s.sharing.Known, Site: s.markSite, Now: s.Now})
}

// markSite is the value of lifesign.Options.Site. A host that another supervisor evacuates counts as silent, so that a
// takeover need not wait for its standstill again.
func (s *Supervisor) markSite() lifesign.Site {
	site, records := lifesign.Site{Reports: s.guestFindings().Marks}, s.facts.CachedRecords()
	site.Services, _ = s.listing.get()
	for _, h := range s.account().Hosts {
		isUnfinished := func(r record.Stored) bool { return r.NodeName() == h.Node && r.Unfinished() }
		switch {
		case h.Service.Host == "":
		case h.Connected:
			site.Connected = append(site.Connected, h.Service.Host)
		case !h.Off || slices.ContainsFunc(records, isUnfinished):
			site.Silent = append(site.Silent, h.Service.Host)
		}
	}
	return site
}

// lastWrites is the value of hostmonitor.Options.LastWrites.
func (s *Supervisor) lastWrites() map[string]lifesign.Write {
	if s.marks == nil {
		return nil
	}
	return s.marks.LastWrites()
}

// followMark has the mark of the claimed host read until ctx ends. host is its name in Nova, or "" if that is unknown.
func (e *evacuator) followMark(ctx context.Context, host string) {
	if e.s.marks == nil || host == "" {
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
	claim := lifesign.ClaimOf(e.record.Found, e.s.bmcs.Standing(e.record.NodeName()).IsProven)
	verdict := e.s.marks.Verdict(e.followed, claim)
	e.power.hasOutlivedFencing = e.power.hasOutlivedFencing || verdict == lifesign.Writes
	return sourcesByMark[verdict]
}
