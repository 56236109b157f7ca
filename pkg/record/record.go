// Package record is the record of one compute host's evacuation: its phases, its
// one-line form as it stands in the cluster's CIB, and the transitions between
// its states. It is pure: it reads no clock and writes nothing.
//
// During an upgrade, supervisors of 2cb2d71 and later read and write the same records. Records of be46dcd are still
// read, but its supervisors must be stopped first: they would evacuate instances that are to remain on their host.
package record

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Phase is how far the evacuation of a host is.
type Phase string

const (
	// Fenced: the host is off for sure, and nobody evacuates it yet.
	Fenced Phase = "fenced"
	// Evacuating: an owner evacuates the host.
	Evacuating Phase = "evacuating"
	// Evacuated: every instance is on another host or has a stated reason not to be.
	Evacuated Phase = "evacuated"
	// Returning: the host was powered on again and waits to be let in.
	Returning Phase = "returning"
)

// Hold keeps a host's evacuation from beginning or going on.
type Hold string

const (
	// HeldByGuard: too many hosts are down at once, so that something else than
	// the hosts may be broken. The evacuation goes on by itself when that is over.
	HeldByGuard Hold = "guard"
	// HeldByOperator: the evacuation waits until an operator resumes it.
	HeldByOperator Hold = "operator"
	// HeldBySource: the host is on again, and no gate holds its nova-compute back. Instances that were
	// not sent may run there, so no more are sent. Those that were sent are followed to their end.
	HeldBySource Hold = "source"
	// HeldByName: it is not clear which host in Nova the record is
	// about. The evacuation goes on by itself when that is clear.
	HeldByName Hold = "name"
	// Resumed: an operator wants the evacuation to go on in spite of
	// the guard, or of signs that the host is on (see Overruled).
	Resumed Hold = "resumed"
)

// OperatorRequest is what an operator wants to become of a host besides its evacuation. The
// supervisors carry it out. If they cannot, they take it off the record, and Wait says why.
// A wish ends with its generation. An older version keeps it, and does nothing about it.
type OperatorRequest string

const (
	// RequestAdmit: let the host in with the instances that are still on it.
	RequestAdmit OperatorRequest = "admit"
	// RequestForget: delete the record. In Nova the host stays down, in the operator's name.
	RequestForget OperatorRequest = "forget"
)

// PowerSeen is the strongest sign of life that was seen of a host since
// it was fenced. Until the next fencing, only WentOff takes it back.
type PowerSeen string

const (
	// PowerOff: nothing says that the host is on.
	PowerOff PowerSeen = ""
	// PowerOn: the host was powered on.
	PowerOn PowerSeen = "yes"
	// ComputeRunning: its nova-compute was seen to run. Guests that were not
	// evacuated by then may run there, even after nova-compute has stopped again.
	ComputeRunning PowerSeen = "running"
)

// StrongerThan reports whether b says more than other.
func (b PowerSeen) StrongerThan(other PowerSeen) bool {
	return b != other && (other == PowerOff || b == ComputeRunning)
}

// Counts count the instances of a host.
type Counts struct {
	// Total counts all instances, and Done those on another host.
	Total int `json:"total"`
	Done  int `json:"done"`
	// Failed counts the instances that have failed and are tried
	// again, and Skipped those that stay, each with a reason.
	Failed  int `json:"failed"`
	Skipped int `json:"skipped"`
}

