package record

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// RepeatedFencingWindow is how long after a fencing another `off` counts as its repetition, if the host was
// not seen back. Pacemaker repeats a fencing up to ten times in a row when a device of the level
// fails. No compute host boots, takes up instances, fails and is fenced again in less time.
const RepeatedFencingWindow = time.Minute

// clockStep is the most that a clock is set back at once while something like NTP keeps its time.
const clockStep = 5 * time.Second

// Stamp is a time by the clock of a machine.
type Stamp struct {
	At time.Time
	// By names the machine; empty: it is not known.
	By string
}

// NewlyFenced returns the record of a host that was fenced and had none before.
func NewlyFenced(host, node string, now Stamp) Record {
	return Record{Host: host, Node: node, Phase: Fenced, Gen: 1, ID: newID(now.At), StampedBy: now.By,
		Since: now.At, Updated: now.At}
}

// newID returns an ID that no other record of the host has, because
// no two are made within a nanosecond. It does not tell which of two records is the later one.
func newID(now time.Time) string { return strconv.FormatInt(now.UnixNano(), 36) }

// FirstFenced returns when the record's first generation began, by the clock of some controller. Without an ID it
// returns Since.
func (r Record) FirstFenced() time.Time {
	if nanoseconds, err := strconv.ParseInt(r.ID, 36, 64); err == nil && nanoseconds > 0 {
		return time.Unix(0, nanoseconds).UTC()
	}
	return r.Since
}

// FencedAgain returns the record after another `off` of the host. It returns false if nothing
// changes, because the call belongs to the recorded fencing. A later fencing begins a new
// generation, even while the host is still being evacuated for the earlier one. The host may
// have been on in between, unseen, and may have taken up instances and lost them again.
func (r Record) FencedAgain(node string, now Stamp) (Record, bool) {
	// If another machine's clock has stamped Since, the difference does not tell how long ago that was.
	ago := now.At.Sub(r.Since)
	same := r.Power == PowerOff && r.StampedBy == now.By && ago >= -clockStep && ago < RepeatedFencingWindow
	if same && r.Unfinished() {
		if r.Node != "" || node == "" || node == r.Host {
			return r, false
		}
		// The record was made without the cluster's name of the host.
		r.Node, r.Updated = node, now.At
		return r, true
	}
	// If the host is evacuated, this is most likely the same fencing. If it is another one, the host was on
	// again, unseen. Instances that came to it then must not be missed: a new generation looks once more.
	return r.NextGeneration(node, now), true
}

// FencedUnreadable returns the record after another `off` of a host whose record can be read only in
// part. It keeps what was read: an owner may be at work. Under any claim, instances may have been sent.
func (r Record) FencedUnreadable(node string, now Stamp) Record {
	next := r.NextGeneration(node, now)
	next.Unconfirmed = r.Unconfirmed || r.Owner != "" || r.Claim != ""
	return next
}

// NextGeneration returns the record of the host's next fencing.
func (r Record) NextGeneration(node string, now Stamp) Record {
	hold, wait := r.Hold, r.Status
	switch {
	case hold != HeldByOperator:
		hold, wait = "", Status{} // the hold was about the last fencing
	case !r.OnHold() || wait.IsZero(): // the text was about an operator's wish
		wait = Join(OperatorHoldMessage(r.Host, ""))
	}
	since := now.At
	if r.ID == "" && !since.After(r.Since) { // without an ID, only Since tells the generations apart: see Later
		since = r.Since.Add(time.Second)
	}
	return Record{Host: r.Host, Node: node, Phase: Fenced, Gen: r.Gen + 1, ID: r.ID, StampedBy: now.By, Since: since,
		Updated: now.At, Hold: hold, Status: wait,
		Refenced: r.Refenced, Extra: r.Extra, NameConfirmed: r.NameConfirmed,
		// An owner that is still at work keeps the host, and the doubt about
		// its requests. Without them another owner could begin beside it.
		Owner: r.Owner, Claim: r.Claim, Unconfirmed: r.Unconfirmed}
}

// WithPhase returns the record in a phase. Nothing else changes the
// phase of a record. An evacuated host that is on is Returning.
func (r Record) WithPhase(phase Phase) Record {
	if phase == Evacuated && r.Power != PowerOff {
		phase = Returning
	}
	r.Phase = phase
	return r
}

