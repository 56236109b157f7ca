package supervisor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const (
	// markerInterval is the interval at which the records are compared with Nova's services. It matters only for a loss
	// that this supervisor has not noticed, and a list of services every half minute is nothing to Nova.
	markerInterval = 30 * time.Second
	// restoreDelay is how long a vanished record is left to its owner, which knows it best. It is also the retry interval.
	restoreDelay = 2 * claimTick
)

// watchMarkers restores records that the CIB has lost, from memory or from their witnesses in Nova.
func (s *Supervisor) watchMarkers(ctx context.Context) {
	compared, foreign := s.Fencings == nil, map[string]record.NovaMarker{}
	var failing failureLog
	for ctx.Err() == nil {
		compared = compared || s.compareHistory(ctx) == nil // once, at the start
		vanished := s.cache.vanishedRecords()
		err := s.compareMarkers(ctx, vanished, foreign)
		switch {
		case err == nil:
			s.cache.dropVanished(vanished)
			s.probes.forget(vanished)
		case len(vanished) > 0:
			s.cache.onVanish.signal()
		}
		if ctx.Err() == nil {
			failing.observe(err, s.Log, "compare the records with Nova")
		}
		select {
		case <-ctx.Done():
		case <-time.After(markerInterval):
		case <-s.cache.onVanish:
			sleep(ctx, restoreDelay)
		}
	}
}

// missedSince is how old a fencing may be that compareHistory warns of.
const missedSince = time.Hour

// compareHistory warns of hosts that were fenced, have been silent since, and have no record. Either the hook was not
// called, or its record was lost before Nova was told. The supervisors do not evacuate these hosts unasked: if a
// fencing level lacks the hook, its operator does not want the host evacuated.
func (s *Supervisor) compareHistory(ctx context.Context) error {
	fencings, err := s.Fencings(ctx)
	if err != nil {
		return err
	}
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return err
	}
	all, err := s.Records.Query(ctx)
	if err != nil {
		return err
	}
	cloud := s.cloud(services)
	of := cloud.ByHost(all)
	for _, f := range fencings {
		m := cloud.Named(f.Target)
		service := m.Service
		switch {
		case !f.CutPower(), m.State != hostname.Unique, len(of[service.Host]) > 0, len(hostname.Recorded(all, f.Target)) > 0,
			s.Now().Sub(f.Completed) > missedSince:
		// the host is back, or an operator has changed its service
		case cloud.Clock.LocalFencing(f.Completed).CertainlyBefore(history.Stamp(service.Updated)):
		default:
			s.Log.WithField("host", service.Host).Warnf("the host was fenced at %s and has been silent since, but has no record. If it is off, run: nova-evac host %s",
				f.Completed.UTC().Format(time.RFC3339), service.Host)
		}
	}
	return nil
}

// compareMarkers compares once. It asks Nova first: the hook writes the record before it tells Nova, so every witness
// that Nova shows had a record. vanished are the records that this supervisor has seen disappear. foreign has, by
// host, the witnesses of other clusters that the log has named.
func (s *Supervisor) compareMarkers(ctx context.Context, vanished []cib.Stored, foreign map[string]record.NovaMarker) error {
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return err
	}
	cloud := s.cloud(services)
	lastSeen := cloud.ByHost(vanished)
	// If the records that were read last agree with Nova, the store need not be asked.
	if len(lostRecords(services, cloud.ByHost(s.cache.all()), lastSeen)) == 0 {
		return nil
	}
	s.reread() // the store may not have reported that the records have changed
	all, err := s.Records.Query(ctx)
	if err != nil {
		return err
	}
	for _, lost := range lostRecords(services, cloud.ByHost(all), lastSeen) {
		log := s.Log.WithField("host", lost.host)
		if r := lost.stored; r != nil && lost.marker.SameFencing(r.NovaMarker()) {
			next := r.Record
			next.Node, next.Updated = lost.marker.Node, s.Now()
			if err := s.change(ctx, *r, next); err != nil {
				return err
			}
			continue
		}
		view, err := s.viewNow(ctx)
		switch {
		case err != nil:
			return err
		case !view.Quorum:
			return errNoQuorum
		}
		if lost.lastSeen == nil && !ownMarker(lost.marker, lost.host, slices.Collect(maps.Keys(view.Nodes))) {
			if foreign[lost.host] != lost.marker {
				foreign[lost.host] = lost.marker
				log.Warnf("nova-evac of another cluster has forced this host down (%s), and evacuates it. If there is no such cluster, run: nova-evac host %s",
					lost.marker.DisabledReason(), lost.host)
			}
			continue
		}
		err = s.restore(ctx, lost, view)
		switch {
		case errors.Is(err, cib.ErrExists), errors.Is(err, cib.ErrConflict), errors.Is(err, errReturned):
			continue // another supervisor was quicker, or the host was let in
		case err != nil:
			return err
		}
		log.Warnf("the record of fencing no. %d was lost; it was written again", lost.marker.Gen)
	}
	return nil
}

