package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// stayed looks after the instances that stayed on a host, which is up again now, and starts their guests. Nova starts
// them by itself only with resume_guests_state_on_host_boot, which is off by default. Otherwise Nova notes after some
// minutes that they are off, and does no more (nova/compute/manager.py, _init_instance and
// _sync_instance_power_state).
type stayed struct {
	s *Supervisor
	// log gets what becomes of the instances; nil: start changes nothing, and only lists them in off.
	log *logrus.Entry
	// unseen: no look has told yet which instances are off on the host.
	unseen bool
	// off names the instances that may have to be started, each with what to do.
	off []string
}

// offEvery is the pause between two looks for instances that are off on a host that is in service again.
const offEvery = time.Minute

// isOff returns the instances that are off on a host that is in service again, each with what to do.
func (w *watch) isOff(ctx context.Context, h *host) ([]string, error) {
	told, _ := record.ParseReason(h.match.Service.DisabledReason)
	fenced := h.cloud.Clock.Recorded(h.Record, told, w.s.Machine, w.s.known.appearance(h.Record))
	l := stayed{s: w.s}
	err := l.start(ctx, h.match.Service.Host, fenced)
	return l.off, err
}

// note notes that an instance may have to be started. The text says why, and what to do.
func (l *stayed) note(i nova.Server, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	l.off = append(l.off, i.Name+" "+text)
	if l.log != nil {
		l.log.WithField("instance", i.ID).Warnf("it was left on the host, and %s", text)
	}
}

// start starts the guests of the instances that stayed on a fenced host, or have come to it since.
func (l *stayed) start(ctx context.Context, host string, fencing history.FencingTime) error {
	servers, err := l.s.Nova.Servers(ctx, host)
	if err != nil {
		return err
	}
	evacuations, err := l.s.Nova.Evacuations(ctx, host, time.Time{})
	if err != nil {
		return err
	}
	// If an instance was sent since the fencing, its guest may be elsewhere, unless Nova found no valid host. If an
	// instance is in error, its guest may be elsewhere whenever the instance was sent.
	sent, stuck, taken := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, m := range evacuations {
		if m.Source != host {
			continue
		}
		found := m.Status != nova.StatusError
		taken[m.Instance] = taken[m.Instance] || found || m.Dest != "" // an audit may have marked the record 'error'
		if !history.Stamp(m.Created).Before(fencing.Begins()) {
			stuck[m.Instance] = true
			sent[m.Instance] = sent[m.Instance] || found
		}
	}
	moving, err := l.s.Nova.LiveMigrations(ctx, host, fencing.CutOff())
	if err != nil {
		return err
	}
	for _, i := range servers {
		// Nobody goes on with the task of an instance in error: its message was dropped, or nova-compute ignores it.
		rebuilt, failed := strings.HasPrefix(i.TaskState, "rebuild"), i.VMState == "error" && i.TaskState != "deleting"
		idle := i.TaskState == "" || stuck[i.ID] && rebuilt || failed && !rebuilt
		// An evacuation that has found no room leaves an instance in error.
		runs := i.VMState == "active" || i.VMState == "error" && stuck[i.ID] && !taken[i.ID]
		switch {
		case i.Partial:
			return fmt.Errorf("show instance %s: %s", i.ID, i.Fault)
		case !idle:
			if err := l.busy(ctx, i); err != nil {
				return err
			}
		case sent[i.ID] && i.VMState != "error":
			if err := l.sentAway(ctx, i); err != nil {
				return err
			}
		case runs:
			if err := l.guest(ctx, host, i, moving[i.ID]); err != nil {
				return err
			}
		case moving[i.ID] != "": // the user may have stopped it, and its guest on the other host runs on
			l.mayRunOn(i, moving[i.ID])
		// An instance that was being rebuilt when the host died is in error, too
		// (nova/compute/manager.py, _init_instance).
		case i.VMState == "error":
			do := command(i, "reboot --hard") + " starts it"
			if stopped, _ := wasStopped(ctx, l.s.Nova, i.ID); stopped {
				do = command(i, "stop") + " has it stopped again, as it was"
			}
			l.note(i, "is in error: if no other host has a guest of it, %s", do)
		}
	}
	return nil
}

