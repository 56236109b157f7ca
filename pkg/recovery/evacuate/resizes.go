package evacuate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// This file evacuates an instance with an unconfirmed resize or cold migration, if reset_states lists resized. A reset
// would leave the old copy of its disks and its old allocation behind for ever, so the resize is confirmed. Only the
// host that the instance came from takes part in that, and deletes the old copy.
//
// If the dead host alone has the disk, that copy is all that is left of it. So the confirmation is the first step of a
// request that keeps every disk, and follows Nova's word that nothing else keeps it from evacuating the instance.

// ResizeBlocker is why nova-evac does not confirm an instance's resize, although reset_states asks for that.
type ResizeBlocker int

// The values of ResizeBlocker.
const (
	NoResizeBlocker ResizeBlocker = iota
	// ResizeHasTask: its user has requested something of the dead host, which may be the revert.
	ResizeHasTask
	// ResizeUndecidable: Nova has no record that it would confirm, or an earlier confirmation has not ended.
	ResizeUndecidable
	// ResizeOnSameHost and ResizeSourceDown: Nova refuses while the host that it came from is down.
	ResizeOnSameHost
	ResizeSourceDown
	// ResizeAcrossCells: that host would delete the instance's disks by their names, even on a shared storage
	// (nova/compute/manager.py, confirm_snapshot_based_resize_at_source).
	ResizeAcrossCells
	// ResizeDiskUnseen: no usable host says that it has the disk. A declaration is not enough, because Nova would find
	// it false only after the confirmation.
	ResizeDiskUnseen
)

var resizeClauses = map[ResizeBlocker]string{
	ResizeHasTask:     "its user has requested a revert or another operation",
	ResizeUndecidable: "Nova has no resize that it would confirm, or has lost an earlier confirmation",
	ResizeOnSameHost:  "it was resized on that same host, without which Nova does not confirm it",
	ResizeSourceDown:  "the host that it came from is down",
	ResizeAcrossCells: "it came from another cell, where the confirmation could delete a shared disk",
	ResizeDiskUnseen:  "no instance monitor finds its disk, and the confirmation would delete the old copy",
}

func isResized(server nova.Server) bool { return server.VMState == nova.VMResized }

// mayConfirm reports whether an instance has an unconfirmed resize, and the operator lets nova-evac confirm it.
func mayConfirm(server nova.Server, p settings.Policy) bool {
	return isResized(server) && slices.Contains(p.ResetStates, nova.VMResized)
}

// judgeResize completes a verdict of judgeIdle, which has judged a resized instance as if it were confirmed.
func judgeResize(i Verdict, inst history.Instance, s Situation, p settings.Policy) Verdict {
	if !mayConfirm(inst.Server, p) {
		return i
	}
	i.Reset = ""
	staysForDisk := slices.Contains([]Reason{LocalDisk, OffWithDisk, DiskUnseen, DiskAtRisk}, i.Reason)
	if i.State == record.InstanceSkipped && !staysForDisk {
		return i
	}
	hasDisk, _ := s.Facts.HasDiskOf(inst.Server)
	keepsDisks := !hasDisk || (i.SharedDisk && len(s.peers(inst.Server)) > 0)
	i.Unconfirmable = s.resizeBlocker(inst)
	switch {
	case i.Unconfirmable != NoResizeBlocker:
	case hasDisk && s.Resizes[i.ID].IsCrossCell:
		i.Unconfirmable = ResizeAcrossCells
	case staysForDisk:
		i.Unconfirmable = ResizeDiskUnseen
	case keepsDisks, !i.isReady():
		return i
	case s.awaitsYes(inst.Server):
		return i.because(DiskInDoubt)
	default:
		i.Unconfirmable = ResizeDiskUnseen
	}
	return i.because(NotEvacuable)
}

