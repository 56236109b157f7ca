package evacuate

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// This file times the silences about disks, and reports them. An instance is in a silence while no host can be chosen
// for its disk, and a host that may have the disk says neither yes nor no.

// silentHosts returns disks.SilentHosts for an instance.
func (s Situation) silentHosts(server nova.Server) []string {
	if !s.asksMonitors() {
		return nil
	}
	isUpOrFenced := func(host string) bool {
		service, isListed := s.History.ServiceOf(host)
		return host == s.History.Host || !isListed || service.Up || service.ForcedDown || !service.Enabled
	}
	down := lists.Without(s.Facts.Looks.KnownGroup, isUpOrFenced)
	return disks.SilentHosts(s.Facts, s.reach(server), down)
}

func (s Situation) isInSilence(inst history.Instance) bool {
	hasDisk, _ := s.Facts.HasDiskOf(inst.Server)
	return hasDisk && len(s.silentHosts(inst.Server)) > 0 && s.needsPeer(inst) && len(s.peers(inst.Server)) == 0
}

// addSilences sets Situation.Silences, and the facts that time them, in a situation that has its looks.
func (r *reader) addSilences(s *Situation) {
	before := r.silences
	r.silences = map[string]time.Time{}
	for _, inst := range s.History.Instances {
		if !s.isInSilence(inst) {
			continue
		}
		since, goesOn := before[inst.Server.ID]
		if !goesOn && r.timesSilences {
			since = s.Now
		}
		r.silences[inst.Server.ID] = since
	}
	r.WasSilent = r.WasSilent && (len(r.silences) > 0 || s.AwaitsLooks)
	s.Silences, s.WasSilent = r.silences, r.WasSilent
	s.IsFullMember = r.cluster.IsFullMember()
}

// hasMonitors reports whether a silence is a fault. At a site without monitors, no host ever says yes or no.
func (s Situation) hasMonitors() bool { return s.Facts.Looks.HasMarked || !disks.MaySeemLocal(s.Facts) }

// isKeptBySilence reports whether a silence keeps an instance from moving, and calls for an operator. It does so after
// record.Patience, or when the instance stops waiting for a yes.
func (s Situation) isKeptBySilence(i Verdict) bool {
	since, isSilent := s.Silences[i.ID]
	if !isSilent || !s.hasMonitors() {
		return false
	}
	switch i.Reason {
	case LocalDisk, OffWithDisk, DiskUnseen, DiskAtRisk, NoCapacity:
		return true
	case DiskInDoubt, NoPeer:
		return s.WasSilent || s.Now.Sub(since) >= record.Patience
	case MayBeInFlight: // a new owner keeps the alert up
		return s.WasSilent
	}
	return false
}

// countSilent returns record.Counts.Silent.
func countSilent(plan Plan, s Situation) (n int) {
	for _, i := range plan.Instances {
		if s.isKeptBySilence(i) {
			n++
		}
	}
	return n
}

// silenceMessage calls an operator for the instances that a silence keeps, unless their own messages do that.
func silenceMessage(plan Plan, s Situation) record.Message {
	var kept []history.Instance
	next := "nova-evac keeps asking."
	for n, i := range plan.Instances {
		explainsItself := slices.Contains([]Reason{LocalDisk, OffWithDisk, DiskUnseen, DiskAtRisk}, i.Reason)
		if explainsItself || !s.isKeptBySilence(i) {
			continue
		}
		inst := s.History.Instances[n]
		if len(kept) == 0 && i.Reason == DiskInDoubt && s.CanReturn {
			next = fmt.Sprintf("nova-evac keeps asking, and powers %s on after %s.",
				s.History.Host, formatClock(s.diskWait(inst.Server).Deadline()))
		}
		kept = append(kept, inst)
	}
	if len(kept) == 0 || plan.Held > 0 && !s.Source.seemsOff() { // the same silence may keep its mark from being read
		return record.Message{}
	}
	return record.Message{
		Reason: record.ReasonInstancesFailed,
		Problem: fmt.Sprintf("The hosts do not say who has the disks of %s (%s).",
			screen.Plural(len(kept), "instance", "instances"), s.whoSaidWhat(kept[0].Server, s.silentHosts(kept[0].Server))),
		Next:   next,
		Action: checkMonitors,
	}
}

// afterSilence completes what was found on a host whose evacuation has ended in a silence. Its message keeps the alert
// up until the instances run again. all are the verdicts of a new owner.
func (o Observation) afterSilence(found Stranded, all []Verdict, s Situation) Stranded {
	var answered, down []int
	for n, i := range all {
		_, isSilent := s.Silences[i.ID]
		if s.isKeptBySilence(i) {
			found.Silent++
		}
		switch server := s.History.Instances[n].Server; {
		case !isSilent && i.SharedDisk && i.State != record.InstanceSkipped && len(s.reach(server).Destinations()) > 0:
			answered = append(answered, n)
		case isIdle(server):
		case isSilent, i.Reason == LocalDisk, i.Reason == DiskUnseen, i.Reason == DiskInDoubt:
			down = append(down, n)
		}
	}
	found.HasLateYes = len(answered) > 0 && found.Silent < o.Record.Silent
	host := s.History.Host
	m := record.Message{Reason: record.ReasonInstancesSkipped,
		Next: fmt.Sprintf("It is started on %s when that host returns.", host)}
	switch {
	case found.HasLateYes:
		m.Problem = fmt.Sprintf("%s is down, and another host has its disk, but has said so too late.",
			displayName(all[answered[0]]))
		m.Action = "Wait if " + host + " is booting. If it is not, cut its power and evacuate it: " +
			"nova-evac host --fence " + o.Record.Host
		found.Message = oneOf(m, len(answered), "are down on "+host, host)
	case len(down) > 0:
		server := s.History.Instances[down[0]].Server
		asked := s.silentHosts(server)
		if len(asked) == 0 {
			asked = s.History.Destinations()
		}
		m.Problem = fmt.Sprintf("%s is down, and no host says that it has its disk (%s).",
			displayName(all[down[0]]), s.whoSaidWhat(server, asked))
		m.Action = record.Steps(checkMonitors, s.ifDeadForGood())
		found.Message = oneOf(m, len(down), "are down on "+host, host)
	}
	return found
}
