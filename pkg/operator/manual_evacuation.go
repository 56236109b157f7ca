package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// HostUpError is the error with which ManualEvacuation refuses a host whose nova-compute is up.
type HostUpError struct{ error }

// ManualEvacuation records that an operator wants a host evacuated.
type ManualEvacuation struct {
	Nova    evacuate.Nova
	Records cib.Records
	Domain  string
	Now     func() time.Time
	// Probe asks the machine of a host whether it is on, and returns the address that it has tried. Optional.
	Probe func(ctx context.Context, host string) (address string, answer cluster.ProbeResult)
	// Fencings returns the cluster's fencing history; nil: there is no cluster.
	Fencings func(ctx context.Context) ([]cluster.Fencing, error)
	// PoweredOff is the operator's word that the host is off.
	PoweredOff bool
	// Unseen is true if somebody else may have sent instances of which Nova shows nothing yet.
	Unseen bool
	// Node returns the cluster's node of a host that has one of these names, or an empty string if there is none;
	// nil: there is no cluster.
	Node func(ctx context.Context, names ...string) (string, error)
	// Machine names this machine, whose clock Now is (see record.Record.StampedBy).
	Machine string
}

// Record writes the host's record. It refuses a host that Nova does not know, and a host of which nothing proves that
// it is off. Proof is an unfinished record, forced_down in Nova, a fencing since the last heartbeat, or the
// operator's word. If the host's evacuation is under way already, it goes on as it is.
func (b ManualEvacuation) Record(ctx context.Context, host string) (cib.Stored, error) {
	at, err := findHost(ctx, b.Nova, b.Records, host, b.Domain)
	if err != nil {
		return cib.Stored{}, err
	}
	if err := at.match.Err(); err != nil {
		return cib.Stored{}, err
	}
	service := at.match.Service
	node, err := b.node(ctx, service.Host, host)
	if err != nil {
		return cib.Stored{}, err
	}
	if at.record == nil || at.record.Err != nil || !at.record.Unfinished() {
		if err := b.proof(ctx, at, host, node); err != nil {
			return cib.Stored{}, err
		}
	}
	name := service.Host
	if at.record != nil { // the fence device may have recorded it under another name
		name = at.record.Host
	}
	if at.unclear != nil {
		node = cmp.Or(node, at.unclear.NodeName())
	}
	if node == name {
		node = ""
	}
	s, _, err := cib.Modify(ctx, b.Records, name, func(r cib.Stored, found bool) (record.Record, bool) {
		now := record.Stamp{At: b.Now(), By: b.Machine}
		next := r.NextGeneration(cmp.Or(r.Node, node), now)
		told, fenced := service.FencingMarker()
		switch readable := found && r.Err == nil; {
		case readable && r.Unfinished() && at.unclear == nil:
			return r.Record, false
		case !readable && fenced: // the record is lost, and instances may have been sent under it
			told.Node = cmp.Or(told.Node, node)
			next = record.FromMarker(name, told, now.At)
		case !readable:
			next = record.NewlyFenced(name, node, now)
		}
		return b.begin(next, at.unclear), true
	})
	if err == nil && at.unclear != nil {
		err = b.Records.Delete(ctx, *at.unclear)
	}
	return s, err
}

// node calls Node. Without a cluster it returns an empty string.
func (b ManualEvacuation) node(ctx context.Context, names ...string) (string, error) {
	if b.Node == nil {
		return "", nil
	}
	return b.Node(ctx, names...)
}

// begin returns the record with which the evacuation begins. unclear is another record that this one
// replaces; nil: there is none.
func (b ManualEvacuation) begin(r record.Record, unclear *cib.Stored) record.Record {
	if unclear != nil {
		r.Unconfirmed = r.Unconfirmed || unclear.Unconfirmed
		if !b.PoweredOff {
			r, _ = r.WithPowerSeen(unclear.Power, b.Now())
		}
	}
	if b.Unseen {
		return r.Disowned(b.Now())
	}
	return r
}

// proof returns an error if nothing proves that a host is off.
func (b ManualEvacuation) proof(ctx context.Context, at found, host, node string) error {
	service, clock, heard := at.match.Service, at.cloud.Clock, history.Stamp(at.match.Service.Updated)
	if service.ForcedDown {
		return nil
	}
	if b.PoweredOff {
		return b.silent(ctx, service.Host)
	}
	names := []string{host, service.Host, node}
	if at.record != nil && at.record.Err == nil {
		names = append(names, at.record.NodeName())
	}
	if at.unclear != nil {
		names = append(names, at.unclear.NodeName())
		// While Nova has the nova-compute up, the clock of another machine proves nothing.
		ours := at.unclear.StampedBy != "" && at.unclear.StampedBy == b.Machine
		if (ours || !service.Up) && !clock.LocalFencing(at.unclear.Since).PossiblyBefore(heard) {
			return nil // the host was fenced, and only its name in Nova was unclear
		}
	}
	why := errors.New("there is no cluster to ask")
	if b.Fencings != nil {
		fencings, err := b.Fencings(ctx)
		why = cmp.Or(err, errors.New("the cluster's fencing history does not say that it was fenced since"))
		// Nova writes its heartbeats every ten seconds, by a clock of its own.
		for _, f := range fencings {
			target := slices.ContainsFunc(names, func(name string) bool { return hostname.Matches(f.Target, name) })
			// Operators also confirm a host that runs, to rid the cluster of its state. If Nova has the
			// host up, it is such a host.
			off := f.CutPower() || f.Confirmed && !f.Failed && !service.Up
			if target && off && !clock.LocalFencing(f.Completed).PossiblyBefore(heard) {
				return nil
			}
		}
	}
	seen := service.Updated.UTC().Format(time.RFC3339)
	if service.Up {
		return &HostUpError{fmt.Errorf("host %s: its nova-compute is up (last seen %s): its instances run; 'nova-evac host --fence %[1]s' has it fenced first",
			service.Host, seen)}
	}
	// The host may be cut off from the network, while its instances run.
	return fmt.Errorf("host %s: it is silent since %s, and nothing proves that it is off: %v; its instances may run, and would run twice. "+
		"'nova-evac host --fence %[1]s' has it fenced first; if you have switched it off yourself, say so with --i-have-powered-it-off",
		service.Host, seen, why)
}

// silent returns an error if the machine of a host answers. An operator may have mistyped the name.
func (b ManualEvacuation) silent(ctx context.Context, host string) error {
	if b.Probe == nil {
		return nil
	}
	for range cluster.MinProbes {
		if address, answer := b.Probe(ctx, host); answer.On() {
			return &HostUpError{fmt.Errorf("host %s: its machine answers at %s, so its instances may run. If it is off, and something "+
				"else answers there: openstack compute service set --down %[1]s nova-compute, then run this again", host, address)}
		}
	}
	return nil
}
