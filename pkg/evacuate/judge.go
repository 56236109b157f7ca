package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/choice"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// judge returns the verdict on one instance that Nova has on the host. The first reason that applies counts. A new
// reason is a case here or, if the instance itself shows it, in stays.
func judge(of history.Instance, s Situation, p Policy) Verdict {
	i := Verdict{ID: of.Server.ID, Name: of.Server.Name, Tier: of.Tier}
	is := func(reason Reason) Verdict {
		i.State, i.Reason = reasons[reason], reason
		return i
	}
	a, tried := s.Attempts[i.ID]
	switch {
	case tried && a.unseen(s.History.Began):
		i.State = Sent
		return i
	case of.Server.Partial:
		i.State = Rebuilding // its cell is down, so Nova tells nothing of it
		return i
	case s.NoAnswer[i.ID] != nil && (of.CameSince || !of.UnderWay):
		return is(NotTold)
	case of.CameSince:
		return is(CameSince)
	case of.UnderWay:
		i.State, i.Dest, i.Began = Rebuilding, of.Dest, of.Began
		return i
	case tried && a.lost(of):
		return is(AnswerLost)
	case s.Doubt.Possible():
		return is(SentBefore)
	}
	if reason := stays(of, p); reason != NoReason {
		return is(reason)
	}
	chosen := p.Choice.Of(of.Server, s.On)
	i.Choice.Rule, i.Choice.Stopped = chosen.Rule, chosen.Stopped
	// The operator's choice leaves no instance on its host if an evacuation has left its
	// guest elsewhere, or if its disk is lost: on its host it has nothing to wait for.
	if g := s.guest(of); (g.State == history.NoGuest || g.Moving) && !of.DiskLost() {
		i.Choice = chosen
		if chosen.Missing != choice.Nothing {
			return is(ChoiceNotTold)
		}
		if chosen.Left != choice.NotLeft {
			return is(stayByChoice[chosen.Left])
		}
	}
	if reason := staysHome(of, a, s); reason != NoReason {
		return is(reason)
	}
	i.Reason = lastFailure(of, a)
	switch {
	case s.Now.Before(a.NotBefore):
		i.State = Failed
	case s.guest(of).State == history.GuestOutOfReach:
		i.State, i.GuestAt = Failed, s.guest(of).Host
	default:
		i.State, i.Reset = Waiting, !of.Server.Evacuable() || i.Choice.Stopped && mayForgetError(of, s)
	}
	return i
}

// mayForgetError reports whether an instance in error may be reset to active before it is sent.
// Nova can then stop it at its destination; from error, Nova starts it. The error has to stay while
// one of the instance's evacuations is open: nothing else shows that this evacuation has failed.
func mayForgetError(of history.Instance, s Situation) bool {
	return of.Server.VMState == "error" && s.On.StopsEvacuated && s.guest(of).State == history.NoGuest &&
		!slices.ContainsFunc(of.Evacuations, func(e history.Evacuation) bool {
			return e.Source == of.Server.Host && e.Open()
		})
}

// unseen reports whether a look that began at the given time cannot show
// what came of the request: the answer came later, or has not come yet.
func (a Attempt) unseen(began time.Time) bool { return a.Pending || !a.Answered.Before(began) }

// lost reports whether the request may still be under way: its answer was lost, and Nova shows no record of it.
func (a Attempt) lost(of history.Instance) bool {
	return a.Lost.Possible() && !of.Shows(a.LastRecord)
}

// Stays returns the reason to leave an instance on its host if the host died now, or NoReason if it
// would be evacuated. If the aggregates of the host are not known, the host counts as being in none.
func Stays(server nova.Server, on choice.Host, p Policy) Reason {
	on.Told = true
	if reason := stays(history.Instance{Server: server}, p); reason != NoReason {
		return reason
	}
	return stayByChoice[p.Choice.Of(server, on).Left]
}

// enoughTries is how many failed tries prove that no other host takes an
// instance. With the pauses between them they take more than a minute.
const enoughTries = 4

// staysHome returns the reason for which an instance waits for its own host, or NoReason.
// Either Nova evacuates nothing from the host's kind of hypervisor; or no other host takes
// the instance, and none has been added since. In the second case the instance must have
// no guest elsewhere, and the start of the host's nova-compute must not destroy its disk.
func staysHome(of history.Instance, a Attempt, s Situation) Reason {
	switch {
	case s.NoEvacuation != "" && of.Last == nil:
		return NoSuchEvacuation
	case !s.GoesHome, s.guest(of).State != history.NoGuest, of.DiskLost():
		return NoReason
	case of.FoundNoHost() && of.NoHostSince(s.RoomSince) >= enoughTries:
		return NoRoom
	case a.Declined && a.Failures >= enoughTries:
		return RefusedForGood
	}
	return NoReason
}

// stayByChoice has the reason for each choice of the operator that leaves an instance on its host.
var stayByChoice = map[choice.Reason]Reason{choice.ByRule: LeftByRule, choice.LocalDisk: LocalDisk, choice.CannotStop: CannotStop}

