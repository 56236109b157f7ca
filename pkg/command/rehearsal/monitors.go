package rehearsal

import (
	"context"
	"errors"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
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

// monitors implements instancemonitor.Monitors. A rehearsal has no guests, so it answers only about disks.
type monitors struct{ *Facts }

func (s *simulation) connectMonitors(instancemonitor.Locate) instancemonitor.Monitors {
	return monitors{&s.Facts}
}

func (monitors) Report(context.Context, string) (instancemonitor.Report, error) {
	return instancemonitor.Report{}, errors.ErrUnsupported
}

func (monitors) Guests(
	context.Context, string, instancemonitor.GuestRequest,
) (map[string]instancemonitor.Guest, error) {
	return nil, errors.ErrUnsupported
}

func (monitors) Sample(context.Context, string, instancemonitor.PulseRequest) error {
	return errors.ErrUnsupported
}

func (monitors) Keepalive(context.Context, instancemonitor.Node) (instancemonitor.Keepalive, error) {
	return nil, errors.ErrUnsupported
}

// Disks answers as the host's real monitor has. A mark is as far behind the failure as it was behind its host.
func (m monitors) Disks(
	_ context.Context, host string, q instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	looks := m.Looks[q.Source]
	look, hasLooked := looks.By[host]
	switch {
	case !hasLooked:
		return instancemonitor.DiskAnswer{}, instancemonitor.ErrSilent
	case look.Err != nil:
		return instancemonitor.DiskAnswer{}, look.Err
	}
	answer := instancemonitor.DiskAnswer{Host: host, Kind: look.Kind}
	if !look.Mark.IsZero() {
		answer.Mark = m.Now.Add(look.Mark.Sub(looks.LastMark))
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
