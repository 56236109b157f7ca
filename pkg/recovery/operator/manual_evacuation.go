package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// HostUpError is returned by ManualEvacuation.Record for a host whose nova-compute is up or whose machine is reachable.
type HostUpError struct{ error }

// ManualEvacuation creates the record for an evacuation that an operator requests.
type ManualEvacuation struct {
	Nova    evacuate.Nova
	Records store.Records
	Domain  string
	Now     func() time.Time
	// Probe checks whether a host's machine is powered on, and returns the address that it probed. Optional.
	Probe func(ctx context.Context, host string) (address string, answer cluster.ProbeResult)
	// Fencings returns the cluster's fencing history. It is nil if there is no cluster.
	Fencings func(ctx context.Context) ([]cluster.Fencing, error)
	// WhyFenced is as in cluster.Witness. It is nil if there is no cluster.
	WhyFenced func(ctx context.Context, node string) (record.Cause, error)
	// PoweredOff is true if the operator confirms that the host is powered off.
	PoweredOff bool
	// Unconfirmed is true if another tool may have submitted evacuation requests that Nova does not show yet.
	Unconfirmed bool
	// Node returns the cluster node of the host that has one of these names, or "" if there is none. Node is nil if
	// there is no cluster.
	Node func(ctx context.Context, names ...string) (string, error)
	// Machine is the name of this machine, whose clock Now reads (see record.Record.StampedBy).
	Machine string
}

// Record writes and returns the host's record. It refuses a host that Nova does not know, or that is not proven to be
// off. Proof is an unfinished record, a fencing since the last heartbeat, PoweredOff, or forced_down in Nova unless the
// record has the host as powered on since. An evacuation that is already in progress continues unchanged. But if its
// host was powered on, PoweredOff counts as another fencing.
func (b ManualEvacuation) Record(ctx context.Context, host string) (record.Stored, error) {
	in, err := takeInventory(ctx, b.Nova, b.Records, b.Domain)
	if err != nil {
		return record.Stored{}, err
	}
	lookup, err := in.find(host)
	if err != nil {
		return record.Stored{}, err
	}
	if err := lookup.match.ArgumentErr(); err != nil {
		return record.Stored{}, err
	}
	service := lookup.match.Service
	node, err := b.node(ctx, service.Host, host)
	if err != nil {
		return record.Stored{}, err
	}
	isUnderWay := lookup.record != nil && lookup.record.Err == nil && lookup.record.Unfinished()
	wentOffAgain := isUnderWay && b.PoweredOff && lookup.record.Power != record.PowerOff
	power := record.FoundUnknown
	if !isUnderWay || wentOffAgain {
		if power, err = b.checkPoweredOff(ctx, lookup, host, node); err != nil {
			return record.Stored{}, err
		}
	}
	if b.PoweredOff {
		power = record.ConfirmedOff
	}
	name := service.Host
	if lookup.record != nil { // the fence device may have recorded it under another name
		name = lookup.record.Host
	}
	if lookup.unresolved != nil {
		node = cmp.Or(node, lookup.unresolved.NodeName())
	}
	if node == name {
		node = ""
	}
	cause := record.CauseUnknown
	if b.WhyFenced != nil && !b.Unconfirmed { // another tool's fencing is not the operator's
		cause, _ = b.WhyFenced(ctx, cmp.Or(node, name)) // if that fails, the record's owner decides
	}
	s, _, err := store.Modify(ctx, b.Records, name, func(r record.Stored, found bool) (record.Record, bool) {
		now := record.Stamp{At: b.Now(), By: b.Machine}
		next := r.NextGeneration(cmp.Or(r.Node, node), now)
		marker, fenced := service.FencingMarker()
		switch readable := found && r.Err == nil; {
		case readable && r.Unfinished() && lookup.unresolved == nil && !wentOffAgain:
			return r.WithFound(max(r.Found, power)), power > r.Found
		case !readable && fenced: // the record is lost, and evacuations may have been requested under it
			marker.Node = cmp.Or(marker.Node, node)
			next = record.FromMarker(name, marker, now.At)
		case !readable:
			next = record.NewlyFenced(name, node, now)
			if lookup.unresolved != nil {
				next = next.Succeeding(lookup.unresolved.Record)
			}
		}
		return b.begin(next.WithFound(max(next.Found, power)), lookup.unresolved).WithCause(cause), true
	})
	if err == nil && lookup.unresolved != nil {
		err = b.Records.Delete(ctx, *lookup.unresolved)
	}
	return s, err
}

// CheckFenced returns an error if the cluster has just reported a node as fenced, and that does not prove that the node
// is off. Record alone would accept a host that somebody has forced down in Nova.
func (b ManualEvacuation) CheckFenced(ctx context.Context, host, node string) error {
	fencings, err := b.Fencings(ctx)
	if err != nil {
		return err
	}
	records, err := b.Records.Query(ctx)
	if err != nil {
		return err
	}
	needsRecord := slices.ContainsFunc(fencings, func(f cluster.Fencing) bool { return f.Target == node && f.NeedsRecord })
	if needsRecord && len(store.Plugged(records, host, node)) == 0 {
		return fmt.Errorf("host %s: the cluster counts it as fenced, but the hook has not recorded it, so it may still "+
			"be running. Repeat this command. If only a watchdog fences the host, power it off yourself, then run: "+
			"nova-evac host --i-have-powered-it-off %[1]s", host)
	}
	return nil
}

