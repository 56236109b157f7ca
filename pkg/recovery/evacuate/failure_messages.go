package evacuate

import (
	"cmp"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// notEvacuated returns a sentence that says why an instance has not moved.
func notEvacuated(i Verdict, inst history.Instance, s Situation) string {
	name := displayName(i)
	switch o := s.Obstacles[i.ID]; {
	case o.HalfAttached:
		return fmt.Sprintf("A rebuild of %s has failed, and its attachment of volume %s is half done (%s).",
			name, o.Volume, o.Status)
	case o.Volume != "":
		return fmt.Sprintf("%s cannot be evacuated while its volume %s is %s.",
			name, o.Volume, record.Foreign(string(o.Status)))
	case o.Service != "":
		return fmt.Sprintf("%s cannot be evacuated while %s fails (%s).", name, o.Service,
			record.Foreign(errorText(o.Err)))
	case s.Attempts[i.ID].Refused || inst.Last != nil:
		cause := cmp.Or(s.Attempts[i.ID].Err, inst.Server.FaultCause(), "Nova gives no reason")
		return fmt.Sprintf("The evacuation of %s has failed (%s).", name, record.Foreign(cause))
	}
	return name + " was not evacuated."
}

// explainObstacle completes the message m about an instance that waits for an obstacle. A volume's status does not show
// whether anything is still working on it, so no message says that the status will end.
func explainObstacle(m record.Message, o Obstacle) record.Message {
	reset := nova.ResetVolumeCommand(o.Volume)
	switch {
	case o.HalfAttached:
		m.Next = "Nothing will complete it, and the instance is down until the volume is reset."
		return m.Requiring("To let nova-evac evacuate it: " + reset)
	case o.Volume == "":
		m.Next = "nova-evac evacuates it as soon as that is over."
		if m.NeedsOperator() {
			m.Action = fmt.Sprintf("Check %s and its database.", o.Service)
		}
		return m
	}
	m.Next = "nova-evac evacuates it once the volume is in-use."
	if m.NeedsOperator() {
		return m.Requiring("If Cinder is not working on the volume: " + reset)
	}
	return m.Unless(alertAfter, "if Cinder is not working on the volume: "+reset)
}

// withReset adds the command for a half-done attachment to the message about an instance that waits for its own host.
func withReset(m record.Message, o Obstacle) record.Message {
	if !o.HalfAttached {
		return m
	}
	reset := "Reset the volume: " + nova.ResetVolumeCommand(o.Volume)
	if m.NeedsOperator() {
		reset = record.Steps(reset, m.Action)
	}
	return m.Requiring(reset)
}

// neverRanMessage reports an instance whose build has not succeeded.
func neverRanMessage(name string) record.Message {
	return record.NoActionNeeded(record.ReasonInstancesSkipped,
		name+" has never run, so Nova neither evacuates nor starts it.", "Its user has to create it again.")
}

// waitsAfterFailures returns the message for an instance that waits for its own host because of problem, and has been
// failing for the given time.
func waitsAfterFailures(problem string, inst history.Instance, host string, failing time.Duration) record.Message {
	m := record.NoActionNeeded(record.ReasonInstancesSkipped, problem,
		fmt.Sprintf("It is started on %s when that host returns.", host))
	if inst.RebuildStarted() {
		m.Next = fmt.Sprintf(
			"It waits for %s, and cannot start there if the failed rebuild has moved its ports or volumes.", host)
	}
	if failing >= alertAfter {
		return m.Requiring(fmt.Sprintf("Check the console of %s. "+
			"If it will not boot, remove the cause, then run: nova-evac host --fence %[1]s", host))
	}
	return m.Unless(alertAfter, fmt.Sprintf("check the console of %s.", host))
}

// failing returns the number of instances that are being retried, which count as failed until they have arrived.
// alertAt is as in Progress.
func failing(plan Plan, s Situation) (retried int, alertAt time.Time) {
	var longest time.Duration
	for n, i := range plan.Instances {
		lasted := s.failingFor(s.History.Instances[n])
		if (lasted > 0 || s.Attempts[i.ID].Failures > 0) &&
			(i.State == record.InstanceWaiting || i.State == record.InstanceSent || i.State == record.InstanceRebuilding) {
			retried++
		}
		if i.HealsOn == "" {
			longest = max(longest, lasted)
		}
	}
	if longest > 0 {
		alertAt = s.Now.Add(alertAfter - longest)
	}
	return retried, alertAt
}

// stillDownMessage keeps asking for an operator while an instance that has long been failing has another attempt.
func stillDownMessage(plan Plan, s Situation) record.Message {
	for n, i := range plan.Instances {
		inst := s.History.Instances[n]
		if i.State != record.InstanceFailed && i.State != record.InstanceSkipped && !i.Overdue && i.HealsOn == "" &&
			s.failingFor(inst) >= alertAfter {
			m := record.Message{
				Reason: record.ReasonInstancesFailed,
				Problem: fmt.Sprintf("%s has been down for more than %d minutes. %s",
					displayName(i), int(alertAfter.Minutes()), notEvacuated(i, inst, s)),
				Next:   "nova-evac is retrying.",
				Action: "To find the cause: nova-evac check",
			}
			if isLockedBySource(inst, s) {
				return explainLock(m, s.History.Host)
			}
			return m
		}
	}
	return record.Message{}
}

// isLockedBySource reports whether an instance's disk is locked, and nothing suggests a guest of it on another host.
func isLockedBySource(inst history.Instance, s Situation) bool {
	return history.IsDiskLocked(inst.Server) && !s.guest(inst).MayRun() && inst.MigratedTo == "" &&
		len(inst.OtherGuestHosts("")) == 0
}

// explainLock adds to the message about a failed rebuild that the dead host's locks are the cause.
func explainLock(m record.Message, host string) record.Message {
	m.Next = fmt.Sprintf("The storage has the locks of %s, and nova-evac retries. "+
		"NFSv4 usually ends them after 90 seconds, NFSv3 only when that host boots.", host)
	if !m.NeedsOperator() {
		return m
	}
	return m.Requiring(record.Steps(
		fmt.Sprintf("On the NFS server, clear only the locks of %s.", host),
		"Or, only if it has the gate, power it on at its BMC."))
}
