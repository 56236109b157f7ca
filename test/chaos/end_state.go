package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the state in which a schedule has to end

// whatIsUnsettled returns what is missing until all is well, or nothing. Each instance has to run where Nova
// has it. If it does not, records and logs have to name the command that repairs it, which an operator runs.
// The cloud itself reports second guests (novasim.SplitBrain).
func (w *world) whatIsUnsettled() string {
	all, err := w.records.Query(context.Background())
	if err != nil {
		return err.Error()
	}
	var missing []string
	for _, r := range all {
		if r.Err != nil || r.Unfinished() {
			missing = append(missing, r.Host+": "+r.Encode())
		}
	}
	for _, i := range w.cloud.State().Instances {
		if h, harmed := w.damage(i); harmed && exemptionOf(h) == nil && !w.awaitsHost(i, all) {
			missing = append(missing, h.String())
		}
		if w.hasWrongDisk(i) {
			missing = append(missing, i.ID+" has a blank or stale disk")
		}
	}
	return strings.Join(missing, "\n")
}

// logCloudState puts what Nova has of the evacuations and the hosts into the trace.
func (w *world) logCloudState() {
	for _, h := range w.hosts {
		records, _ := novasim.Direct{Cloud: w.cloud}.Evacuations(context.Background(), h, time.Time{})
		for _, m := range records {
			if m.Source == h {
				w.log("record %d of %s: %s, %s to %s, created %s, updated %s", m.ID, m.Instance[:8], m.Status, m.Source, m.Dest,
					m.Created.Format(time.TimeOnly), m.Updated.Format(time.TimeOnly))
			}
		}
	}
	for _, m := range w.cloud.Migrations("") {
		if m.Kind != novasim.Evacuation {
			w.log("record %d of %s: %s, %s, %s to %s, updated %s", m.ID, m.Instance[:8], m.Kind, m.Status, m.Source, m.Dest, m.Updated.Format(time.TimeOnly))
		}
	}
	for _, h := range w.cloud.State().Hosts {
		w.log("%+v", h)
	}
	for _, i := range w.cloud.State().Instances {
		if _, harmed := w.damage(i); harmed {
			actions, _ := w.cloud.Actions(i.ID, false)
			w.log("%+v: %v", i, actions)
		}
	}
}

// returnAllHosts has every host powered on, and does what the records ask an operator to do. It
// returns which hosts are not back in service after an hour.
func (w *world) returnAllHosts() string {
	w.log("all hosts are to return")
	began := time.Now()
	for {
		time.Sleep(3*time.Second + 19*time.Nanosecond)
		w.followAdvice()
		all, err := w.records.Query(context.Background())
		if err != nil {
			return err.Error()
		}
		var missing []string
		for _, r := range all {
			missing = append(missing, "not let in: "+r.Host+" "+r.Encode())
			// The cluster cannot power a host on that only an operator has recorded, under a name that no node has. It
			// does not power a host on whose record says that it is on. An earlier record may have said so.
			if host := w.novaName(r.Host); (r.Phase == record.Returning || r.Phase == record.Evacuated &&
				r.NodeName() != w.names[host].node) && !w.isPoweredOn(host) && !w.hungSince(began, host) {
				w.powerOnManually(w.nth("return "+host), host)
			}
		}
		if len(all) == 0 {
			for _, h := range w.cloud.State().Hosts {
				if w.machines[h.Name] == nil {
					continue // another cluster's
				}
				if h.Power == "off" { // no record had the cluster power it on
					w.powerOnManually(w.nth("return "+h.Name), h.Name)
				}
				if !h.Up || h.Status != "enabled" && !w.isStandby(h.Name) || h.ForcedDown {
					missing = append(missing, fmt.Sprintf("no record, and not let in: %+v", h))
				}
			}
		}
		if len(missing) == 0 {
			return ""
		}
		if time.Since(began) > time.Hour {
			return strings.Join(missing, "\n")
		}
	}
}

// awaitsHost reports whether an instance waits for its recorded host to return: by a rule, with its disk, or since
// Nova cannot evacuate it.
func (w *world) awaitsHost(i novasim.InstanceState, records []record.Stored) bool {
	recorded := slices.ContainsFunc(records, func(r record.Stored) bool { return w.novaName(r.Host) == i.Host })
	if w.machines[i.Host] == nil && w.env.second != nil {
		_, recorded = w.env.second.recordOf(i.Host)
	}
	stays := w.mayWaitForHost(i) || i.VMState == "paused" || i.VMState == "resized" || i.TaskState == "deleting"
	return recorded && stays
}

