// Package gate keeps nova-compute from starting on a fenced host until that is harmless, and watches for the restarts of
// nova-compute that a record asks for. It runs on the compute hosts.
package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Errors that Wait returns when its context ends.
var (
	// ErrHeld means that instances have yet to move off the host, or that no supervisor has released it.
	ErrHeld = errors.New("the host is still being evacuated")
	// ErrUnknown means that neither the records nor Nova could be queried, or that they do not know the host.
	ErrUnknown = errors.New("cannot determine whether the host is being evacuated")
)

// suspectedFencing is the error of a poll that could not determine the host's state, but found a sign of a fencing.
type suspectedFencing struct{ error }

func (s suspectedFencing) Unwrap() error { return s.error }

// Gate keeps nova-compute from starting on a fenced host until the host's instances have moved and a supervisor has
// released it. On startup, nova-compute destroys the guests and disks of all instances whose evacuation has begun, even
// those that have not arrived elsewhere yet (nova/compute/manager.py, _destroy_evacuated_instances). It then executes
// the requests in its RPC queue.
//
// The gate reads the records. If they are unavailable it queries Nova, and checks the queued requests itself. But
// once it has read a record that holds it, only the records or OpenIfUnknown open it. Nova may not have heard of that
// fencing, and a supervisor may be evacuating the host on the strength of the gate's attestation.
type Gate struct {
	// Host is any name of the host: Nova's, the cluster's, or the machine's own.
	Host string
	// Node returns this machine's name in the cluster, or "" if that is unknown. It may be nil.
	Node    func(ctx context.Context) string
	Records store.Records
	// Members shows whether the records can be trusted: until a node has joined the cluster, its CIB predates its
	// fencing.
	Members interface {
		View(ctx context.Context) (cluster.View, error)
	}
	// Nova may be nil.
	Nova interface {
		Services(ctx context.Context) ([]nova.Service, error)
		nova.StartReader
	}
	// OpenIfUnknown is the time after which the gate opens even though neither the records nor Nova could be queried.
	// Zero keeps the gate closed.
	OpenIfUnknown time.Duration
	// Stamp lets the gate open in an unknown state if it has opened before in this boot, and nothing suggests a
	// fencing. It may be nil.
	Stamp *Stamp
	// OverrideCommand is the command with which an operator writes Stamp while the state is unknown.
	OverrideCommand string
	// PollInterval is the time between two polls.
	PollInterval time.Duration
	// Attest reports to the cluster whether the gate is holding nova-compute back. Without this attestation, no
	// instance is evacuated from a host that is on. Attest is nil if there is no cluster.
	Attest func(ctx context.Context, holds bool) error
	// Boot has the first opening in a boot wait for the boot's record. It may be nil, and needs Stamp.
	Boot *BootWait
	// Mounts is the last step of each opening. It may be nil.
	Mounts *MountWait
	// Notify is called with the reason for waiting whenever it changes, and with warnings.
	Notify func(string)

	// Wait sets the following fields on its copy of the gate.

	joinDeadline time.Time // see joinTimeout
	lastCheck    *startCheck
}

// lostRecordDelay returns how long a gate stays closed after the record that held it has disappeared. Unless an operator
// ran `forget`, the CIB has lost it. Supervisors restore it within a minute, but only while Nova responds.
func lostRecordDelay(last *record.Stored) time.Duration {
	if last.Request == record.RequestForget {
		return time.Minute
	}
	return 10 * time.Minute
}

// joinTimeout is how long the gate of a fenced host waits for the cluster before it relies on Nova alone. A booting
// node can reach Nova before a controller has connected to it.
const joinTimeout = 2 * time.Minute

// notRebooted explains why a closed gate does not attest.
const notRebooted = "the host has not rebooted since nova-compute last started, so guests may be running here"

