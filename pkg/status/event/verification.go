package event

import (
	"math"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// eventOfResult maps the new state of an evacuated instance to its event.
var eventOfResult = map[verify.State]Name{
	verify.Starting: Started, verify.Working: Working, verify.NeedsLook: NeedsLook, verify.Unverified: NotVerified,
	verify.Exempt: Exempt,
}

// IsVerification reports whether the event is about an instance after its arrival or restart. Such an event has no
// generation, and may follow the host's return to service.
func (e Event) IsVerification() bool { return e.Evacuation != 0 || e.Restarted }

// OnVerifications emits an event for each result that has changed since its last call. all must be all current
// verifications.
func (o *Observer) OnVerifications(all []verify.Verification) {
	o.mu.Lock()
	defer o.mu.Unlock()
	current := map[string]verify.Verification{}
	for _, v := range all {
		current[v.Key()] = v
		before := o.verifications[v.Key()]
		reported := map[verify.Cause]bool{}
		for _, r := range before.Results {
			reported[r.Cause] = reported[r.Cause] || r.State == verify.Unverified
		}
		for _, r := range v.Results {
			was, _ := before.Find(r.Evacuation)
			if hasDiskNews(was, r) {
				e := diskEvent(v, r)
				e.Preexisting, e.Since = o.verifications == nil, v.Since
				o.emit(record.Record{Host: v.Host}, e)
			}
			if was.State == r.State && was.Cause == r.Cause && was.AliveAt.Equal(r.AliveAt) && !isDownLonger(v, was, r) {
				continue
			}
			e := resultEvent(v, r)
			e.Preexisting = o.verifications == nil
			e.Repeated = was.State == r.State && was.Cause == r.Cause || r.State == verify.Unverified && reported[r.Cause]
			e.Resolved = was.State == verify.NeedsLook && r.State == verify.Working
			reported[r.Cause] = reported[r.Cause] || r.State == verify.Unverified
			o.emit(record.Record{Host: v.Host}, e)
		}
	}
	o.verifications = current
}

// isDownLonger is true each time that a finding's downtime has grown by about a tenth. The journal then gets an event,
// because DownAt would be lost with the supervisor. A finding that lasts a month takes 100 events.
func isDownLonger(v verify.Verification, was, r verify.Result) bool {
	step := func(r verify.Result) int { return int(10 * math.Log(max(r.DownAt.Sub(v.Since).Minutes(), 1))) }
	return r.State == verify.NeedsLook && step(r) > step(was)
}

// OnRestartWorks emits the event Working for a guest that was started without an evacuation. No verification has such a
// result, and operators are not notified of it.
func (o *Observer) OnRestartWorks(r verify.Result) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.emit(record.Record{Host: r.Host}, resultEvent(verify.Verification{OfRestarts: true}, r))
}

// Result returns the result that an event of a verification reports.
func (e Event) Result() verify.Result {
	r := verify.Result{
		Evacuation: e.Evacuation, Cause: e.Finding, Instance: e.Instance, Name: e.InstanceName, Host: e.Dest,
		Subject: e.Subject, SilentAt: e.SilentAt, AliveAt: e.AliveAt, DownAt: e.DownAt, Project: e.Project,
	}
	for state, name := range eventOfResult {
		if name == e.Name {
			r.State = state
		}
	}
	return r
}

func resultEvent(v verify.Verification, r verify.Result) Event {
	e := Event{
		Name: eventOfResult[r.State], Evacuation: r.Evacuation, Instance: r.Instance, InstanceName: r.Name, Dest: r.Host,
		Reason: r.Reason(), Finding: r.Cause, Subject: r.Subject, Since: v.Since, DownAt: r.DownAt, Project: r.Project,
	}
	if v.OfRestarts {
		e.Evacuation, e.Restarted = 0, true
	}
	if !r.AliveAt.IsZero() {
		e.SilentAt, e.AliveAt = r.SilentAt, r.AliveAt
	}
	switch r.State {
	case verify.NeedsLook:
		e.Why = r.Explain().String()
	case verify.Unverified:
		e.Why = r.Cause.Unavailable()
	}
	return e
}

// hasDiskNews reports whether a result's disk has become proven, or doubtful, or more so than it was.
func hasDiskNews(was, r verify.Result) bool {
	isDecisive := r.Proof == disks.Proven || r.PagesForDisk()
	return isDecisive && r.Proof != was.Proof || r.DiskMayBeReplaced() && !was.DiskMayBeReplaced()
}

func diskEvent(v verify.Verification, r verify.Result) Event {
	e := Event{Name: DiskReplaced, Evacuation: r.Evacuation, Instance: r.Instance, InstanceName: r.Name, Dest: r.Host,
		Project: r.Project}
	switch {
	case r.Proof == disks.Proven:
		e.Name = DiskProven
	case r.PagesForDisk():
		e.Reason, e.Why = record.ReasonDiskUnproven, r.WhyUnproven(v.Source)+" "+r.SaveOldDisk(v.Source)
		e.Proof = r.Proof
	default:
		e.Reason, e.Why, e.Accepted = record.ReasonDiskReplaced, verify.DiskReplaced, r.Disk == verify.DiskAccepted
	}
	return e
}