// damage returns the harm that it is if an instance stays as it is now.
func (w *world) damage(i novasim.InstanceState) (h harm, harmed bool) {
	if i.Deleted || i.VMState == "soft-delete" || i.VMState == "shelved_offloaded" && i.TaskState == "" {
		return harm{}, false
	}
	runs := i.Condition == "running" && i.VMState != "error" && i.TaskState == ""
	stopped := i.Condition == "off" && i.VMState == "stopped" && i.TaskState == "" && w.hasBooted(i.Host)
	crashStopped := i.CrashStopped && w.hasBooted(i.Host) && !w.mustArriveStopped(i)
	// The cloud takes a guest's own crash for a power cut if nova-compute restarts before it has noticed that crash.
	crashStopped = crashStopped && !(w.isOffByCrash(i) && w.monitorsName(i.ID))
	if (runs || stopped) && !crashStopped && !w.startedUnasked(i) {
		return harm{}, false
	}
	causes := w.cloud.Causes(i.ID)
	what := fmt.Sprintf("it is %s on %q (%s %s)", i.Condition, i.Host, i.VMState, i.TaskState)
	switch {
	case i.Condition == novasim.Lost && i.TaskState != "resize_reverting":
		return w.env.diagnose(novasim.Lost, i.ID, what, causes.DiskDeleted...), true
	case i.VMState == "error":
		h = w.env.diagnose(leftInError, i.ID, what, causes.Failed, w.rivalOf(causes.Failed))
		if w.failedWithoutFailover(i, h, causes) {
			h.cause = noFailover
		}
		// A restart has found the task that a neighbour's evacuation had given a running instance.
		if h.event.Action == novasim.ComputeStart && h.start.by == byRestart && isForeign(causes.Evacuated) &&
			causes.Evacuated.Accepted.After(i.Up) {
			h.cause = otherEvacuator
		}
		w.env.ledger.update(func(l *ledger) { h.loggedAsShelved = i.Host == "" && l.loggedAsShelved[i.ID] })
		return h, true
	case i.TaskState != "":
		return w.stuckTask(i, what, causes), true
	case crashStopped:
		return w.crashStop(i, what, causes), true
	case runs:
		return w.unaskedStart(i, what, causes), true
	}
	return w.env.diagnose(leftDown, i.ID, what, causes.Started), true
}

// rivalOf returns the evacuation that was in progress together with another one, or the zero Cause.
func (w *world) rivalOf(evacuation novasim.Cause) novasim.Cause {
	same := func(c novasim.Cause) bool {
		return c.Request == evacuation.Request && c.Accepted.Equal(evacuation.Accepted)
	}
	for _, b := range w.cloud.Report().Breaches {
		if at := slices.IndexFunc(b.Causes, same); b.Kind == novasim.DoubleSend && at >= 0 {
			return b.Causes[1-at]
		}
	}
	return novasim.Cause{}
}

// failedWithoutFailover reports whether a running instance is in error because a migration or a user's rebuild has met
// a stopped nova-compute. Its guest has not lost its power since that request, and nobody has evacuated it.
func (w *world) failedWithoutFailover(i novasim.InstanceState, h harm, causes novasim.Causes) bool {
	asked := causes.Asked.Accepted
	if i.Condition != "running" || !i.Down.Before(asked) || !causes.Evacuated.Accepted.Before(asked) {
		return false
	}
	return h.event.Action == "live-migration" || h.event.Action == novasim.ComputeStart && h.start.by == byRestart
}

// stuckTask diagnoses an instance whose task does not end.
func (w *world) stuckTask(i novasim.InstanceState, what string, causes novasim.Causes) harm {
	h := harm{kind: leftInTask, instance: i.ID, what: what, cause: unexplained, event: causes.Asked}
	switch {
	case causes.Evacuated.Accepted.After(causes.Asked.Accepted):
		return w.env.diagnose(leftInTask, i.ID, what, causes.Evacuated, w.rivalOf(causes.Evacuated))
	case w.awaitsStoppedCompute(i, causes):
		h.cause = noFailover
	case causes.Dropped != causes.Asked || causes.Dropped.Action == "" || !w.hasBooted(i.Host):
	case i.TaskState == "resize_reverting":
		h.cause = droppedRevert
	default:
		h.cause = droppedRequest
	}
	return h
}