// Record is all that is kept of one host. Everything else is asked of Nova, so a new
// owner needs only the record and a look at Nova to go on.
type Record struct {
	// Host is the name under which the host was recorded: the plug that the fence
	// hook got. It is the record's key. Package hostname finds Nova's name by it.
	Host string
	// Node is the cluster's name of the host; empty: it is Host.
	Node string
	// NameConfirmed is true if an operator has said that Host is the host's name in
	// Nova. Nova's service of that name was silent long before the fencing.
	NameConfirmed bool
	Phase         Phase
	// Gen rises with every fencing of the host, from 1.
	Gen int
	// ID tells the record from every other record of the host, because the clocks of
	// two controllers do not tell which one is later. It is made when a host without
	// a record is fenced, and all generations keep it. An older version makes none.
	ID string
	// StampedBy is the machine whose clock has stamped Since; empty: it is not known.
	StampedBy string
	// Owner evacuates the host. It is the supervisor on the cluster node of this
	// name, or "shell@node", a nova-evac that an operator runs. Empty: nobody does.
	Owner string
	// Claim identifies the owner's claim, or the last one. The owner writes it into
	// Nova, too (see Witness). That shows whether the record has gone back in time.
	Claim string
	// Unconfirmed is true if a dead owner may have sent instances that Nova does not show yet.
	Unconfirmed bool
	// Since is when this generation began, by the clock of By.
	Since time.Time
	Counts
	// Updated is when the record was last written.
	Updated time.Time
	// Power is what was seen of the host in this generation.
	Power PowerSeen
	// Refenced is the generation in which nova-evac decided to fence the host
	// again, because it was on before its instances had left; 0: it never did.
	Refenced int
	// Hold says whether the evacuation may begin and go on.
	Hold Hold
	// Request is what an operator wants to become of the host; empty: nothing but its evacuation.
	Request OperatorRequest
	// PurgedUnder is the claim under which an operator's command has reported that it purged the host's RPC queue.
	PurgedUnder string
	// Extra holds the fields that this version does not know, as they
	// were read. A newer version has written them, and reads them again.
	Extra string
	// Status says what the evacuation waits for, or why instances stay.
	Status Status
}

// timeFormat has whole seconds: no more is needed, and people read it.
const timeFormat = time.RFC3339

// Encode returns the record's value: one line of key=value pairs without quotes, so that `crm configure
// show` prints it as it is. Counts of zero are left out until an owner has listed the host's instances.
func (r Record) Encode() string {
	var fields []string
	put := func(key, value string) {
		if value != "" {
			fields = append(fields, key+"="+value)
		}
	}
	put("phase", string(r.Phase))
	put("gen", strconv.Itoa(r.Gen))
	if r.Node != r.Host {
		put("node", r.Node)
	}
	if r.NameConfirmed {
		put("named", "yes")
	}
	put("owner", r.Owner)
	put("claim", r.Claim)
	if r.Unconfirmed {
		put("doubt", strconv.Itoa(allInstances))
	} else if r.Owner != "" && r.Unfinished() {
		put("doubt", strconv.Itoa(unreleased))
	}
	put("since", r.Since.UTC().Format(timeFormat))
	put("by", r.StampedBy)
	put("id", r.ID)
	for _, n := range r.counts() {
		if r.Phase != Fenced || *n.value > 0 {
			put(n.key, strconv.Itoa(*n.value))
		}
	}
	put("updated", r.Updated.UTC().Format(timeFormat))
	put("back", string(r.Power))
	if r.Refenced > 0 {
		put("refenced", strconv.Itoa(r.Refenced))
	}
	put("hold", string(r.Hold))
	if r.Request != "" {
		put("wish", string(r.Request)+"/"+strconv.Itoa(r.Gen))
	}
	if r.QueuePurged() {
		put("purged", r.PurgedUnder)
	}
	r.Status.encode(put)
	if r.Extra != "" {
		fields = append(fields, r.Extra)
	}
	put("waiting_for", escape(r.Status.text))
	return strings.Join(fields, " ")
}

type countField struct {
	key   string
	value *int
}

func (r *Record) counts() []countField {
	return []countField{{"total", &r.Total}, {"done", &r.Done}, {"failed", &r.Failed}, {"skipped", &r.Skipped}}
}

const (
	// allInstances is the value of doubt for every instance: more than a host can
	// have. 2cb2d71 and older versions read there how many instances a dead owner
	// may have sent unseen, counted from the first in the order of sending.
	allInstances = 1 << 20
	// unreleased is the value of doubt while an owner without unconfirmed requests is at work. If the owner dies,
	// 2cb2d71 takes this number. Otherwise it would assume its own max_in_flight and order of requests.
	unreleased = allInstances - 1
)

// forOlder is a key that release 0.1.0 wrote. The fields after it, except waiting_for, are false values of owner and
// hold that kept be46dcd away from the host. Parse skips them.
const forOlder = "for_older"