// ownMarker reports whether a witness is of this cluster: the host, or the controller of the owner that has claimed
// it, is one of the nodes. Several clusters may share one Nova. A host that another cluster evacuates has no record
// here, and none was lost.
func ownMarker(w record.NovaMarker, host string, nodes []string) bool {
	owner, _, _ := strings.Cut(w.Claim, "/")
	ownerNode, _ := record.OwnerNode(owner)
	return slices.Contains(nodes, ownerNode) || w.Node != "" && slices.Contains(nodes, w.Node) ||
		hostname.NodeOf(nodes, host) != ""
}

// lostRecord is a record of which Nova's witness knows more than the store.
type lostRecord struct {
	host   string // Nova's name
	reason string // the disabled_reason of its service
	marker record.NovaMarker
	stored *cib.Stored // nil: the store has no record of the host
	// lastSeen is the record as it was before it vanished; nil: this supervisor did not see that, or Nova knows more.
	lastSeen *cib.Stored
}

// lostRecords returns the records that are gone, went back in time, or lack only the cluster's name of the host.
// records are the stored ones and vanished those that have disappeared, both by Nova's names of the hosts.
func lostRecords(services []nova.Service, records, vanished map[string][]cib.Stored) []lostRecord {
	var lost []lostRecord
	for _, service := range services {
		witness, fenced := service.FencingMarker()
		one, of := lostRecord{host: service.Host, reason: service.DisabledReason, marker: witness}, records[service.Host]
		if last := vanished[service.Host]; len(of) == 0 && len(last) > 0 && stillCurrent(last[0].Record, service) {
			one.marker, one.lastSeen = last[0].NovaMarker(), &last[0]
			lost = append(lost, one)
			continue
		}
		if !fenced {
			continue
		}
		if len(of) == 0 {
			lost = append(lost, one)
			continue
		}
		r := of[0]
		nameless := r.Node == "" && witness.Node != "" && witness.Node != r.Host && witness.SameFencing(r.NovaMarker())
		if r.Err == nil && (nameless || laterInNova(witness, r.Record)) {
			one.stored = &r
			lost = append(lost, one)
		}
	}
	return lost
}

// stillCurrent reports whether a record that has vanished still describes its host: Nova has the host down for that
// very fencing and claim. If Masakari has overwritten the witness, nothing else tells of the fencing.
func stillCurrent(r record.Record, service nova.Service) bool {
	witness, fenced := service.FencingMarker()
	// While a host returns, forced_down may be cleared long before the host is enabled: see planForceUp.
	if returning := witness.Gen > 0 && r.Phase == record.Returning; !fenced && !returning {
		return service.ForcedDown && service.DisabledReason == nova.MasakariReason
	}
	return witness.SameFencing(r.NovaMarker()) && (witness.Claim == "" || witness.Claim == r.Claim)
}

// laterInNova returns whether a witness in Nova may be of a later fencing than the host's record. If the two have
// different ids, nothing tells which is the later one. Then a host whose record is finished is evacuated once more. A
// record that is not finished has an evacuation anyway, whose owner finds the claim in Nova and waits.
func laterInNova(w record.NovaMarker, r record.Record) bool {
	return w.LaterThan(r.NovaMarker()) || w.OtherRecord(r.NovaMarker()) && !r.Unfinished()
}

func (s *Supervisor) restore(ctx context.Context, lost lostRecord, view cluster.View) error {
	if lost.stored != nil {
		_, err := s.Records.Replace(ctx, *lost.stored, lost.stored.CorrectedFrom(lost.marker, s.Now()))
		return err
	}
	if err := s.stillFenced(ctx, lost); err != nil {
		return err
	}
	if lost.lastSeen != nil { // unlike the witness, it has an operator's hold, and tells whether the host is on
		_, err := s.Records.Create(ctx, lost.lastSeen.Record)
		return err
	}
	r := record.FromMarker(lost.host, lost.marker, s.Now())
	if r.Node == "" { // the lost record had the node's name; this one has Nova's, which may be a full one
		r.Node = hostname.NodeOf(slices.Collect(maps.Keys(view.Nodes)), lost.host)
	}
	_, err := s.Records.Create(ctx, r)
	return err
}

// errReturned: the witness that was read is not in Nova any more.
var errReturned = errors.New("the host was let in meanwhile")

// stillFenced asks Nova again, and returns errReturned if the host has returned to service. The host may have done so
// after Nova was asked and before the records were read. Then its record is rightly gone.
func (s *Supervisor) stillFenced(ctx context.Context, lost lostRecord) error {
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return err
	}
	m := s.cloud(services).Named(lost.host)
	if m.State != hostname.Unique {
		return m.Err()
	}
	if !m.Service.ForcedDown && lost.lastSeen == nil || m.Service.DisabledReason != lost.reason {
		return errReturned
	}
	return nil
}
