package drain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file moves the stopped instances, by cold migration:
//
//	the named host can take the disk -> requested -> resized -> that host shows the disk -> confirmed
//	                                                         -> it does not, or is silent -> reverted
//
// Nova checks no storage. It copies a disk that is a file, and assumes that the destination finds any other
// (nova/virt/libvirt/driver.py, migrate_disk_and_power_off). A destination that does not builds a blank disk, or
// leaves the instance in error there, from where nothing reverts it. The confirmation then deletes the source's files.
// So only the monitors decide here, and no declaration counts. The first question matters most: a user may confirm
// too, and so does Nova with resize_confirm_window.

// proofPatience is how long a confirmation waits for monitors that do not answer.
const proofPatience = 2 * instancemonitor.MarkInterval

// coldMove is what a run knows of an instance's cold migrations.
type coldMove struct {
	// isAsked is Options.MovesStopped.
	isAsked bool
	// isUnderWay is true from our request, also an earlier run's, until the instance is neither busy nor resized.
	isUnderWay bool
	// record is that migration's, once it has one. earlierID is that of the record before this run's last request.
	record    nova.Migration
	earlierID int
	// sight is whether the destination has the disk, as of the last poll.
	sight disks.Sight
	// ending is the request to confirm or to revert.
	ending intervention

	// requests counts those that have left no record, and requestErr is the result of the last.
	requests   int
	requestErr error
	setbacks   []setback
	// revertedFrom is the destination of a migration that was reverted.
	revertedFrom string
	// hasErred is true once a migration has left the instance in error.
	hasErred bool
}

func (i instance) isMovingCold() bool { return i.cold.isUnderWay }
func (i instance) hasErredCold() bool { return i.cold.hasErred }
func (i instance) wasReverted() bool  { return i.cold.revertedFrom != "" }

// isResizing holds for any user's resize or cold migration, until that is confirmed or reverted.
func (i instance) isResizing() bool {
	return i.VMState == nova.VMResized || strings.HasPrefix(i.TaskState, "resize_")
}

// needsColdMove reports whether it is a stopped instance that is to leave its source.
func (i instance) needsColdMove() bool {
	return i.cold.isAsked && i.VMState == "stopped" && i.isOff() && !i.isElsewhere()
}

// hasFailedCold reports whether no further cold migration is requested, after some that have not moved it.
func (i instance) hasFailedCold() bool {
	begun := lists.Without(i.cold.setbacks, setback.isRefusal)
	hasNoHostLeft := len(i.cold.setbacks) > 0 && i.hasNoChoice()
	return hasNoHostLeft || len(begun) >= maxCopies || len(i.cold.setbacks) >= evacuate.MaxRejections
}

func (i instance) wasRefusedCold() bool { return i.cold.requests >= maxRequests }

// awaitsEnding reports whether our migration can be confirmed or reverted.
func (i instance) awaitsEnding() bool {
	isFinished := i.cold.record.Status == nova.StatusFinished && i.cold.record.Dest == i.Host
	return i.cold.isUnderWay && isFinished && i.VMState == nova.VMResized && !i.Busy()
}

func (i instance) maySendEnding() bool { return i.awaitsEnding() && !i.cold.ending.hasAnswer() }

func (i instance) lacksProof() bool {
	return i.cold.sight == disks.No || i.cold.sight == disks.Unknown && i.unchanged > proofPatience
}

func (i instance) needsConfirmation() bool { return i.maySendEnding() && i.cold.sight == disks.Yes }

// needsRevert is false for a guest that its user has started just before our request. A revert would discard what that
// guest has written since.
func (i instance) needsRevert() bool { return i.maySendEnding() && i.lacksProof() && !i.runs() }

// staysResized reports whether only an operator can end our migration.
func (i instance) staysResized() bool {
	runsUnproven := i.lacksProof() && i.runs()
	return i.awaitsEnding() && (i.cold.ending.wasRefused() || runsUnproven)
}