// open withdraws the attestation, and optionally writes the stamp. A failure to write does not keep
// nova-compute from starting.
func (g Gate) open(ctx context.Context, writeStamp bool) {
	g.attest(ctx, false)
	if g.Stamp == nil {
		return
	}
	err := cmp.Or(g.Stamp.history().write(), g.Stamp.held().remove())
	if writeStamp {
		err = cmp.Or(g.Stamp.write(), err)
	}
	if err != nil {
		g.Notify(fmt.Sprintf("warning: cannot record that the gate has opened: %v", err))
	}
}

// removeStamp removes the stamp, and reports whether it is gone.
func (g Gate) removeStamp() bool {
	if g.Stamp == nil {
		return true
	}
	var historyErr error
	if g.Stamp.isCurrent() { // the package may have written it, and no history
		historyErr = g.Stamp.history().write()
	}
	err := g.Stamp.remove()
	if err := cmp.Or(err, historyErr); err != nil {
		g.Notify(fmt.Sprintf("warning: cannot record that the gate is closed: %v", err))
	}
	return err == nil
}

// advice returns instructions for getting past a gate that is waiting because of err. heldBy may be nil.
func (g Gate) advice(err error, heldBy *record.Stored, state gateState) string {
	const ifSafe = "nova-compute waits until the cluster or Nova responds. " +
		"If 'nova-evac status' on a controller shows no evacuation of this host, "
	host := g.Host
	if heldBy != nil {
		host = heldBy.Host
	}
	switch {
	case state.awaitsRelease != "":
		return fmt.Sprintf("nova-compute waits until a supervisor has released the host. 'nova-evac status' on a "+
			"controller shows what that takes. If no supervisor runs, run 'nova-evac admit %s' there.",
			state.awaitsRelease)
	case errors.Is(err, ErrHeld) && heldBy != nil && heldBy.Err == nil && !heldBy.Unfinished():
		return fmt.Sprintf("nova-compute waits until a supervisor has checked that its start is harmless. "+
			"If none runs, run 'nova-evac admit %s' on a controller.", host)
	case errors.Is(err, ErrHeld):
		return fmt.Sprintf("nova-compute waits until the instances have moved. To return the host to service with "+
			"those that remain, run 'nova-evac admit %s' on a controller.", host)
	case errors.As(err, new(suspectedFencing)):
		return "nova-compute waits, because this host may be fenced. Run 'nova-evac status' on a controller. " +
			"If it shows no evacuation of this host, add --open-if-unknown=1s to the gate's options, " +
			"and restart nova-compute."
	case g.Stamp == nil:
		return ifSafe + "add --open-if-unknown=1s to the gate's options, and restart nova-compute."
	}
	return ifSafe + fmt.Sprintf("run '%s' here to let it start.", g.OverrideCommand)
}

// recordLost reports whether a record has disappeared, or has reverted to an earlier fencing. Neither should happen
// here, because the record of an evacuated host remains until its nova-compute is running. all are the records that
// have opened the gate: a second query could find the record restored, or fail.
func recordLost(all []record.Stored, previous *record.Stored) bool {
	r, found := store.Find(all, previous.Host)
	return !found || r.ID != previous.ID || r.Gen < previous.Gen
}

// attest calls Attest, and returns a message if that fails. The evacuation waits until the attestation succeeds.
func (g Gate) attest(ctx context.Context, holds bool) string {
	if g.Attest == nil {
		return ""
	}
	if err := g.Attest(ctx, holds); err != nil {
		return fmt.Sprintf("cannot notify the cluster that the gate is closed: %v", err)
	}
	return ""
}

// Check polls once, and returns the reason why nova-compute may not start, or "" if it may. An error means that neither
// the records nor Nova could be queried.
func (g Gate) Check(ctx context.Context) (reason string, err error) {
	state, err := g.poll(ctx)
	return state.reason, err
}

// gateState is the result of a poll. The zero value is an open gate.
type gateState struct {
	reason string         // why the gate is closed
	record *record.Stored // nil if the reason comes from Nova
	// awaitsRelease is Nova's name of the host, if checkStart keeps its gate closed.
	awaitsRelease string
	// bootIsUnrecorded is true if the records could be read, and none returns the host to service. view is valid then.
	bootIsUnrecorded bool
	view             cluster.View
	// isFromRecords is true if the state rests on records, which were read with quorum.
	isFromRecords bool
	records       []record.Stored
	// recordsErr is why Nova has answered in place of the records.
	recordsErr error
	// hasStaleRecord is true if a record that was read without quorum would hold the gate. It is valid despite an error.
	hasStaleRecord bool
}

