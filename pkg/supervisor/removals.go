package supervisor

import (
	"cmp"
	"context"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file connects an evacuation to the monitors that remove its leftover guests.

// leftoverGuests returns the means to look for them. It is zero if this supervisor removes none.
func (s *Supervisor) leftoverGuests() evacuate.Guests {
	if !s.does(RemovingGuests) {
		return evacuate.Guests{}
	}
	return evacuate.Guests{Vetoes: func(host string) permit.Vetoes { return s.hostState(host).Vetoes }}
}

// guests adds the means to remove them.
func (e *evacuator) guests() evacuate.Guests {
	s, guests := e.s, e.s.leftoverGuests()
	guests.ReadVetoes = s.readVetoesOf
	guests.OnRemoval = func(r evacuate.Removal) {
		e.log.WithField("instance", r.ID).WithField("project", r.Project).
			Warnf("its leftover guest on %s is shut down: Nova cannot adopt it", r.Host)
		if s.Observer != nil {
			s.Observer.OnRemoval(e.stored().Record, r)
		}
	}
	return guests
}

// readVetoesOf reads the vetoes of a host without a record afresh. host is its name in Nova.
func (s *Supervisor) readVetoesOf(ctx context.Context, host string) (permit.Vetoes, error) {
	view, err := s.facts.ViewNow(ctx)
	if err != nil {
		return permit.None, err
	}
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return permit.None, err
	}
	directory, plugs := s.facts.Directory(services), s.account().Plugs
	own := record.Record{Host: host} // it may be outside the cluster
	for node := range view.Nodes {
		r := record.Record{Host: cmp.Or(plugs[node], node), Node: node}
		if m := directory.Of(r); m.State == hostname.Unique && m.Service.Host == host {
			own = r
		}
	}
	vetoes, err := s.readVetoes(ctx, own, host)
	return vetoes | permit.OfView(view, own.NodeName()), err
}
