package report

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// ids returns all instances that were on the host.
func (b *builder) ids() []string {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(b.records)), maps.Keys(b.here))
	ids = slices.AppendSeq(ids, maps.Keys(b.told))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// instance returns the history of one instance.
func (b *builder) instance(id string) Instance {
	i := Instance{ID: id, Attempts: b.attempts(id)}
	server, listed := b.Servers[id]
	if s, here := b.here[id]; here {
		server, listed = s, true
	}
	i.Name = server.Name
	if told := b.told[id]; len(told) > 0 {
		i.Name = cmp.Or(i.Name, told[0].InstanceName)
	}
	n := len(i.Attempts)
	if n > 0 && i.Attempts[n-1].Result == Done {
		last := i.Attempts[n-1]
		i.State, i.On, i.Since, i.Stopped = Back, last.Dest, last.Ended, server.VMState == "stopped" && !b.StoppedSince[id]
		if i.On == "" {
			i.On = server.Host
		}
		if !i.Since.IsZero() {
			i.Downtime = Seconds(max(i.Since.Sub(b.fenced), 0))
		}
		return i
	}
	i.Downtime = Seconds(max(b.made.Sub(b.fenced), 0))
	switch {
	case !listed:
		i.State, i.Downtime = Deleted, 0
	case n > 0 && i.Attempts[n-1].Result == UnderWay:
		i.State = Rebuilding
	case b.Fencing.Record != nil && !b.Fencing.Record.Unfinished():
		i.State = Stays
	case n > 0:
		i.State = Failed
	default:
		i.State = Waiting
	}
	if i.State != Deleted && i.State != Rebuilding {
		i.Why = b.why(i, server)
	}
	return i
}

// why says why an instance is not back.
func (b *builder) why(i Instance, server nova.Server) string {
	if told := b.told[i.ID]; len(told) > 0 {
		return told[len(told)-1].Why
	}
	if n := len(i.Attempts); n > 0 && i.Attempts[n-1].Why != "" {
		return i.Attempts[n-1].Why
	}
	if server.Fault != "" {
		return server.Fault
	}
	if i.State == Stays && !server.Evacuable() && !server.Partial {
		return "Nova does not evacuate an instance that is " + server.VMState
	}
	return ""
}

// attempts returns the evacuations of an instance, until it was back.
func (b *builder) attempts(id string) []Evacuation {
	attempts := []Evacuation{}
	records, actions := b.records[id], b.Actions[id]
	for n, a := range actions {
		one := Evacuation{Request: a.Request, Began: a.Started.Add(half), Dest: a.Dest, Result: UnderWay, Why: a.Err}
		switch {
		case a.Failed:
			one.Result = InVain
			if !a.Finished.IsZero() {
				one.Ended = a.Finished.Add(half)
			}
		case !a.Finished.IsZero():
			one.Result, one.Ended = Done, b.ran(id, a.Started, a.Finished)
		case n < len(actions)-1:
			one.Result = NoEnd
		}
		attempts = append(attempts, one)
		if one.Result == Done {
			break
		}
	}
	n := len(attempts)
	if n == 0 {
		return b.fromRecords(records)
	}
	// If Nova's account lacks the end of the last attempt, the evacuation record may still tell it.
	if last := &attempts[n-1]; last.Result == UnderWay && len(records) > 0 {
		if told := b.fromRecord(records[len(records)-1], true); told.Result != UnderWay {
			last.Result, last.Dest, last.Ended = told.Result, told.Dest, told.Ended
		}
	}
	return attempts
}

// ran returns when an instance ran again after a successful evacuation: when its guest was launched. If Nova has
// forgotten that, or the clock of the guest's host is wrong, the end of the evacuation stands for it. On a busy cloud
// that is ten seconds later (seen on Nova 26.2).
func (b *builder) ran(id string, began, ended time.Time) time.Time {
	if at := b.Servers[id].Launched; within(at, began, ended) {
		return at.Add(half)
	}
	b.roughly[id] = true
	return ended.Add(half)
}

// within reports whether a stamp lies between two others. All three are whole seconds,
// by clocks that may be a second apart.
func within(at, from, to time.Time) bool {
	return !at.Add(time.Second).Before(from) && !at.After(to.Add(time.Second))
}

// fromRecords returns the attempts that the evacuation records alone tell of.
func (b *builder) fromRecords(records []nova.Migration) []Evacuation {
	attempts := []Evacuation{}
	for n, m := range records {
		one := b.fromRecord(m, n == len(records)-1)
		attempts = append(attempts, one)
		if one.Result == Done {
			break
		}
	}
	return attempts
}

// fromRecord returns what one evacuation record tells. last is true for the newest one of the instance.
func (b *builder) fromRecord(m nova.Migration, last bool) Evacuation {
	one := Evacuation{Began: m.Created.Add(half), Dest: m.Dest, Result: UnderWay}
	switch m.Status {
	case nova.StatusDone:
		one.Result, one.Ended = Done, b.ran(m.Instance, m.Created, m.Updated)
	case nova.StatusFailed, nova.StatusError:
		one.Result, one.Ended, one.Why = InVain, m.Updated.Add(half), "its evacuation ended as "+string(m.Status)
	case nova.StatusCompleted:
		// The source's nova-compute has started since, and has overwritten both the status and its time.
		if s, listed := b.Servers[m.Instance]; listed && s.Host != b.Service.Host && last {
			one.Result = Done
			if within(s.Launched, m.Created, m.Updated) {
				one.Ended = s.Launched.Add(half)
			}
		}
	default:
		if !last {
			one.Result = NoEnd
		}
	}
	return one
}