// WithPowerSeen notes a sign that the host is on. It returns false if the sign is known
// already. It ends an operator's Resumed, which was about a host that was off.
func (r Record) WithPowerSeen(back PowerSeen, now time.Time) (Record, bool) {
	if !back.StrongerThan(r.Power) {
		return r, false
	}
	r.Power, r.Updated = back, now
	r = r.WithPhase(r.Phase)
	if r.Hold == Resumed {
		r.Hold = ""
	}
	return r, true
}

// PowerOverridden reports whether an operator wants the host evacuated although it is known to be on.
func (r Record) PowerOverridden() bool { return r.Power != PowerOff && r.Hold == Resumed }

// WentOff notes that a host which was known to be on is off.
// An operator's Resumed stays until the host is seen on again.
func (r Record) WentOff(now time.Time) Record {
	r.Power, r.Updated = PowerOff, now
	return r
}

// Refencing notes that the host is to be fenced again in this generation.
// It returns false if that was already done in an earlier generation.
func (r Record) Refencing(back PowerSeen, now time.Time) (Record, bool) {
	if r.Refenced != 0 && r.Refenced != r.Gen {
		return r, false
	}
	r, _ = r.WithPowerSeen(back, now)
	r.Refenced, r.Updated = r.Gen, now
	return r, true
}

// Claimed returns the record with a new owner. inDoubt is true if
// the last owner may have sent instances that Nova does not show.
func (r Record) Claimed(owner string, inDoubt bool, now time.Time) Record {
	r = r.WithPhase(Evacuating)
	r.Unconfirmed = r.Unconfirmed || inDoubt
	r.Owner, r.Updated = owner, now
	// No owner claims one host twice within a millisecond.
	r.Claim = fmt.Sprintf("%s/%s/%d", owner, strconv.FormatInt(now.UnixMilli(), 36), allInstances)
	return r
}

// CorrectedFrom returns the record of a host for which Nova names a later claim or a later
// fencing. It has no owner, and a doubt: instances may have been sent that Nova does not show.
func (r Record) CorrectedFrom(found NovaMarker, now time.Time) Record {
	if back := r.Power; found.LaterThan(r.NovaMarker()) || found.OtherRecord(r.NovaMarker()) && !r.Unfinished() {
		other := found.OtherRecord(r.NovaMarker())
		r = r.NextGeneration(cmp.Or(found.Node, r.Node), Stamp{now, ""})
		r.Gen = found.Gen
		if !found.Since.IsZero() {
			r.Since = found.Since
		}
		if other { // nobody knows which of the two fencings is the later one
			r.ID, r.Power, r.Refenced = found.ID, back, 0
		}
	}
	r.Owner, r.Claim, r.Updated = "", found.Claim, now
	r.Unconfirmed, r.Status = true, AwaitingOwner
	return r
}

// FromMarker returns a record for a host whose record is lost, made from its witness in
// Nova. If the witness names a claim, any of the host's instances may have been sent.
func FromMarker(host string, found NovaMarker, now time.Time) Record {
	r := NewlyFenced(host, found.Node, Stamp{now, ""})
	r.Gen, r.ID, r.Claim = max(found.Gen, 1), found.ID, found.Claim
	if !found.Since.IsZero() {
		r.Since = found.Since
	}
	r.Unconfirmed = found.Claim != ""
	return r
}

// Released returns the record after its owner has stopped in good order before the end: each of the owner's
// requests was answered. doubtOver says that no request of an earlier owner can be under way any more either.
func (r Record) Released(doubtOver bool, now time.Time) Record {
	r.Owner, r.Updated = "", now
	if doubtOver {
		r.Unconfirmed = false
	}
	if !r.OnHold() {
		r.Status = AwaitingOwner
	}
	return r
}

// Disowned returns the record without its dead owner. If the host was not
// evacuated, the owner may have sent instances that Nova does not show.
func (r Record) Disowned(now time.Time) Record {
	r.Owner, r.Updated = "", now
	r.Unconfirmed = r.Unconfirmed || r.Unfinished()
	if !r.OnHold() && r.Unfinished() {
		r.Status = AwaitingOwner
	}
	return r
}