// crashStop diagnoses an instance that ran when its host failed, and that stays as Nova's power sync has stopped it.
func (w *world) crashStop(i novasim.InstanceState, what string, causes novasim.Causes) harm {
	h := w.env.diagnose(leftStopped, i.ID, what, causes.Stopped)
	owner := w.env.clusterOf(causes.Stopped.Host)
	owner.mu.Lock()
	split, forgotten := owner.splitRecord[causes.Stopped.Host], owner.machines[causes.Stopped.Host] != nil && owner.machines[causes.Stopped.Host].forgotten
	owner.mu.Unlock()
	switch {
	case h.start.forgotten || forgotten || split:
		h.cause = newRecord
	case causes.Asked.Action == "rebuild":
		h.cause = userRebuild
	case isForeign(causes.Evacuated) && causes.Evacuated.Accepted.After(causes.Stopped.Started):
		h.cause = otherEvacuator
	}
	return h
}

// startedUnasked reports whether an instance runs that its user had stopped, and has not asked to run since.
func (w *world) startedUnasked(i novasim.InstanceState) bool {
	if !strings.HasPrefix(i.Name, userStoppedName) || i.VMState != "active" {
		return false
	}
	actions, _ := novasim.Direct{Cloud: w.cloud}.Actions(w.t.Context(), i.ID)
	return !w.env.ledger.userStarted(i.ID) && !slices.ContainsFunc(actions, func(a nova.Action) bool { return a.Name == "resize" })
}

// unaskedStart diagnoses such an instance. Nova starts an instance that is in error when it is evacuated.
func (w *world) unaskedStart(i novasim.InstanceState, what string, causes novasim.Causes) harm {
	h := w.env.diagnose(leftRunning, i.ID, what+", and its user had stopped it", causes.Started)
	switch {
	case isForeign(causes.Evacuated):
		h.cause = otherEvacuator
	case w.env.ledger.forgottenSince(i.RanOn, causes.Evacuated.Accepted):
		h.cause = newRecord
	case causes.Stopped.Started.After(w.novaBegan) || slices.Contains([]string{"live-migration", "migrate", "revertResize"}, causes.Started.Action):
		h.cause = stopInterrupted
	case causes.Started.Action == "evacuate" && w.rebuiltBetweenFencings(i):
		h.cause = userRebuild
	}
	return h
}

// rebuiltBetweenFencings reports whether a user has asked for a rebuild after an evacuation, and a host of the instance
// was fenced again afterwards. The actions then do not show whether that rebuild has started the guest.
func (w *world) rebuiltBetweenFencings(i novasim.InstanceState) bool {
	actions, _ := novasim.Direct{Cloud: w.cloud}.Actions(w.t.Context(), i.ID) // newest first
	n := slices.IndexFunc(actions, func(a nova.Action) bool { return a.Name == "rebuild" })
	if n < 0 || !slices.ContainsFunc(actions[n:], func(a nova.Action) bool { return a.Name == "evacuate" }) {
		return false
	}
	asked := time.Now().Add(actions[n].Started.Sub(w.cloud.Now()))
	return slices.ContainsFunc(i.RanOn, func(host string) bool {
		owner := w.env.clusterOf(host)
		owner.mu.Lock()
		defer owner.mu.Unlock()
		return owner.fenced[host].After(asked)
	})
}

// deleteLost has users delete the instances that were lost by a known limit. It counts them first.
func (w *world) deleteLost() {
	for _, i := range w.cloud.State().Instances {
		if i.Condition != novasim.Lost || i.Deleted || !w.hasBooted(i.Host) {
			continue
		}
		if h, harmed := w.first().damage(i); harmed && h.is(novasim.Lost) && exemptionOf(h) != nil {
			w.noteHarm(h)
			w.log("a user deletes %s, whose disk is gone: %v", i.ID[:8], w.cloud.Delete(i.ID))
		}
	}
}
