package evacuate

import (
	"cmp"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// notEvacuated returns a sentence that says why an instance has not moved.
func notEvacuated(i Verdict, inst history.Instance, s Situation) string {
	name := displayName(i)
	switch o, obstructed := s.Obstacles[i.ID]; {
	case o.Volume != "":
		return fmt.Sprintf("%s cannot be evacuated while its volume %s is %s.",
			name, o.Volume, record.Foreign(string(o.Status)))
	case obstructed:
		return fmt.Sprintf("%s cannot be evacuated while %s fails (%s).", name, o.Service, record.Foreign(errorText(o.Err)))
	case s.Attempts[i.ID].Refused || inst.Last != nil:
		cause := cmp.Or(s.Attempts[i.ID].Err, inst.Server.FaultCause(), "Nova gives no reason")
		return fmt.Sprintf("The evacuation of %s has failed (%s).", name, record.Foreign(cause))
	}
	return name + " was not evacuated."
}

// obstacleRemedy returns what an operator can do about an obstacle.
func obstacleRemedy(o Obstacle) string {
	if o.Volume == "" {
		return fmt.Sprintf("Check %s and its database.", o.Service)
	}
	return "If Cinder is not working on the volume: openstack volume set --state in-use " + o.Volume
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

// failing returns the number of instances that are being retried, which count as failed until they have arrived. alertAt
// is as in Progress.
func failing(plan Plan, s Situation) (retried int, alertAt time.Time) {
	var longest time.Duration
	for n, i := range plan.Instances {
		lasted := s.failingFor(s.History.Instances[n])
		if (lasted > 0 || s.Attempts[i.ID].Failures > 0) && (i.State == Waiting || i.State == Sent || i.State == Rebuilding) {
			retried++
		}
		longest = max(longest, lasted)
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
		if i.State != Failed && i.State != Skipped && !i.Overdue && s.failingFor(inst) >= alertAfter {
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
	m.Next = fmt.Sprintf("An NFSv3 server keeps the locks of %s until it boots. nova-evac retries every minute.", host)
	if !m.NeedsOperator() {
		return m
	}
	return m.Requiring(record.Steps(
		fmt.Sprintf("On the NFS server, clear only the locks of %s.", host),
		"Or, only if it has the gate, power it on at its BMC."))
}
