package rehearsal

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

func wereMonitorsAsked(bySource map[string]rules.Looks) bool {
	for _, looks := range bySource {
		if looks.By != nil {
			return true
		}
	}
	return false
}

// knownSharing returns the part of the real cluster's note that concerns the sources.
func knownSharing(bySource map[string]rules.Looks) disks.Known {
	var groups [][]string
	for _, looks := range bySource {
		groups = append(groups, looks.KnownGroup)
	}
	return disks.KnownOf(groups...)
}

// askDisks answers as the host's real monitor has. A mark is as far behind the failure as it was behind its host.
func (s *simulation) askDisks(
	_ context.Context, h hostmonitor.HostState, q instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	looks := s.Looks[q.Source]
	look, hasLooked := looks.By[h.Service.Host]
	switch {
	case !hasLooked:
		return instancemonitor.DiskAnswer{}, instancemonitor.ErrSilent
	case look.Err != nil:
		return instancemonitor.DiskAnswer{}, look.Err
	}
	answer := instancemonitor.DiskAnswer{Host: h.Service.Host, Kind: look.Kind}
	if !look.Mark.IsZero() {
		answer.Mark = s.Now.Add(look.Mark.Sub(looks.LastMark))
	}
	for _, id := range q.Instances {
		switch isFound, isSure := look.Found[id]; {
		case isFound:
			answer.Found = append(answer.Found, id)
		case !isSure:
			answer.Unknown = append(answer.Unknown, id)
		}
	}
	return answer, nil
}