// origin is the storage that a disk leaves.
type origin struct {
	disks.Report
	// isLocal is true if the disks are files, and nothing shows or declares that another host shares them. Nova's copy of
	// any other disk would take it off its shared storage, or would not happen at all.
	isLocal bool
	// mayCopy is true if they are local, and the operator allows their copy.
	mayCopy bool
}

func (d *Drain) originOf(host string, facts rules.HostFacts) origin {
	o := origin{Report: d.marks[host]}
	isShared := facts.SharesDisks() || d.Witnesses.Known.Of(host) != nil || len(d.view.GroupOf(host).Hosts) > 1
	o.isLocal = d.marks.IsCurrent(host) && o.Marks.Kind == instancemonitor.Files && !isShared
	o.mayCopy = o.isLocal && d.CopiesLocalDisks
	return o
}

// sightOf returns whether a destination's answer allows the migration or, if it has arrived, the confirmation.
func (o origin) sightOf(answer instancemonitor.DiskAnswer, hasArrived bool) disks.Sight {
	takesCopy := o.mayCopy && answer.Kind == instancemonitor.Files
	switch {
	case disks.ShowsSharing(answer, o.Marks.Written), takesCopy && (!hasArrived || len(answer.Found) > 0):
		return disks.Yes
	case len(answer.Unknown) > 0, o.Err != nil:
		return disks.Unknown
	}
	return disks.No
}

// askForDisk asks a destination itself, and now. The answers of a poll may be old, or those of its neighbour.
func (d *Drain) askForDisk(ctx context.Context, s nova.Server, source, dest string) disks.Sight {
	facts := d.cloud.HostFacts()(source)
	if hasDisk, _ := facts.HasDiskOf(s); !hasDisk {
		return disks.Yes
	}
	if d.Witnesses.Monitors == nil {
		return disks.Unknown
	}
	question := instancemonitor.DiskQuestion{Source: source, Instances: []string{s.ID}}
	answer, err := d.Witnesses.Monitors.Disks(ctx, dest, question)
	if err != nil {
		return disks.Unknown
	}
	return d.originOf(source, facts).sightOf(answer, s.Host == dest)
}

// coldChoiceFor is choiceFor for a stopped instance. The request always names its host.
func (d *Drain) coldChoiceFor(i instance, all destinations, facts rules.HostFacts) choice {
	hosts := lists.Without(all.usable, func(host string) bool {
		return slices.ContainsFunc(i.cold.setbacks, func(s setback) bool { return s.named == host })
	})
	from := d.originOf(i.source, facts)
	switch hasDisk, _ := facts.HasDiskOf(i.Server); {
	case !hasDisk:
	case from.mayCopy:
		hosts = slices.DeleteFunc(hosts, func(host string) bool {
			return !d.marks.IsCurrent(host) || d.marks[host].Marks.Kind != instancemonitor.Files
		})
	default:
		hosts = disks.ReachOf(facts, i.ID, hosts).Hosts[disks.Yes]
	}
	if preferred := without(hosts, all.avoided); len(preferred) > 0 {
		hosts = preferred
	}
	return choice{mustName: true, hosts: hosts, seemsLocal: i.hasLocalDisk && from.isLocal && !from.mayCopy}
}

// migrateCold requests a cold migration, unless the instance has changed since it was listed: Nova would shut down a
// guest that its user has just started.
func (d *Drain) migrateCold(ctx context.Context, i *instance, dest string) {
	if d.askForDisk(ctx, i.Server, i.source, dest) != disks.Yes {
		i.cold.setbacks = append(i.cold.setbacks, setback{named: dest, Message: "its monitor does not show the disk"})
		return
	}
	_ = d.Nova.Ready(ctx) // as in migrate
	earlier, earlierErr := d.Nova.LastResize(ctx, i.ID)
	current, err := d.Nova.Server(ctx, i.ID)
	if err == nil && !hasSameState(current, i.Server) {
		return
	}
	if err = cmp.Or(err, earlierErr); err == nil {
		i.named, i.cold.earlierID, i.cold.record = dest, earlier.ID, nova.Migration{}
		err = d.Nova.ColdMigrate(ctx, i.ID, dest)
		i.cold.isUnderWay = !nova.IsRefusal(err) // the next poll shows the effect of a request without a response
	}
	if nova.IsRefusedDestination(err) {
		i.cold.setbacks = append(i.cold.setbacks, setback{named: dest, Message: nova.MessageOf(err)})
		return
	}
	i.cold.requests++
	i.cold.requestErr, i.changedAt = err, d.Now()
}