// resizeBlocker returns what keeps Nova from confirming an instance's resize.
func (s Situation) resizeBlocker(inst history.Instance) ResizeBlocker {
	resize := s.Resizes[inst.Server.ID]
	source, _ := s.History.ServiceOf(resize.Source)
	isRequested := resize.Status == nova.StatusConfirming || resize.Status == nova.StatusConfirmed
	switch {
	case inst.Server.TaskState != "":
		return ResizeHasTask
	case isRequested && s.History.Age(history.Stamp(resize.Updated)) < history.MaxTransitTime:
		return NoResizeBlocker
	case resize.Status != nova.StatusFinished:
		return ResizeUndecidable
	case resize.Source == s.History.Host:
		return ResizeOnSameHost
	case !source.Up && !s.Gap.IsOpen(): // in a gap it may only seem to be down, and nothing is sent
		return ResizeSourceDown
	}
	return NoResizeBlocker
}

// staysResized is judgeResize for SkipReason, which knows nothing of the resize itself.
func staysResized(server nova.Server, facts rules.HostFacts) bool {
	hasDisk, _ := facts.HasDiskOf(server)
	isFound := false
	for host := range facts.Looks.By {
		isFound = isFound || disks.SightOf(facts, server.ID, host) == disks.Yes
	}
	return isResized(server) && (server.TaskState != "" || (hasDisk && !isFound))
}

// resizeKept reports an instance whose Verdict.Unconfirmable is set.
func resizeKept(i Verdict, host string) record.Message {
	return record.NoActionNeeded(record.ReasonInstancesSkipped,
		fmt.Sprintf("%s stays on %s, and its resize is not confirmed: %s.",
			displayName(i), host, resizeClauses[i.Unconfirmable]),
		"When the host has returned, status shows the command that starts it there.")
}

// fetchedResize is a result of Nova.LastResize, and when it was requested.
type fetchedResize struct {
	nova.Resize
	at time.Time
}

// addResizes sets s.Resizes. Each is fetched anew after queryRetryInterval.
func (r *reader) addResizes(ctx context.Context, s *Situation) {
	previous := r.resizes
	r.resizes, s.Resizes = map[string]fetchedResize{}, map[string]nova.Resize{}
	var unreachable error
	for _, inst := range s.History.Instances {
		if !mayConfirm(inst.Server, r.policy) {
			continue
		}
		id, known := inst.Server.ID, previous[inst.Server.ID]
		if now := r.now(); now.Sub(known.at) > queryRetryInterval {
			r.runQuery(query{id, queryResize}, &unreachable, func() error {
				resize, err := r.nova.LastResize(ctx, id)
				if err == nil {
					known = fetchedResize{resize, now}
				}
				return err
			})
		}
		r.resizes[id], s.Resizes[id] = known, known.Resize
	}
}

// postResized is post for an instance with an unconfirmed resize. It first requests the evacuation, for Nova to refuse.
func (e *Engine) postResized(ctx context.Context, send Send, request *string, log *logrus.Entry) error {
	isUndecided := send.Resize == nova.StatusFinished
	send.Resize = ""
	if err := e.post(ctx, send, request, log); !nova.IsRefusedAsResized(err) {
		return err
	}
	*request = ""
	if isUndecided {
		if err := e.recheck(ctx); err != nil {
			return notSent(send.ID, err)
		}
		log.Warn("confirming its resize (reset_states): it can no longer be reverted")
		// If the response is lost, the instance's state shows the result. Nova refuses a second confirmation.
		if err := e.Nova.ConfirmResize(ctx, send.ID); err != nil && !errors.Is(err, nova.ErrUnknownOutcome) {
			return err
		}
	}
	if err := e.awaitConfirmation(ctx, send.ID); err != nil {
		return notSent(send.ID, err)
	}
	return e.post(ctx, send, request, log)
}

// awaitConfirmation waits until an instance has left the state resized. It leaves half of the request's time to the
// evacuation.
func (e *Engine) awaitConfirmation(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, e.Policy.APITimeout/2)
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return errors.New("its resize is still being confirmed")
		case <-time.After(time.Second):
		}
		server, err := e.Nova.Server(ctx, id)
		switch {
		case errors.Is(err, nova.ErrNotFound):
			return err
		case err != nil, server.Partial, isResized(server):
		case server.VMState == "error": // the next request is one for an instance in error
			return errors.New("the confirmation of its resize has failed")
		default:
			return nil
		}
	}
}