// poll determines the gate's state from the records, and falls back to Nova.
func (g Gate) poll(ctx context.Context) (gateState, error) {
	state, err := g.pollRecords(ctx)
	if err == nil || g.Nova == nil {
		return state, err
	}
	hasCluster := g.Attest != nil && !errors.Is(err, exec.ErrNotFound)
	byNova, novaErr := g.pollNova(ctx, hasCluster && time.Now().Before(g.joinDeadline))
	if novaErr != nil {
		return gateState{hasStaleRecord: state.hasStaleRecord}, errors.Join(err, novaErr)
	}
	byNova.hasStaleRecord, byNova.recordsErr = state.hasStaleRecord, err
	return byNova, nil
}

// pollRecords determines the gate's state from the records, which it trusts only with quorum.
func (g Gate) pollRecords(ctx context.Context) (gateState, error) {
	view, err := g.Members.View(ctx)
	if err == nil && !view.Quorum {
		err = fmt.Errorf("%w: this node's partition has no quorum, so its records may be stale", store.ErrUnavailable)
	}
	if err != nil {
		if g.Stamp == nil && g.Nova == nil { // nothing could open the gate in place of the records
			return gateState{}, err
		}
		return g.pollStaleRecords(ctx, view, err)
	}
	all, err := g.Records.Query(ctx)
	if err != nil {
		return gateState{}, err
	}
	state, err := g.match(ctx, view, all)
	state.isFromRecords, state.records = true, all
	if err == nil && state.reason == "" && g.Nova != nil {
		lost, err := g.checkLostRecord(ctx, all)
		if err != nil || lost.reason != "" {
			return lost, err
		}
	}
	return state, err
}

// pollStaleRecords is for records that cannot be trusted, for the given cause. They prove nothing, so it always returns
// an error. If they would keep the gate closed, they outweigh the stamp.
func (g Gate) pollStaleRecords(ctx context.Context, view cluster.View, cause error) (gateState, error) {
	all, err := g.Records.Query(ctx)
	if err != nil {
		return gateState{}, cause
	}
	stale, err := g.match(ctx, view, all)
	if err == nil && stale.reason == "" {
		return gateState{}, cause
	}
	return gateState{hasStaleRecord: stale.record != nil},
		suspectedFencing{fmt.Errorf("%w; an unfinished record may be this host's", cause)}
}

// match finds the record that holds this host's gate. It returns a suspectedFencing if an unfinished record may or may
// not be this host's. A finished record counts only if it is clearly this host's, since it may be months old and belong
// to a host that no longer exists.
func (g Gate) match(ctx context.Context, view cluster.View, all []record.Stored) (gateState, error) {
	names, nodes := []string{g.Host}, slices.Collect(maps.Keys(view.Nodes))
	if g.Node != nil {
		if node := g.Node(ctx); node != "" {
			names = append(names, node)
		}
	}
	node, allOnOtherNodes := hostname.NodeOf(nodes, names...), true
	open := gateState{bootIsUnrecorded: true, view: view}
	var unfinished []record.Stored
	for _, r := range all {
		recordNode := hostname.NodeOf(nodes, r.NodeName())
		isOwn := slices.ContainsFunc(names, hostname.Of(r.Record).Matches) || node != "" && recordNode == node
		switch {
		case r.Err == nil && !r.HoldsGate():
			open.bootIsUnrecorded = open.bootIsUnrecorded && (!isOwn || r.AwaitsGuests() || r.Owner != "")
		case isOwn:
			return closedBy(r), nil
		case r.Err != nil || r.Unfinished():
			unfinished, allOnOtherNodes = append(unfinished, r), allOnOtherNodes && recordNode != ""
		}
	}
	if len(unfinished) == 0 {
		return open, nil // no record could be this host's
	}
	// No unfinished record bears one of this host's names. That suffices only if this host can be identified.
	if g.Nova != nil {
		switch state, known := g.matchInNova(ctx, names, unfinished); {
		case state.reason != "":
			return state, nil
		case known:
			return open, nil
		}
	}
	if node != "" && allOnOtherNodes {
		return open, nil // this host is a known node, and all records belong to other nodes
	}
	return gateState{}, suspectedFencing{fmt.Errorf("%s matches no record and no cluster node, and %s, "+
		"which may be this host, is being evacuated: set the gate's host parameter to this host's name in Nova",
		strings.Join(names, ", "), hostname.Hosts(unfinished))}
}

