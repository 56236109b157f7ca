package evacuate

import (
	"cmp"
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// Observation describes the instances that are still on a dead host. It uses only Nova and the host's record, so every
// controller gets the same answer, whether or not it owns the host.
type Observation struct {
	// Host is Nova's name of the host, and Record its record.
	Host    string
	Record  record.Record
	Cluster Cluster
	// CanReturn is true if the host can be powered on after its evacuation.
	CanReturn bool
	// Monitors is used only if AsksMonitors. RemovesGuests is true if an owner has them remove leftover guests.
	Monitors                    instancemonitor.Monitors
	AsksMonitors, RemovesGuests bool
	// IsPatient lets the monitors look for as long as they may. Otherwise they get answerWait.
	IsPatient bool
}

// Run lists the instances. It changes nothing.
func (o Observation) Run(ctx context.Context, n Nova, p settings.Policy, now func() time.Time) (Listing, error) {
	s, err := o.wholeSituation(ctx, n, p, now)
	if err != nil {
		return Listing{}, err
	}
	for n, i := range s.History.Instances {
		// Only the owner knows since when it has waited for a booting host. A counted failure shows that it has stopped.
		if o.Record.Failed > 0 && (i.Failed || s.Attempts[i.Server.ID].Refused) {
			s.History.Instances[n].StaleRequestOn = ""
		}
	}
	if o.Record.Unfinished() && o.Record.Owner != "" { // only the owner knows since when it has waited
		for id := range s.Silences {
			s.Silences[id] = s.Now
		}
	}
	plan := Decide(s, p)
	for n := range plan.Instances {
		o.adjust(&plan.Instances[n])
	}
	l, why := findLeftovers(plan, s), instanceMessages(plan, s)
	for _, i := range plan.Instances {
		if i.Overdue && !i.NotBegun {
			why[i.ID] = overdueMessage([]Verdict{i}, plan, s)
		}
	}
	removal := l.removal(o.Record, plan, s)
	if removal != "" {
		l.referToProcedure(why)
	}
	return Listing{Instances: plan.Instances, Why: why, Leftovers: l.hosts, Removal: removal}, nil
}

// Stranded describes the instances that are still on an evacuated host.
type Stranded struct {
	// Movable is the number of those that a new owner would not skip, and Message is about them.
	Movable int
	Message record.Message
	// KeepDisks is the number of those that are down because they keep their local disks. NotChosen is true if nobody has
	// chosen that for one of them.
	KeepDisks int
	NotChosen bool
	// MayBeShared is true unless their disks may seem local, as in disks.MaySeemLocal.
	MayBeShared bool
	// If the evacuation has ended in a silence, Silent is the number of those that are still in it. HasLateYes is true if
	// another one can move now. Message is then about these instances.
	Silent     int
	HasLateYes bool
}

// Stranded judges the instances on an evacuated host as a new owner would. Like that owner, it gives another chance to
// those that no host has accepted. A fact that cannot be fetched is no reason to revise a verdict, so it counts only if
// there are more instances than the last owner has skipped.
func (o Observation) Stranded(ctx context.Context, n Nova, p settings.Policy, now func() time.Time) (Stranded, error) {
	o.CanReturn, o.Record.Request = false, ""
	s, err := o.wholeSituation(ctx, n, p, now)
	if err != nil {
		return Stranded{}, err
	}
	found := Stranded{MayBeShared: !disks.MaySeemLocal(s.Facts)}
	var movable []int
	all := Decide(s, p).Instances
	for n, i := range all {
		unknown := i.Reason == QueryFailed || i.Reason == NotListed || i.Reason == RuleInputMissing
		if i.State != record.InstanceSkipped &&
			(!unknown || len(all) > o.Record.Skipped || s.History.Instances[n].Failures() > 0) {
			movable = append(movable, n)
		}
		if i.Reason == LocalDisk && i.Decision.Skip == rules.LocalDisk {
			found.KeepDisks++
			found.NotChosen = found.NotChosen || i.Decision.NotChosen
		}
	}
	if len(movable) > 0 {
		i, inst := all[movable[0]], s.History.Instances[movable[0]]
		m := waitsAfterFailures(notEvacuated(i, inst, s), inst, s.History.Host, s.Now.Sub(o.Record.Since))
		found.Movable, found.Message = len(movable), oneOf(m, len(movable), "are down on "+s.History.Host, s.History.Host)
	}
	if o.Record.Silent > 0 {
		found = o.afterSilence(found, all, s)
	}
	return found, nil
}

// wholeSituation is situation for all instances, with their obstacles.
func (o Observation) wholeSituation(ctx context.Context, n Nova, p settings.Policy, now func() time.Time) (Situation, error) {
	r := o.newReader(n, p, now)
	s, err := o.situation(ctx, r, func(*history.Snapshot) {})
	if err != nil {
		return s, err
	}
	r.addObstacles(ctx, &s, nil)
	hasOwnerToHeal := o.Record.Unfinished() && !o.Record.IsPausedByOperator()
	if hasOwnerToHeal && o.AsksMonitors && o.RemovesGuests {
		r.observeLeftovers(ctx, &s)
	}
	return s, nil
}

func (o Observation) newReader(n Nova, p settings.Policy, now func() time.Time) *reader {
	return newObserver(subject{host: o.Host, nova: n, cluster: o.Cluster, monitors: o.Monitors,
		asksMonitors: o.AsksMonitors, policy: p, now: now}, DiskHistory{HasHadYes: o.Record.Storage.IsShared})
}

// situation polls Nova, and adds what the record says. narrow may drop instances before the follow-up queries run.
func (o Observation) situation(ctx context.Context, from *reader, narrow func(*history.Snapshot)) (Situation, error) {
	r := o.Record
	snapshot, err := from.poll(ctx)
	if err != nil {
		return Situation{}, err
	}
	narrow(&snapshot)
	patience := answerWait
	if o.IsPatient {
		patience = instancemonitor.AskTimeout + instancemonitor.QuestionTimeout
	}
	snapshot.AbandonedUpTo = r.AbandonedUpTo
	recorded := Situation{AdmitRequested: r.Request == record.RequestAdmit, CanReturn: o.CanReturn}
	s, err := from.observe(ctx, snapshot, recorded, patience)
	if err != nil {
		return Situation{}, err
	}
	s.Attempts = map[string]Attempt{}
	if r.Unconfirmed && r.Status.Reason == record.ReasonUnconfirmed {
		s.InFlight.Since = s.Now
	}
	for _, i := range s.History.Instances {
		id := i.Server.ID
		if reason, isRefused := r.RefusalOf(id); isRefused {
			reason = cmp.Or(reason, "the supervisors' logs have the reason: search them for "+id)
			s.Attempts[id] = Attempt{Finished: true, Refused: true, Err: reason}
		}
	}
	return s, nil
}

// adjust corrects a verdict for what only the owner knows: that a failed instance is in backoff, or was abandoned.
func (o Observation) adjust(i *Verdict) {
	switch {
	case i.State != record.InstanceWaiting && i.State != record.InstanceFailed:
	case !o.Record.Unfinished() && i.Reason == RequestFailed:
		i.State, i.Reason = record.InstanceSkipped, AlwaysRefused
	case !o.Record.Unfinished() && i.Reason != NoReason && o.Record.Request == "":
		i.State, i.Reason = record.InstanceSkipped, KeepsFailing
	case !o.Record.Unfinished():
		i.State, i.Reason = record.InstanceSkipped, HostAdmitted
	case i.Reason != NoReason && i.Reason != DiskInDoubt:
		i.State = record.InstanceFailed
	}
}

// Refused returns the ids of the instances whose last request Nova has refused.
func (p Progress) Refused() (ids []string) {
	for _, i := range p.Instances {
		if i.isRefused() {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

// Refusals returns Nova's reasons for those refusals, by instance.
func (p Progress) Refusals() map[string]string {
	reasons := map[string]string{}
	for _, i := range p.Instances {
		if i.isRefused() {
			reasons[i.ID] = i.RequestError
		}
	}
	return reasons
}
