package report

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// instanceIDs returns the sorted ids of the instances that were on the host.
func (b *builder) instanceIDs() []string {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(b.records)), maps.Keys(b.onHost))
	ids = slices.AppendSeq(ids, maps.Keys(b.journal))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// instance returns the history of one instance.
func (b *builder) instance(id string) Instance {
	i := Instance{ID: id, Attempts: b.attempts(id)}
	server, listed := b.Servers[id]
	if s, onHost := b.onHost[id]; onHost {
		server, listed = s, true
	}
	i.Name = server.Name
	if journal := b.journal[id]; len(journal) > 0 {
		i.Name = cmp.Or(i.Name, journal[0].InstanceName)
	}
	n := len(i.Attempts)
	if n > 0 && i.Attempts[n-1].Result == AttemptSucceeded {
		last := i.Attempts[n-1]
		i.State, i.On, i.Since, i.Stopped = Back, last.Dest, last.Ended, server.VMState == "stopped" && !b.StoppedAfterArrival[id]
		if i.On == "" {
			i.On = server.Host
		}
		if !i.Since.IsZero() {
			i.Downtime = Seconds(max(i.Since.Sub(b.fenced), 0))
		}
		return i
	}
	i.Downtime = Seconds(max(b.generated.Sub(b.fenced), 0))
	switch {
	case !listed:
		i.State, i.Downtime = Deleted, 0
	case n > 0 && i.Attempts[n-1].Result == AttemptInProgress:
		i.State = Rebuilding
	case b.Fencing.Record != nil && !b.Fencing.Record.Unfinished():
		i.State = Remains
	case n > 0:
		i.State = Failed
	default:
		i.State = Waiting
	}
	if i.State != Deleted && i.State != Rebuilding {
		i.Why = b.explain(i, server)
	}
	return i
}

// explain returns why an instance was not evacuated, or "" if that is unknown.
func (b *builder) explain(i Instance, server nova.Server) string {
	if journal := b.journal[i.ID]; len(journal) > 0 {
		return journal[len(journal)-1].Why
	}
	if n := len(i.Attempts); n > 0 && i.Attempts[n-1].Why != "" {
		return i.Attempts[n-1].Why
	}
	if server.Fault != "" {
		return server.Fault
	}
	if i.State == Remains && !server.Evacuable() && !server.Partial {
		return "Nova does not evacuate an instance that is " + server.VMState
	}
	return ""
}

// attempts returns an instance's evacuation attempts, up to the first that succeeded.
func (b *builder) attempts(id string) []Attempt {
	attempts := []Attempt{}
	records, actions := b.records[id], b.Actions[id]
	for n, a := range actions {
		attempt := Attempt{Request: a.Request, Began: a.Started.Add(halfSecond), Dest: a.Dest, Result: AttemptInProgress, Why: a.Err}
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
		attempt.Result, attempt.Ended, attempt.Why = AttemptFailed, m.Updated.Add(halfSecond), "its evacuation ended as "+string(m.Status)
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
