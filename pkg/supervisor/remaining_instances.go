package supervisor

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// This file finds out which instances that remain on a returned host do not run, and what to do about each. It changes
// nothing: restart.go does. Nova starts their guests only with resume_guests_state_on_host_boot, which is off by default.
// Otherwise its first power sync stops them (see history.Power).

// downInstance is an instance on a returned host that does not run, and whose user has not stopped it.
type downInstance struct {
	nova.Server
	remedy remedy
	// why tells an operator the cause and the command.
	why blocker
}

// remedy is what has to be done about a downInstance. The most urgent one for an operator comes first.
type remedy int

const (
	byOperator remedy = iota + 1
	byReboot          // a supervisor reboots it hard
	byStop            // it was stopped before a failed evacuation left it in error: a supervisor stops it again
	byWaiting         // Nova is at work on it
	byUser            // it is suspended, as it was before
)

// automatic reports whether a supervisor carries the remedy out.
func (r remedy) automatic() bool { return r == byReboot || r == byStop }

// inspection is one look at the instances of a returned host.
type inspection struct {
	nova    Nova
	host    string
	fencing history.FencingTime
	// first is true if no operator has been told yet which instances are down.
	first bool

	evacuations map[string][]nova.Migration // from the host, by instance
	moving      map[string]string           // the destinations of live migrations that the host's death has cut off
}

// down returns the instances that do not run, the most urgent first. It passes over those that well has, and adds to well
// each that needs nothing. An error about one instance makes it a downInstance; down fails only if Nova is unreachable,
// or does not answer about the host.
func (in inspection) down(ctx context.Context, well map[string]bool) ([]downInstance, error) {
	servers, err := in.nova.Servers(ctx, in.host)
	if err != nil || len(servers) == 0 {
		return nil, err
	}
	evacuations, err := in.nova.Evacuations(ctx, in.host, time.Time{})
	if err != nil {
		return nil, err
	}
	in.evacuations = map[string][]nova.Migration{}
	for _, m := range evacuations {
		if m.Source == in.host {
			in.evacuations[m.Instance] = append(in.evacuations[m.Instance], m)
		}
	}
	if in.moving, err = in.nova.LiveMigrations(ctx, in.host, in.fencing.LiveMigrationsSince()); err != nil {
		return nil, err
	}
	if !in.first {
		// Nova no longer has the moment of the fencing, so it may be unproven. Without it, each guest that shuts itself
		// down while the record stays would be started again.
		in.fencing = in.fencing.Assumed()
	}
	var down []downInstance
	for _, i := range servers {
		if well[i.ID] {
			continue
		}
		remedy, why, err := in.instance(ctx, i)
		switch {
		case nova.IsUnreachable(err):
			return nil, err
		case isRefusal(err):
			remedy, why = byOperator, notInspected(i, err)
		case err != nil: // a 404, too: if the instance was deleted, the next look does not list it
			remedy, why = byWaiting, notInspected(i, err)
		}
		if well[i.ID] = remedy == 0; remedy != 0 {
			down = append(down, downInstance{i, remedy, why})
		}
	}
	return byUrgency(down), nil
}

// byUrgency sorts instances by their remedies.
func byUrgency(down []downInstance) []downInstance {
	slices.SortStableFunc(down, func(a, b downInstance) int { return cmp.Compare(a.remedy, b.remedy) })
	return down
}

// instance returns the remedy for one instance, or 0 if it needs none.
func (in inspection) instance(ctx context.Context, i nova.Server) (remedy, blocker, error) {
	movedTo := in.moving[i.ID]
	switch {
	case i.Partial:
		return 0, blocker{}, errors.New(cmp.Or(i.Fault, "its cell does not answer"))
	case i.TaskState == "deleting", i.TaskState == "soft-deleting", strings.HasPrefix(i.VMState, "shelved"):
		return 0, blocker{}, nil
	case movedTo != "" && in.first: // Nova may have started a second guest here
		return byOperator, mayRunOn(i, movedTo, false), nil
	case i.VMState == "stopped" && movedTo == "" && !in.fencing.FirstPossiblyBefore(history.Stamp(i.Updated)):
		return 0, blocker{}, nil
	case i.VMState != "stopped" && i.VMState != "suspended" && i.VMState != "error":
		// The hypervisor is asked before all else, because a reboot harms a guest that runs.
		if runs, err := in.nova.IsGuestRunning(ctx, i.ID); runs || err != nil {
			return 0, blocker{}, err
		}
	}
	if movedTo != "" { // its user may have stopped it, and its guest on the other host runs on
		return byOperator, mayRunOn(i, movedTo, false), nil
	}
	actions, err := in.nova.Actions(ctx, i.ID)
	if err != nil {
		return 0, blocker{}, err
	}
	off := offInstance{Server: i, power: history.ReadPower(actions, in.fencing), retried: startedSinceEvacuation(actions)}
	off.sent, off.open, off.taken = in.evacuationsOf(i)
	if remedy, _ := off.remedy(); remedy == 0 && !off.taken {
		return 0, blocker{}, nil
	}
	account, err := in.nova.EvacuateActions(ctx, i.ID, time.Time{})
	if err != nil {
		return 0, blocker{}, err
	}
	if off.guestOn = history.GuestElsewhere(in.host, account); off.sent {
		off.guestOn = history.GuestAfterFailure(i, account)
	}
	if off.taken {
		off.misplaced, off.misplacedErr = in.nova.StaleBindings(ctx, i)
	}
	remedy, why := off.remedy()
	if i.VMState == "error" && remedy.automatic() {
		// Only now, because Nova overwrites the instance's fault with its refusal if the guest is off (seen on Nova 26.2).
		if runs, err := in.nova.IsGuestRunning(ctx, i.ID); runs || err != nil {
			return 0, blocker{}, err
		}
	}
	return remedy, why, nil
}

