package report

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// Verification says whether an evacuated instance works.
type Verification struct {
	State verify.State `json:"state"`
	Cause verify.Cause `json:"cause,omitempty"`
	// Certain and Explanation are set for an instance that needs a look. A finding that is not certain is a suspicion.
	Certain bool `json:"certain,omitempty"`
	*verify.Explanation
	// The guest's first write came after SilentAt and no later than AliveAt. Both are zero if no supervisor observed it.
	SilentAt time.Time `json:"silent_at,omitzero"`
	AliveAt  time.Time `json:"alive_at,omitzero"`
}

// The causes of verify.Unverified that only a report has.
const (
	// causeDisabled: verify_timeout is 0.
	causeDisabled = verify.Disabled
	// causeNotRecorded: the report is about an earlier fencing, and the journal has no result.
	causeNotRecorded verify.Cause = "not_recorded"
)

// Verifier has the sources of verification other than the journal.
type Verifier struct {
	// Stored are the verifications of all hosts.
	Stored []verify.Verification
	API    verify.API
	// Timeout is the parameter verify_timeout. If it is 0, no instance is probed.
	Timeout time.Duration
}

// Verify sets f.Verifications from the journal and the stored verifications. It probes the instances of the last fencing
// that no supervisor follows, which shows their present state, but not when they came to life.
func (v Verifier) Verify(ctx context.Context, f *Facts) {
	journaled := map[int]verify.Result{}
	for _, e := range f.Fencing.Verifications {
		if e.Name != event.DiskReplaced && e.Name != event.DiskProven {
			journaled[e.Evacuation] = merge(journaled[e.Evacuation], e.Result())
		}
	}
	f.Verifications = map[string]verify.Result{}
	var unfollowed, broken []string
	for id, evacuation := range arrivals(f.Migrations) {
		r := journaled[evacuation]
		stored, isStored := v.stored(evacuation)
		if isStored {
			r = merge(r, stored)
		}
		if r.Cause == verify.Disabled { // the supervisors have only judged its disk
			r = verify.Result{}
		}
		abandoned := r.State.Open() && !isStored && f.age(f.Servers[id]) > v.Timeout
		switch {
		case r.State != "" && !abandoned:
		case v.Timeout > 0 && !f.Fencing.Superseded:
			unfollowed = append(unfollowed, id)
		case r.State == verify.NeedsLook: // the last that is known of it
		case v.Timeout == 0:
			r.State, r.Cause = verify.Unverified, causeDisabled
		default:
			r.State, r.Cause = verify.Unverified, causeNotRecorded
		}
		f.Verifications[id] = r
		if r.State == verify.NeedsLook && r.Cause.ProvesDown() && v.Timeout > 0 && !f.Fencing.Superseded {
			broken = append(broken, id)
		}
	}
	for id, e := range verify.Probe(ctx, v.API, broken, time.Now) {
		if r := f.Verifications[id]; verify.Assess(*e, f.Service.Host).Cause == r.Cause {
			r.DownAt = f.toNovaClock(f.Now) // a finding does not say how long it has lasted
			f.Verifications[id] = r
		}
	}
	for id, e := range verify.Probe(ctx, v.API, unfollowed, time.Now) {
		r, a := f.Verifications[id], verify.Assess(*e, f.Service.Host)
		if r.State == verify.NeedsLook && a.State != verify.Exempt && !e.Covers(r.Cause) {
			continue // missing evidence does not resolve a finding
		}
		r.State, r.Cause, r.Subject, r.Host = a.State, a.Cause, a.Subject, e.Server.Host
		if f.age(e.Server) <= v.gracePeriod(a) {
			r.State, r.Cause, r.Subject = verify.Starting, "", ""
		}
		f.Verifications[id] = r
	}
}

// gracePeriod returns for how long after a guest's launch an assessment may only mean that the guest is booting. It is
// negative if the assessment holds immediately.
func (v Verifier) gracePeriod(a verify.Assessment) time.Duration {
	switch {
	case a.Cause == verify.PortDown, a.Cause == verify.SubportDown:
		return min(verify.ConfirmTime, v.Timeout)
	case a.Cause == verify.Busy, a.State == verify.NeedsLook && !a.Cause.Certain():
		return v.Timeout
	}
	return -1
}

// age returns how long ago an instance's guest was launched.
func (f Facts) age(s nova.Server) time.Duration { return max(f.toNovaClock(f.Now).Sub(s.Launched), 0) }

// stored returns the stored result of an evacuation, and whether there is one.
func (v Verifier) stored(evacuation int) (verify.Result, bool) {
	for _, one := range v.Stored {
		if r, found := one.Find(evacuation); found {
			return r, true
		}
	}
	return verify.Result{}, false
}

// merge combines two results of one evacuation, as supervisors do. earlier may be zero.
func merge(earlier, later verify.Result) verify.Result {
	if earlier.State == "" {
		return later
	}
	of := func(r verify.Result) verify.Verification { return verify.Verification{Results: []verify.Result{r}} }
	return of(earlier).Merge(of(later)).Results[0]
}

// arrivals returns the ID of each instance's newest evacuation that has succeeded.
func arrivals(migrations []nova.Migration) map[string]int {
	all := map[string]int{}
	for _, m := range migrations {
		if m.Status == nova.StatusDone || m.Status == nova.StatusCompleted {
			all[m.Instance] = max(all[m.Instance], m.ID)
		}
	}
	return all
}

// verification returns the verification of an instance that was evacuated.
func (b *builder) verification(i Instance) Verification {
	r, found := b.Verifications[i.ID]
	if !found { // its action has ended, and its migration record had not when it was listed
		return Verification{State: verify.Starting}
	}
	v := Verification{State: r.State, Cause: r.Cause}
	if !r.AliveAt.IsZero() {
		v.SilentAt, v.AliveAt = r.SilentAt, r.AliveAt
	}
	if r.State == verify.NeedsLook {
		r.Instance, r.Host = i.ID, cmp.Or(r.Host, i.On)
		v.Certain, v.Explanation = r.Cause.Certain(), new(r.Explain())
	}
	return v
}

// verified counts the instances in a state of verification.
func (r Report) verified(s verify.State) int {
	return count(r.Instances, func(i Instance) bool { return i.Verification.State == s && !i.NewHostFailed })
}

// hasNewHostFailed reports whether an evacuated instance's new host was fenced before the instance was seen to work.
func (b *builder) hasNewHostFailed(i Instance) bool {
	requested, working := i.Attempts[len(i.Attempts)-1].Began, i.Interruption.Ended
	return !i.Stopped && slices.ContainsFunc(b.Fencings[i.On], func(fenced time.Time) bool {
		fenced = b.toNovaClock(fenced)
		isAwaited := working.After(fenced) || working.IsZero() && i.Verification.State.Open()
		return fenced.After(requested) && isAwaited
	})
}

// findings returns the instances that need a look, the certain findings first.
func (r Report) findings() []Instance {
	var certain, suspected []Instance
	for _, i := range r.Instances {
		switch {
		case i.NewHostFailed: // that explains any finding
		case i.Verification.Certain:
			certain = append(certain, i)
		case i.Verification.State == verify.NeedsLook:
			suspected = append(suspected, i)
		}
	}
	return slices.Concat(certain, suspected)
}
