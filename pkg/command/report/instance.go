package report

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// instanceIDs returns the sorted ids of the instances that were on the host. Only the owner's journal and the history
// have those that Nova no longer connects with the host.
func (b *builder) instanceIDs() []string {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(b.records)), maps.Keys(b.onHost))
	ids = slices.AppendSeq(append(ids, b.Fencing.Instances...), maps.Keys(b.journal))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// projectOf returns the ID and the name of an instance's project. The journal has those of a deleted one.
func (b *builder) projectOf(id string) (project, name string) {
	project = cmp.Or(b.onHost[id].Project, b.Servers[id].Project)
	for _, e := range b.journal[id] {
		project, name = cmp.Or(project, e.Project), cmp.Or(e.ProjectName, name)
	}
	return project, cmp.Or(b.ProjectNames[project], name)
}

// instance returns the history of one instance.
func (b *builder) instance(id string) Instance {
	i := Instance{ID: id, Attempts: b.attempts(id)}
	server, listed := b.Servers[id]
	if s, onHost := b.onHost[id]; onHost {
		server, listed = s, true
	}
	i.Name, i.GuestRemovedOn = server.Name, b.removedGuestOf(id)
	i.Project, i.ProjectName = b.projectOf(id)
	if journal := b.journal[id]; len(journal) > 0 {
		i.Name = cmp.Or(i.Name, journal[0].InstanceName)
	}
	var last Attempt
	if n := len(i.Attempts); n > 0 {
		// An action has only the class of a foreign exception. The fault has the cause, while the instance is in error.
		if a := &i.Attempts[n-1]; a.Result == AttemptFailed && a.Why == server.Fault {
			a.Why = server.FaultCause()
		}
		last = i.Attempts[n-1]
	}
	switch {
	case last.Result == AttemptSucceeded:
		i.State, i.On, i.Since = Back, cmp.Or(last.Dest, server.Host), last.Ended
		i.Stopped = server.VMState == "stopped" && !stoppedAfterArrival(b.ActionLogs[id], len(b.Actions[id]))
	case !listed:
		i.State = Deleted
	case last.Result == AttemptInProgress && (!b.hostReturned() || server.Rebuilding()):
		i.State = Rebuilding
	case b.evacuationEnded():
		i.State = Remains
		if r := b.recoveryOf(server); b.hostReturned() && !r.down {
			i.State, i.On, i.Since, i.Stopped = Returned, b.Service.Host, r.restarted, r.wasStopped
		}
	case len(i.Attempts) > 0, b.refused(id):
		i.State = Failed
	default:
		i.State = Waiting
	}
	if i.State != Returned && b.wasStopped(server) {
		i.Stopped = true
	}
	switch {
	case i.State.down():
		i.Downtime = Seconds(max(b.end.Sub(b.fenced), 0))
	case !i.Since.IsZero():
		i.Downtime = Seconds(max(i.Since.Sub(b.fenced), 0))
	}
	if i.State != Back && i.State != Deleted && i.State != Rebuilding {
		i.Why, i.cause = b.explain(i, last, server)
	}
	return i
}

// wasStopped reports whether an instance's user had stopped or suspended it before the outage.
func (b *builder) wasStopped(server nova.Server) bool {
	if _, hasStayed := b.onHost[server.ID]; hasStayed && server.VMState == "suspended" && !b.hostReturned() {
		return true
	}
	fenced := b.firstFenced()
	_, before := splitAt(b.ActionLogs[server.ID], fenced)
	return history.ReadPower(before, history.FencedAt(history.Stamp(fenced))).StaysStopped()
}

// splitAt divides actions, which are newest first, at the time of a fencing.
func splitAt(log []nova.Action, fenced time.Time) (since, before []nova.Action) {
	first := slices.IndexFunc(log, func(a nova.Action) bool { return a.Started.Before(fenced.Add(-halfSecond)) })
	if first < 0 {
		return log, nil
	}
	return log[:first], log[first:]
}

// refused reports whether the record notes that Nova refused the instance's last request.
func (b *builder) refused(id string) bool {
	if b.Fencing.Record == nil {
		return false
	}
	_, isRefused := b.Fencing.Record.RefusalOf(id)
	return isRefused
}