// Finished returns the record when nothing is left to evacuate.
func (r Record) Finished(now time.Time) Record {
	r = r.WithPhase(Evacuated)
	r.Owner, r.Unconfirmed, r.Updated = "", false, now
	if r.Hold != Resumed { // an operator's wish may have ended the evacuation in spite of a hold
		r.Hold = ""
	}
	return r
}

// Reopened returns the record of an evacuated host from which more instances leave.
func (r Record) Reopened(now time.Time) Record {
	r = r.WithPhase(Evacuating)
	r.Updated, r.Status = now, AwaitingOwner
	return r
}

// WithOwner returns the record of an evacuated host while owner powers the host on.
func (r Record) WithOwner(owner string, now time.Time) Record {
	r.Owner, r.Updated = owner, now
	return r
}

// Returned returns the record of a host that is on again and was evacuated,
// or is back with its instances. owner, if any, is about to let it in.
func (r Record) Returned(owner string, now time.Time) Record {
	r, _ = r.WithPowerSeen(PowerOn, now)
	r = r.WithPhase(Returning)
	r.Hold, r.Owner, r.Updated, r.Status = "", owner, now, Status{}
	return r
}

// Held returns the record with a hold and the reason for it. The record's owner, if
// there is one, then releases it. A host that the guard holds counts as not begun. An
// earlier wish ends, except for the wish to forget a host whose name in Nova is unclear.
func (r Record) Held(by Hold, why Status, now time.Time) Record {
	if by == HeldByGuard {
		r = r.WithPhase(Fenced)
	}
	if by != HeldByName || r.Request != RequestForget {
		r.Request = ""
	}
	r.Hold, r.Status, r.Updated = by, why, now
	return r
}

// WithRequest returns the record with an operator's wish, which counts more than
// any hold. An empty wish takes the last one back, and the hold counts again.
func (r Record) WithRequest(wish OperatorRequest, now time.Time) Record {
	r.Request, r.Updated = wish, now
	return r
}

// WithSourceHold sets HeldBySource if source says that instances may
// run on the host, and clears it if not. Any other hold stays.
func (r Record) WithSourceHold(source bool) Record {
	switch {
	case source && r.Hold == "":
		r.Hold = HeldBySource
	case !source && r.Hold == HeldBySource:
		r.Hold = ""
	}
	return r
}

// OnHold reports whether no owner may evacuate the host now. A host with
// HeldBySource has an owner, which follows the instances that were sent.
func (r Record) OnHold() bool {
	if r.Request == RequestAdmit || r.Request == RequestForget {
		return false
	}
	return r.Hold == HeldByGuard || r.Hold == HeldByOperator || r.Hold == HeldByName
}

// QueuePurged reports whether the host's RPC queue was purged after its last evacuation. Every version makes a new claim
// to evacuate more, so a purge never outlives that, even if an older version has kept the key.
func (r Record) QueuePurged() bool { return r.PurgedUnder != "" && r.PurgedUnder == r.Claim }

// Unfinished reports whether there may still be something to evacuate.
func (r Record) Unfinished() bool { return r.Phase == Fenced || r.Phase == Evacuating }

// NodeName is the cluster's name of the host.
func (r Record) NodeName() string { return cmp.Or(r.Node, r.Host) }

// shellPrefix marks an owner that is a nova-evac in an operator's shell.
const shellPrefix = "shell@"

// ShellOwner returns the owner's name of a nova-evac that an operator runs on node.
func ShellOwner(node string) string { return shellPrefix + node }

// OwnerNode returns the node in an owner's name, and whether the owner is a shell.
func OwnerNode(owner string) (node string, shell bool) {
	return strings.TrimPrefix(owner, shellPrefix), strings.HasPrefix(owner, shellPrefix)
}

// CheckHost returns an error if a name cannot be a compute host's. Names end up in the CIB and in requests to Nova.
func CheckHost(host string) error {
	if host == "" || len(host) > 253 {
		return fmt.Errorf("host name %q: it must have 1 to 253 characters", host)
	}
	if host[0] == '-' { // Pacemaker's tools would take the name for an option
		return fmt.Errorf("host name %q: it cannot begin with '-'", host)
	}
	if !hostName.MatchString(host) {
		return fmt.Errorf("host name %q: only letters, digits, '-', '_' and '.' can be in it", host)
	}
	return nil
}

var hostName = regexp.MustCompile(`^[a-zA-Z0-9._-]+$`)