// node calls Node, or returns "" if there is no cluster.
func (b ManualEvacuation) node(ctx context.Context, names ...string) (string, error) {
	if b.Node == nil {
		return "", nil
	}
	return b.Node(ctx, names...)
}

// begin returns the record with which the evacuation starts. unresolved is another record that it replaces, or nil.
func (b ManualEvacuation) begin(r record.Record, unresolved *record.Stored) record.Record {
	if unresolved != nil {
		r.Unconfirmed, r.Found = r.Unconfirmed || unresolved.Unconfirmed, max(r.Found, unresolved.Found)
		if !b.PoweredOff {
			r, _ = r.WithPowerSeen(unresolved.Power, b.Now())
		}
	}
	if b.Unconfirmed {
		return r.Disowned(b.Now())
	}
	return r
}

// checkPoweredOff returns an error unless there is proof that the host is off. The result is record.ConfirmedOff if that
// proof is somebody's word.
func (b ManualEvacuation) checkPoweredOff(
	ctx context.Context, lookup lookupResult, host, node string,
) (record.PowerFound, error) {
	service, clock, lastHeartbeat := lookup.match.Service, lookup.directory.Clock,
		history.Stamp(lookup.match.Service.Updated)
	if service.ForcedDown {
		// A returning host is still forced down from its last fencing. With Unconfirmed, another tool has fenced it
		// again.
		on := lookup.record != nil && lookup.record.Err == nil && lookup.record.Power != record.PowerOff
		switch {
		case lookup.record == nil && !b.Unconfirmed && !service.Marked(): // an operator has forced it down
			return record.ConfirmedOff, nil
		case !on || b.Unconfirmed:
			return record.FoundUnknown, nil
		case b.PoweredOff:
			return record.ConfirmedOff, b.checkUnreachable(ctx, service.Host,
				"Run 'nova-evac host --fence "+service.Host+"' to power it off first")
		default:
			return record.FoundUnknown, &HostUpError{fmt.Errorf("host %s: it was powered on after its last fencing, so instances may be "+
				"running on it. Run 'nova-evac host --fence %[1]s' to power it off first; if you have powered it off "+
				"yourself, confirm with --i-have-powered-it-off", service.Host)}
		}
	}
	if b.PoweredOff {
		return record.ConfirmedOff, b.checkUnreachable(ctx, service.Host, "If it is off and another machine has that address, run 'openstack "+
			"compute service set --down "+service.Host+" nova-compute', then repeat this command")
	}
	names := []string{host, service.Host, node}
	if lookup.record != nil && lookup.record.Err == nil {
		names = append(names, lookup.record.NodeName())
	}
	if lookup.unresolved != nil {
		names = append(names, lookup.unresolved.NodeName())
		// While nova-compute is up in Nova, a timestamp from another machine's clock proves nothing.
		ours := lookup.unresolved.StampedBy != "" && lookup.unresolved.StampedBy == b.Machine
		if (ours || !service.Up) && !clock.LocalFencing(lookup.unresolved.Since).PossiblyBefore(lastHeartbeat) {
			return record.FoundUnknown, nil // the host was fenced, and only its name in Nova was unresolved
		}
	}
	why := errors.New("there is no cluster with a fencing history")
	if b.Fencings != nil {
		fencings, err := b.Fencings(ctx)
		why = cmp.Or(err, errors.New("the cluster's fencing history has no later fencing"))
		// Nova stores a heartbeat every ten seconds, stamped by its own clock.
		for _, f := range fencings {
			target := slices.ContainsFunc(names, func(name string) bool { return hostname.Matches(f.Target, name) })
			// Operators also confirm the fencing of a running host, to clear its state in the cluster. A host that is
			// up in Nova is such a case.
			off := f.CutPower() && !f.NeedsRecord || f.Confirmed && !service.Up
			switch {
			case !target, f.Failed, clock.LocalFencing(f.Completed).PossiblyBefore(lastHeartbeat):
			case off && f.Confirmed:
				return record.ConfirmedOff, nil
			case off:
				return record.FoundUnknown, nil
			default:
				why = errors.New("the cluster counts it as fenced, but no fence device is known to have cut its power")
			}
		}
	}
	seen := service.Updated.UTC().Format(time.RFC3339)
	if service.Up {
		return record.FoundUnknown, &HostUpError{fmt.Errorf("host %s: its nova-compute is up (last seen %s), so its instances are "+
			"running; run 'nova-evac host --fence %[1]s' to power it off first",
			service.Host, seen)}
	}
	// The host may be cut off from the network while its instances still run.
	return record.FoundUnknown, fmt.Errorf("host %s: it has sent no heartbeat since %s, but nothing proves that it is off: %v. If its "+
		"instances are still running, an evacuation can corrupt their disks (split brain). Run 'nova-evac host "+
		"--fence %[1]s' to power it off first; if you have powered it off yourself, confirm with "+
		"--i-have-powered-it-off",
		service.Host, seen, why)
}

// checkUnreachable returns a HostUpError that ends with advice if the host's machine responds to a probe. The operator
// may have mistyped the name.
func (b ManualEvacuation) checkUnreachable(ctx context.Context, host, advice string) error {
	if b.Probe == nil {
		return nil
	}
	for range cluster.MinProbes {
		if address, result := b.Probe(ctx, host); result.On() {
			return &HostUpError{fmt.Errorf("host %s: its machine responds at %s, so its instances may be running. %s",
				host, address, advice)}
		}
	}
	return nil
}