// sentAway notes an instance that was sent elsewhere, is still on the host in Nova, and does not run there.
func (l *stayed) sentAway(ctx context.Context, i nova.Server) error {
	if i.VMState != "active" {
		return nil
	}
	switch runs, err := l.s.Nova.Runs(ctx, i.ID); {
	case runs, errors.Is(err, nova.ErrNotFound):
		return nil
	case err != nil && !refuses(err):
		return err
	}
	l.note(i, "was sent elsewhere, and has not arrived: if no other host has a guest of it, %s starts it",
		command(i, "reboot --hard"))
	return nil
}

// busy notes an instance that may be off, and whose task may never end because its message is lost.
func (l *stayed) busy(ctx context.Context, i nova.Server) error {
	if i.VMState != "active" || i.TaskState == "deleting" || strings.HasPrefix(i.TaskState, "rebuild") {
		return nil
	}
	switch runs, err := l.s.Nova.Runs(ctx, i.ID); {
	case runs, errors.Is(err, nova.ErrNotFound):
		return nil
	case err != nil && !refuses(err):
		return err
	}
	l.note(i, "may be off, in the task '%s': if that does not end, %s starts it",
		i.TaskState, command(i, "reboot --hard"))
	return nil
}

// refuses returns whether Nova has refused a request for good.
func refuses(err error) bool {
	var refused *nova.Error
	return errors.Is(err, nova.ErrRefused) || errors.As(err, &refused) && refused.Code == http.StatusNotImplemented
}

// mayRunOn notes an instance that is not started, because a guest of it may run on another host.
func (l *stayed) mayRunOn(i nova.Server, host string) {
	l.note(i, "is not started, for a guest of it may run on %s, which Nova does not know of: "+
		"destroy that guest, then %s", host, command(i, "reboot --hard"))
}

// command returns what an operator types to have something done to an instance. Nova refuses that during a task, and
// this task may never end. So the text has the operator end the task first.
func command(i nova.Server, do string) string {
	text := fmt.Sprintf("'openstack server %s %s'", do, i.ID)
	if i.TaskState != "" {
		text = fmt.Sprintf("'openstack server set --state active %s', then %s", i.ID, text)
	}
	return text
}

// guest starts the guest of an instance if it is off. It asks the hypervisor first, because a reboot harms a guest
// that runs. It does not start an instance whose guest may run on another host, such as movedTo, the destination
// of a live migration. If Nova refuses for good, guest only notes the instance: after an error the whole return
// would be repeated for ever.
func (l *stayed) guest(ctx context.Context, host string, i nova.Server, movedTo string) error {
	runs, err := l.s.Nova.Runs(ctx, i.ID)
	if movedTo != "" && (!runs || l.unseen) { // Nova may have started a second guest here
		l.mayRunOn(i, movedTo)
		return nil
	}
	became := ""
	if err == nil && !runs {
		account, untold := l.s.Nova.EvacuateActions(ctx, i.ID, time.Time{})
		if at := history.GuestElsewhere(host, account); at != "" {
			l.mayRunOn(i, at)
			return nil
		}
		if l.log == nil {
			l.note(i, "is off: %s starts it", command(i, "reboot --hard"))
			return untold
		}
		if err = untold; err == nil {
			became, err = l.revive(ctx, i)
		}
	}
	switch {
	case errors.Is(err, nova.ErrNotFound):
	case refuses(err):
		l.note(i, "may be off: see that it runs: %v", err)
	case err != nil:
		return err
	case !runs:
		l.log.WithField("instance", i.ID).Info("it was left on the host, and " + became)
	}
	return nil
}

// revive reboots an instance. If the instance was stopped before an evacuation left it in error, revive stops it
// again. First it clears a task that nobody will end, because Nova reboots no instance that is being rebuilt.
func (l *stayed) revive(ctx context.Context, i nova.Server) (became string, err error) {
	stopped := false
	if i.VMState == "error" {
		if stopped, err = wasStopped(ctx, l.s.Nova, i.ID); err != nil {
			return "", err
		}
	}
	if err := l.s.May(); err != nil {
		return "", err
	}
	ctx = context.WithoutCancel(ctx)
	if i.TaskState != "" {
		if err := l.s.Nova.Reset(ctx, i.ID, "error"); err != nil {
			return "", err
		}
	}
	if stopped {
		return "is off there, as it was when the host died", l.s.Nova.Stop(ctx, i.ID)
	}
	return "is started there again", l.s.Nova.Reboot(ctx, i.ID)
}

// wasStopped returns whether an instance was stopped before it was evacuated. If Nova does not tell, it
// returns false and the error.
func wasStopped(ctx context.Context, n Nova, id string) (bool, error) {
	actions, err := n.Actions(ctx, id)
	return err == nil && history.StoppedLast(actions), err
}