// evacuationsOf returns what the evacuation records say of an instance, for the fields of offInstance.
func (in inspection) evacuationsOf(i nova.Server) (sent, open, taken bool) {
	for _, m := range in.evacuations[i.ID] {
		// The start of nova-compute has changed an older record if it has destroyed the guest for it.
		changed := i.VMState == "error" && in.fencing.FirstPossiblyBefore(history.Stamp(m.Updated))
		if !in.fencing.FirstPossiblyBefore(history.Stamp(m.Created)) && !changed {
			continue
		}
		failed := m.Status == nova.StatusError || m.Status == nova.StatusFailed
		sent = true
		open = open || !failed && (changed || !history.Stamp(m.Created).Before(in.fencing.Earliest()))
		taken = taken || m.Status != nova.StatusError || m.Dest != "" // an audit may have marked the record 'error'
	}
	return sent, open, taken
}

// startedSinceEvacuation reports whether anybody has tried to start an instance since its last evacuation.
func startedSinceEvacuation(actions []nova.Action) bool {
	at := slices.IndexFunc(actions, func(a nova.Action) bool {
		return a.Name == "evacuate" || a.Name == "reboot" || a.Name == "start"
	})
	return at >= 0 && actions[at].Name != "evacuate"
}

// offInstance is what is known of an instance whose guest does not run on its host.
type offInstance struct {
	nova.Server
	power history.Power
	// sent is true if its evacuation was requested since the fencing. open is true if one of these has not failed, and
	// taken if a destination may have begun one. retried is true if a start has followed the last one.
	sent, open, taken, retried bool
	// guestOn is another host on which a guest of it may run; empty: there is none.
	guestOn string
	// misplaced are its ports and volumes that point to another host, unless misplacedErr says that this is not known.
	misplaced    nova.StaleBindings
	misplacedErr error
}

// remedy decides what to do about the instance, and says why. It returns 0 if the instance is as its user wants it.
func (i offInstance) remedy() (remedy, blocker) {
	// Nobody goes on with these tasks: the message was dropped, or nova-compute ignores it.
	rebuilding := strings.HasPrefix(i.TaskState, "rebuild")
	idle := i.TaskState == "" || rebuilding && i.sent || !rebuilding && i.VMState == "error"
	asWanted := i.VMState == "stopped" && !i.power.StoppedByCrash ||
		i.VMState != "error" && i.power.SinceFencing && i.power.Wanted != history.Running
	switch {
	case asWanted && !i.Starting() && i.misplaced.IsZero():
		return 0, blocker{}
	case !idle:
		return byWaiting, inTask(i.Server)
	case i.guestOn != "":
		return byOperator, mayRunOn(i.Server, i.guestOn, i.VMState == "error" && i.power.StaysStopped())
	case i.misplacedErr != nil:
		return byOperator, bindingsUnknown(i.Server, i.misplacedErr)
	case !i.misplaced.IsZero():
		return byOperator, misplaced(i.Server, i.misplaced, i.power.StaysStopped() && !i.power.SinceFencing)
	case i.Starting(): // it stays in error until the reboot has ended
		return byWaiting, inTask(i.Server)
	case i.open:
		return byOperator, neverArrived(i.Server, i.power.StaysStopped())
	case i.VMState == "error" && (!i.sent || i.retried):
		return byOperator, inError(i.Server, i.power.StaysStopped())
	case i.VMState == "error" && i.power.StaysStopped():
		return byStop, beingStarted(i.Server)
	case i.VMState == "suspended":
		return byUser, suspended(i.Server)
	case !i.Evacuable():
		return byOperator, interrupted(i.Server, i.VMState)
	case i.power.Wanted == history.Paused:
		return byOperator, interrupted(i.Server, "paused")
	case i.VMState == "active" && i.power.SinceFencing: // it was started, and is off again
		return byOperator, offAgain(i.Server)
	}
	return byReboot, beingStarted(i.Server)
}

// isRefusal returns whether Nova has refused a request for good.
func isRefusal(err error) bool {
	var refused *nova.Error
	return errors.Is(err, nova.ErrRefused) || errors.As(err, &refused) && refused.Code == http.StatusNotImplemented
}