// endColdMove confirms or reverts our migration, unless the instance has changed since it was listed. Nova's request
// names no migration, so it would end one that a user has begun since.
func (d *Drain) endColdMove(ctx context.Context, i *instance, end func(ctx context.Context, id string) error) {
	current, err := d.Nova.Server(ctx, i.ID)
	if err != nil || !current.IsUnchangedSince(i.Server) {
		return
	}
	i.cold.ending = i.cold.ending.after(end(ctx, i.ID))
}

// findColdMoves adds the instances that an earlier run may have left resized or in error on other hosts. The
// source may have the only disk of either.
func (d *Drain) findColdMoves(ctx context.Context) error {
	for _, host := range d.Hosts {
		records, err := d.Nova.OpenColdMigrations(ctx, host)
		if err != nil {
			return err
		}
		for _, m := range records {
			server, err := d.Nova.Server(ctx, m.Instance)
			if err != nil && !errors.Is(err, nova.ErrNotFound) {
				return err
			}
			i := d.newInstance(host)
			i.Server, i.wasOnSource, i.changedAt = server, true, d.Now()
			i.cold.isUnderWay = i.isInError() && i.Host == m.Dest
			if err := d.observeColdMove(ctx, i); err != nil {
				return err
			}
			if i.cold.record.ID == m.ID {
				d.known[i.ID] = i
			}
		}
	}
	return nil
}

// observeColdMove follows our cold migration of an instance. It reads the record after the state, so the record of an
// instance at rest is final.
func (d *Drain) observeColdMove(ctx context.Context, i *instance) error {
	// An operator may share our user, so we adopt no migration of a running guest.
	mayBeOurs := i.cold.isAsked && i.isResizing() && !i.HasGuest()
	if i.isGone {
		i.cold.isUnderWay = false
	}
	if i.isGone || i.Partial || !i.cold.isUnderWay && !mayBeOurs {
		return nil
	}
	last, err := d.Nova.LastResize(ctx, i.ID)
	switch {
	case errors.Is(err, nova.ErrNotFound): // the next poll finds it deleted
		return nil
	case err != nil:
		return err
	case last.ID <= i.cold.earlierID: // the conductor has yet to create the record, or never will
		i.cold.isUnderWay = i.cold.isUnderWay && i.isResizing()
	case !last.IsOwnMigration || last.IsCrossCell: // a confirmation across cells also deletes a shared disk
		i.cold.isUnderWay, i.cold.record = false, nova.Migration{}
	case !i.isResizing():
		return d.observeColdResult(ctx, i, last.Migration)
	default:
		if last.Status != i.cold.record.Status {
			i.changedAt = d.Now()
		}
		i.cold.isUnderWay, i.cold.record, i.cold.sight = true, last.Migration, disks.Unknown
		if i.awaitsEnding() {
			i.cold.sight = d.askForDisk(ctx, i.Server, last.Source, last.Dest)
		}
	}
	return nil
}

// observeColdResult notes how our migration has ended. One that Nova has rolled back leaves the instance stopped.
func (d *Drain) observeColdResult(ctx context.Context, i *instance, m nova.Migration) error {
	switch {
	case i.isInError():
		i.cold.hasErred = true
	case m.Status == nova.StatusReverted:
		i.cold.revertedFrom = m.Dest
	case i.Host == m.Source:
		failure, err := d.Nova.MigrationFailure(ctx, m)
		if err != nil {
			return err
		}
		i.cold.setbacks = append(i.cold.setbacks, setback{i.named, m, failure})
	}
	i.cold.isUnderWay, i.cold.record, i.cold.ending, i.cold.requests = false, m, intervention{}, 0
	return nil
}
