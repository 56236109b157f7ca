package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the state in which a schedule has to end

// settled returns what is missing until all is well, or nothing. Each instance has to run where Nova
// has it. If it does not, records and logs have to name the command that mends it, which operate runs.
// The cloud itself reports second guests (novasim.SplitBrain).
func (w *world) settled() string {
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
	recorded := map[string]bool{}
	for _, r := range all {
		recorded[w.host(r.Host)] = true
	}
	state := w.cloud.State()
	for _, h := range state.Hosts {
		recorded[h.Name] = recorded[h.Name] || h.Up // the host has returned, with the instances that stayed on it
	}
	for _, i := range state.Instances {
		if i.Condition != "running" && !i.Deleted && !w.reasoned(i, recorded) {
			missing = append(missing, fmt.Sprintf("instance %s of %s is %s (%s %s), and nothing that is said has mended it",
				i.ID[:8], i.Host, i.Condition, i.VMState, i.TaskState))
		}
		if i.CrashStopped && !i.Deleted && w.up(i.Host) && !w.stoppedForGood(i) {
			missing = append(missing, fmt.Sprintf("instance %s of %s ran, and Nova's power sync has stopped it for good", i.ID[:8], i.Host))
		}
		if w.startedForGood(i) {
			missing = append(missing, fmt.Sprintf("instance %s runs on %s, and its user had stopped it", i.ID[:8], i.Host))
		}
	}
	return strings.Join(missing, "\n")
}

// inError names the instances that run although Nova has them in error, because a nova-compute found an old request
// for their evacuation. It leaves out instances that a user has rebuilt, or a neighbour has evacuated as well.
func (w *world) inError() string {
	var missing []string
	for _, i := range w.cloud.State().Instances {
		actions, _ := novasim.Direct{Cloud: w.cloud}.Actions(context.Background(), i.ID)
		if i.VMState == "error" && i.TaskState == "rebuilding" && i.Condition == "running" &&
			!slices.ContainsFunc(actions, func(a nova.Action) bool { return a.Name == "rebuild" }) && len(w.env.sends[i.ID]) == 0 &&
			!w.oldRequestWon(i) {
			missing = append(missing, fmt.Sprintf("instance %s runs on %s, and Nova has it in error", i.ID[:8], i.Host))
		}
	}
	return strings.Join(missing, "\n")
}

// dump puts what Nova has of the evacuations and the hosts into the trace.
func (w *world) dump() {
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
		if (i.Condition != "running" || w.startedForGood(i)) && !i.Deleted {
			actions, _ := w.cloud.Actions(i.ID, false)
			w.log("%+v: %v", i, actions)
		}
	}
}

// allReturn has every host powered on, and does what the records ask an operator to do. It
// returns which hosts are not back in service after an hour.
func (w *world) allReturn() string {
	w.log("all hosts are to return")
	began := time.Now()
	for {
		time.Sleep(time.Second + 19*time.Nanosecond)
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
			if host := w.host(r.Host); (r.Phase == record.Returning && !w.guards.noIDs || r.Phase == record.Evacuated &&
				r.NodeName() != w.names[host].node) && !w.powered(host) && !w.hungSince(began, host) {
				w.purgeQueue(host)
				w.switchOn(w.nth("return "+host), host, false)
			}
		}
		if len(all) == 0 {
			for _, h := range w.cloud.State().Hosts {
				if w.machines[h.Name] == nil {
					continue // another cluster's
				}
				if h.Power == "off" { // no record had the cluster power it on
					w.purgeQueue(h.Name)
					w.switchOn(w.nth("return "+h.Name), h.Name, false)
				}
				if !h.Up || h.Status != "enabled" && !w.standsBy(h.Name) || h.ForcedDown {
					missing = append(missing, fmt.Sprintf("no record, and not let in: %+v", h))
				}
			}
		}
		if w.repairShelving(); len(missing) == 0 {
			return ""
		}
		if time.Since(began) > time.Hour {
			return strings.Join(missing, "\n")
		}
	}
}

// reasoned reports whether an instance has a reason not to run. Its user deletes it or has shelved it, or it is
// stopped on a host that is back. Nova does not evacuate it. It has to stay, and its host is off, or it is in error,
// and Nova does not start it. Or it was lost by a known limit (docs/limits.md), or a neighbour has sent it twice.
func (w *world) reasoned(i novasim.InstanceState, recorded map[string]bool) bool {
	return i.VMState == "shelved_offloaded" || i.VMState == "soft-delete" || i.TaskState == "deleting" || i.Host == "" && w.env.foundLate(i) ||
		w.awaitsStoppedCompute(i) || w.reportedAsShelved(i) ||
		w.waits(i) && recorded[i.Host] && (!w.up(i.Host) || i.VMState == "error") || i.Condition == novasim.Lost &&
		w.lostByLimit(i.ID) ||
		i.Condition == "astray" && w.env.sentByNeighbour(i.ID) || (i.VMState == "paused" || i.VMState == "resized") && recorded[i.Host] || i.VMState == "stopped" &&
		i.Condition == "off" && w.up(i.Host)
}