// explain returns why an instance was not evacuated, or "" if that is unknown, and the value for Instance.cause. Nova's
// explanation takes precedence over the journal's, so that it is the same on every controller.
func (b *builder) explain(i Instance, last Attempt, server nova.Server) (why, cause string) {
	switch journal := b.journal[i.ID]; {
	case last.Why != "":
		why = last.Why
	case server.Fault != "":
		why = server.FaultCause()
	case !server.Evacuable() && !server.Partial && !b.hostReturned():
		why = "Nova does not evacuate an instance that is " + server.VMState
	case len(journal) > 0 && journal[len(journal)-1].Why != "":
		e := journal[len(journal)-1]
		return e.Why, record.Gist(e.Why, e.InstanceName, e.Instance)
	case b.refused(i.ID):
		why = "Nova refused the last request to evacuate it"
		if reason, _ := b.Fencing.Record.RefusalOf(i.ID); reason != "" {
			why += " (" + record.Foreign(reason) + ")"
		}
	}
	return why, why
}

// attempts returns an instance's evacuation attempts, up to the first that succeeded.
func (b *builder) attempts(id string) []Attempt {
	attempts := []Attempt{}
	records, actions := b.records[id], b.Actions[id]
	for n, a := range actions {
		attempt := Attempt{
			Request: a.Request, Began: a.Started.Add(halfSecond), Dest: a.Dest, Result: AttemptInProgress, Why: a.Err,
		}
		switch {
		case a.Failed:
			attempt.Result = AttemptFailed
			if !a.Finished.IsZero() {
				attempt.Ended = a.Finished.Add(halfSecond)
			}
		case !a.Finished.IsZero():
			attempt.Result, attempt.Ended = AttemptSucceeded, b.launchedAt(id, a.Started, a.Finished)
		case n < len(actions)-1:
			attempt.Result = AttemptNoResult
		}
		attempts = append(attempts, attempt)
		if attempt.Result == AttemptSucceeded {
			break
		}
	}
	n := len(attempts)
	if n == 0 {
		return b.fromRecords(records)
	}
	// If the action has no result, the evacuation record may have one.
	if last := &attempts[n-1]; last.Result == AttemptInProgress && len(records) > 0 {
		if m := b.fromRecord(records[len(records)-1], true); m.Result != AttemptInProgress {
			last.Result, last.Dest, last.Ended = m.Result, m.Dest, m.Ended
		}
	}
	return attempts
}

// launchedAt returns when the guest was launched by a successful evacuation. It falls back to the end of the evacuation
// if Nova has overwritten launched_at, or the destination's clock is wrong. On a busy cloud that is ten seconds later
// (seen on Nova 26.2).
func (b *builder) launchedAt(id string, began, ended time.Time) time.Time {
	if at := b.Servers[id].Launched; within(at, began, ended) {
		return at.Add(halfSecond)
	}
	b.approximate[id] = true
	return ended.Add(halfSecond)
}

// within reports whether at lies between from and to, allowing for one second of clock skew.
func within(at, from, to time.Time) bool {
	return !at.Add(time.Second).Before(from) && !at.After(to.Add(time.Second))
}

// fromRecords derives the attempts from the evacuation records alone.
func (b *builder) fromRecords(records []nova.Migration) []Attempt {
	attempts := []Attempt{}
	for n, m := range records {
		attempt := b.fromRecord(m, n == len(records)-1)
		attempts = append(attempts, attempt)
		if attempt.Result == AttemptSucceeded {
			break
		}
	}
	return attempts
}

// fromRecord converts one evacuation record. last is true for the instance's newest record.
func (b *builder) fromRecord(m nova.Migration, last bool) Attempt {
	attempt := Attempt{Began: m.Created.Add(halfSecond), Dest: m.Dest, Result: AttemptInProgress}
	switch m.Status {
	case nova.StatusDone:
		attempt.Result, attempt.Ended = AttemptSucceeded, b.launchedAt(m.Instance, m.Created, m.Updated)
	case nova.StatusFailed, nova.StatusError:
		attempt.Result, attempt.Ended, attempt.Why = AttemptFailed, m.Updated.Add(halfSecond),
			"the migration's status is "+string(m.Status)
	case nova.StatusCompleted:
		// The source's nova-compute has started since, and has overwritten both the status and its time.
		if s, listed := b.Servers[m.Instance]; listed && s.Host != b.Service.Host && last {
			attempt.Result = AttemptSucceeded
			if within(s.Launched, m.Created, m.Updated) {
				attempt.Ended = s.Launched.Add(halfSecond)
			}
		}
	default:
		if !last {
			attempt.Result = AttemptNoResult
		}
	}
	return attempt
}