// ErrMalformed is the error of Parse, wrapped with the reason.
var ErrMalformed = errors.New("malformed record")

// Parse reads a value that Encode wrote, or that an operator edited: keys in any
// order, unknown keys kept (a newer version may write them), waiting_for last. With an error
// it returns what it could read.
func Parse(host, value string) (Record, error) {
	r := Record{Host: host}
	var bad error
	skipping := false
	var status storedStatus
	for rest := strings.TrimSpace(value); rest != ""; {
		var field string
		if field, rest = rest, ""; !strings.HasPrefix(field, "waiting_for=") {
			field, rest, _ = strings.Cut(field, " ")
			rest = strings.TrimLeft(rest, " ")
		}
		key, val, found := strings.Cut(field, "=")
		if skipping = skipping || key == forOlder; skipping && key != "waiting_for" {
			continue
		}
		var err error
		if !found {
			err = fmt.Errorf("%q is not key=value", field)
		} else if status.set(key, val) {
			continue
		} else if err = r.set(key, val); err != nil {
			err = fmt.Errorf("%s=%s: %w", key, val, err)
		}
		bad = cmp.Or(bad, err)
	}
	r.Since, r.Updated, r.Status = r.Since.UTC(), r.Updated.UTC(), status.of(r)
	wish, gen, _ := strings.Cut(string(r.Request), "/")
	if r.Request = OperatorRequest(wish); gen != strconv.Itoa(r.Gen) { // an older version has kept the wish of an earlier generation
		r.Request = ""
	}
	if r.Node == r.Host {
		r.Node = ""
	}
	if bad = cmp.Or(bad, r.check()); bad != nil {
		return r, fmt.Errorf("%w of host %s: %w", ErrMalformed, host, bad)
	}
	return r, nil
}

// set sets the field of a key.
func (r *Record) set(key, val string) (err error) {
	switch key {
	case "phase":
		r.Phase = Phase(val)
	case "gen":
		r.Gen, err = number(val)
	case "id":
		r.ID = val
	case "by":
		r.StampedBy = val
	case "node":
		r.Node = val
	case "named":
		r.NameConfirmed = val == "yes"
	case "owner":
		r.Owner = val
	case "claim":
		r.Claim = val
	case "doubt":
		var n int
		n, err = number(val)
		r.Unconfirmed = n > 0 && n != unreleased
	case "since":
		r.Since, err = time.Parse(timeFormat, val)
	case "updated":
		r.Updated, err = time.Parse(timeFormat, val)
	case "back":
		r.Power = PowerSeen(val)
	case "refenced":
		r.Refenced, err = number(val)
	case "hold":
		r.Hold = Hold(val)
	case "wish":
		r.Request = OperatorRequest(val)
	case "purged":
		r.PurgedUnder = val
	default:
		for _, n := range r.counts() {
			if n.key == key {
				*n.value, err = number(val)
				return err
			}
		}
		r.Extra = strings.TrimLeft(r.Extra+" "+escape(key+"="+val), " ")
	}
	return err
}

// check returns an error if a value is one that no record has.
func (r Record) check() error {
	switch {
	case r.Phase == "":
		return errors.New("no phase")
	case !slices.Contains([]Phase{Fenced, Evacuating, Evacuated, Returning}, r.Phase):
		return fmt.Errorf("unknown phase %q", r.Phase)
	case !slices.Contains([]Hold{"", HeldByGuard, HeldByOperator, HeldBySource, HeldByName, Resumed}, r.Hold):
		return fmt.Errorf("hold=%s: it can be guard, operator, source, name or resumed", r.Hold)
	case !slices.Contains([]PowerSeen{PowerOff, PowerOn, ComputeRunning}, r.Power):
		return fmt.Errorf("back=%s: it can be yes or running", r.Power)
	case r.Gen < 1:
		return errors.New("gen must be 1 or more")
	case r.Since.IsZero():
		return errors.New("no since")
	}
	return nil
}

func number(s string) (int, error) {
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 || n > 1<<30 {
		return 0, errors.New("not a count")
	}
	return n, nil
}