// stays returns the reason for which an instance is not evacuated, if the instance itself shows it, and NoReason
// otherwise. Nova evacuates some vm_states, and refuses all else with 409 (see nova.Server.Evacuable).
func stays(of history.Instance, p Policy) Reason {
	server := of.Server
	switch {
	case server.VMState == "error" && p.LeaveError && of.Last == nil && !of.FailedBefore:
		return LeftInError
	case !server.Evacuable() && !slices.Contains(p.ResetStates, server.VMState):
		return NotEvacuable
	case server.TaskState == "deleting", server.TaskState == "soft-deleting":
		return BeingDeleted // an evacuation would bring it back
	}
	return NoReason
}

// lastFailure returns why the last attempt to evacuate an instance came to nothing, or NoReason.
func lastFailure(of history.Instance, a Attempt) Reason {
	switch {
	case of.Failed:
		return RebuildFailed
	case of.Last != nil && of.Last.Outcome == history.GivenUp:
		return GivenUp
	case of.Last != nil && of.Last.Outcome == history.Lost:
		return Lost
	case a.Refused:
		return RequestFailed
	case of.Guest.State != history.NoGuest:
		return NoEnd
	}
	return NoReason
}

// Learn returns the attempts, completed by what a new look at Nova shows of them. If an instance is
// still on the host with nothing under way, its attempt has failed, and the next one has to wait for
// a pause. If only the destination has died, the attempt counts as no failure, and there is no pause.
func Learn(s Situation, p Policy) map[string]Attempt {
	learned := map[string]Attempt{}
	for _, i := range s.History.Instances {
		if a, tried := s.Attempts[i.Server.ID]; tried {
			learned[i.Server.ID] = a.learn(i, s, p)
		}
	}
	for id, a := range s.Attempts {
		if !s.History.Lists(id) && a.unseen(s.History.Began) {
			learned[id] = a
		}
	}
	return learned
}

// learn returns the attempt, completed by what a look shows of its instance.
func (a Attempt) learn(i history.Instance, s Situation, p Policy) Attempt {
	if a.unseen(s.History.Began) || a.Over || i.Server.Partial {
		return a
	}
	a.Lost = a.Lost.Look(s.Writes, s.Now, p.APITime)
	if i.UnderWay || a.lost(i) {
		return a
	}
	a.Over, a.Lost = true, history.Late{}
	a.GuestOn = a.guestOn(i)
	if none := i.FoundNone(); none != nil && none.Dest == i.Guest.Host && i.Shows(a.LastRecord) {
		a.NoGuest = *none
	}
	if i.Shows(a.LastRecord) && i.Unfit() && i.Guest.State == history.NoGuest && a.GuestOn == "" {
		return a // nova-evac has chosen an unfit host: that is no failure of the instance
	}
	if !i.Shows(a.LastRecord) || i.Failed || i.Last.Course.Err != "" {
		a.Failures++
		a.NotBefore = s.Now.Add(p.Pause(a.Failures))
	}
	return a
}

// guestOn returns the host on which a hypervisor has found a guest of the instance, or nothing.
func (a Attempt) guestOn(i history.Instance) string {
	none := i.FoundNone()
	switch {
	case i.Guest.Exists && i.Guest.Host != "":
		return i.Guest.Host
	case none != nil && none.Dest == a.GuestOn && i.Shows(a.LastRecord):
		return ""
	}
	return a.GuestOn
}

// Questions are what has to be asked before Decide.
type Questions struct {
	// Headed holds the instances whose destination only placement can tell.
	Headed []string
	// Everywhere holds the instances of which all evacuation records are needed, whatever their hosts.
	Everywhere []string
	// Trace holds the evacuations of which only the events tell why they have not ended.
	Trace []nova.Migration
}

// Ask returns what has to be asked, in the order of sending. Of the
// instances that wait, it asks only about those that are sent next.
func Ask(s Situation, p Policy) Questions {
	var all Questions
	waiting := 0
	for _, of := range s.History.Instances {
		i, turn := judge(of, s, p), history.NotNow
		switch {
		case i.State == Waiting:
			if waiting++; waiting > p.MaxInFlight && !s.WantedBack {
				continue
			}
			turn = history.ToSend
		case i.State == Failed && !s.Now.Before(s.Attempts[i.ID].NotBefore):
			turn = history.ToSend // it is sent as soon as the host of its guest is usable
		case i.State == Skipped && i.Choice.Left != choice.NotLeft:
			turn = history.ToSend // it is sent after all if it has a guest elsewhere by now
		case i.State == Rebuilding:
			turn = history.UnderWay
		}
		q := of.Questions(turn)
		all.Trace = append(all.Trace, q.Trace...)
		if q.Everywhere {
			all.Everywhere = append(all.Everywhere, i.ID)
		}
		if q.Headed {
			all.Headed = append(all.Headed, i.ID)
		}
	}
	return all
}