// closedBy returns the state of a gate that r holds.
func closedBy(r record.Stored) gateState {
	if r.Err != nil {
		return gateState{reason: r.Err.Error(), record: &r}
	}
	return gateState{record: &r, reason: fmt.Sprintf("%d of %d instances have moved from %s; %s",
		r.Done, r.Total, r.Host, cmp.Or(r.Status.String(), "its record is "+string(r.Phase)))}
}

// matchInNova uses Nova's host names to determine whether one of the records is this host's. known is false if Nova
// does not know this host, or the host of one of the records.
func (g Gate) matchInNova(ctx context.Context, names []string, records []record.Stored) (state gateState, known bool) {
	services, err := g.Nova.Services(ctx)
	if err != nil {
		return gateState{}, false // the cluster may still identify the host
	}
	hosts := hostname.NewDirectory(services, "", history.Clock{})
	for _, name := range names {
		m := hosts.Named(name)
		if m.State != hostname.Unique {
			continue
		}
		known = true
		for _, r := range records {
			recordMatch := hosts.Of(r.Record)
			switch {
			case slices.Contains(recordMatch.Names(), m.Service.Host):
				return closedBy(r), true
			case recordMatch.State != hostname.Unique:
				known = false
			}
		}
	}
	return gateState{}, known
}

// pollNova determines the gate's state from Nova. The gate is closed if nova-evac has forced the host down, and
// instances still have to move or checkStart finds a hazard. joining is true while the cluster may yet become reachable.
func (g Gate) pollNova(ctx context.Context, joining bool) (gateState, error) {
	services, err := g.Nova.Services(ctx)
	if err != nil {
		return gateState{}, err
	}
	m := hostname.NewDirectory(services, "", history.Clock{}).Named(g.Host)
	service := m.Service
	switch {
	case m.State != hostname.Unique && slices.ContainsFunc(services, nova.Service.Fenced):
		return gateState{}, suspectedFencing{fmt.Errorf("%w; Nova has fenced hosts, and this may be one of them: "+
			"set the gate's host parameter to this host's name in Nova", m.Err())}
	case m.State != hostname.Unique:
		return gateState{}, nil // a host that Nova does not know has no instances
	case service.Partial:
		return gateState{}, fmt.Errorf("the cell of %s is down, so Nova has no data about the host", service.Host)
	}
	if !service.ForcedDown || service.WhyDisabled() == nova.ByForget { // `forget` overrides the gate
		return gateState{}, nil
	}
	if !service.Fenced() {
		return g.checkStart(ctx, service, services)
	}
	servers, err := g.Nova.Servers(ctx, service.Host)
	if err != nil {
		return gateState{}, suspectedFencing{fmt.Errorf(
			"%s is marked as fenced in Nova, and its instances cannot be listed: %w", service.Host, err)}
	}
	remaining := 0
	for _, s := range servers {
		if s.Partial || s.Evacuable() {
			remaining++
		}
	}
	if remaining > 0 {
		reason := fmt.Sprintf("Nova has %d instances on %s that still have to move", remaining, service.Host)
		return gateState{reason: reason}, nil
	}
	if joining {
		return gateState{reason: "Nova has the host as fenced, and the gate waits up to two minutes for the cluster"}, nil
	}
	return g.checkStart(ctx, service, services)
}
