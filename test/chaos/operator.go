package chaos

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- an operator who holds evacuations, and ends that in all of the ways there are

const (
	// repeatLimit is for how long an operator repeats a command that fails: longer than anything that goes wrong lasts.
	// Rebuilds that hang are named only after 20 minutes, and those of several hosts may wait for each other.
	repeatLimit = 90 * time.Minute
	// repeatInterval is the pause between two tries.
	repeatInterval = 15 * time.Second
)

// shell is what an operator's command reaches from a controller.
func (w *world) shell(about string) operator.Commands {
	at := w.randomController(w.nth("shell " + about))
	p := &process{w: w, node: w.nodes[at], id: "shell@" + at, began: time.Now()}
	return operator.Commands{Records: w.records, Nova: novaShell{w.nova(at), w}, Now: w.clock(at), Members: p,
		Fencings: p.Fencings, Node: w.nodeOf, APITimeout: w.config.apiTimeout()}
}

// intervene has an operator hold a host that is being evacuated, and later resume, admit or forget it.
func (w *world) intervene(about string) {
	host := w.hosts[int(w.chance("whose "+about)*2)]
	// A hasty operator wants a host back as soon as its owner has died.
	hasty := w.chance("hasty "+about) < 0.2
	if hasty {
		host = w.hosts[0]
	}
	if !w.tryAttend(host) {
		return // another operator is at work on it: they talk to each other
	}
	defer w.stopAttending(host)
	if hasty {
		w.ownerDies(about, host)
	}
	r, found := w.recordOf(host)
	if !found || r.OnHold() || w.shell(about).Hold(context.Background(), host, "the operator") != nil {
		return // there is nothing to hold, or others hold it for a reason
	}
	w.count("an operator holds a host")
	w.log("an operator holds %s", host)
	if !hasty {
		w.pause("held "+about, time.Second, 90*time.Second)
	}
	if kind := w.chance("ends " + about); hasty {
		w.count("an operator admits a host at once whose owner has died")
	} else if kind < 0.5 {
		w.repeatCommand(about, host, "resumes", func(o operator.Commands) error {
			if r, found := w.recordOf(host); !found || r.Hold != record.HeldByOperator {
				return nil // the CIB has gone back, or another record was made
			}
			return w.resume(o, host)
		})
		return
	} else if kind < 0.7 {
		w.repeatCommand(about, host, "forgets", func(o operator.Commands) error {
			err := w.forget(o, host)
			if err != nil && forgetAdvisesAdmit.MatchString(err.Error()) {
				w.count("forget is refused during an evacuation")
				return nil // the refusal advises admit
			}
			return err
		})
		w.pause("forgotten "+about, time.Second, time.Minute)
	}
	w.repeatCommand(about, host, "admits", func(o operator.Commands) error { return w.admit(about, host, o) })
}

// tryAttend reports whether no other operator is at work on a host, and keeps others off. stopAttending has to follow.
func (w *world) tryAttend(host string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.attended[host] {
		return false
	}
	w.attended[host] = true
	return true
}

func (w *world) stopAttending(host string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.attended, host)
}

// forget has an operator have a host forgotten. The operator sees to its instances from then on.
func (w *world) forget(o operator.Commands, host string) error {
	m := w.machines[host]
	w.mu.Lock()
	was := m.forgotten
	m.forgotten = true // the record may be gone before the command returns
	w.mu.Unlock()
	err := w.forgetRecord(o, host)
	if now := w.cloud.Now(); err == nil {
		w.env.ledger.update(func(l *ledger) { l.forgot[host] = now })
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	m.forgotten = m.forgotten && (was || err == nil)
	m.forgetMayFollow = err != nil
	w.forgotten[host] = w.forgotten[host] || err == nil
	return err
}

// forgetRecord has an operator run forget, and first purge the host's queue if the command shows that this is due.
func (w *world) forgetRecord(o operator.Commands, name string) error {
	host := w.novaName(name)
	shown := w.anyRecordContains(host, record.PurgeCommand)
	if shown && !w.purgeQueue(host) {
		return errors.New("the queue is not empty yet")
	}
	o.PurgeConfirmed = map[string]bool{name: shown}
	return o.Forget(context.Background(), name)
}

// noteLateForget notes a forget that takes effect after its command has given up. The request stays in the record, or
// comes back with a rollback of the CIB.
func (w *world) noteLateForget(deleted record.Record) {
	host, now := w.novaName(deleted.Host), w.cloud.Now()
	w.mu.Lock()
	m := w.machines[host]
	late := m != nil && m.forgetMayFollow && deleted.Request == record.RequestForget
	if late {
		m.forgetMayFollow, m.forgotten, w.forgotten[host] = false, true, true
	}
	w.mu.Unlock()
	if late {
		w.env.ledger.update(func(l *ledger) { l.forgot[host] = now })
	}
}

// runRandomCommand has an operator give one command about a host, whatever the host's state, and leave it at that.
func (w *world) runRandomCommand(about string) {
	host, o := w.hosts[int(w.chance("whom "+about)*2)], w.shell(about)
	var err error
	word := []string{"admits", "forgets", "holds", "resumes", "evacuates"}[int(w.chance("what "+about)*5)]
	switch {
	case word == "admits":
		err = w.admit(about, host, o)
	case word == "forgets":
		err = w.forget(o, host)
	case word == "holds":
		err = o.Hold(context.Background(), host, "the operator")
	case word == "resumes":
		if r, _ := w.recordOf(host); r.Hold == record.HeldByName { // that would confirm an old host name
			return
		}
		err = w.resume(o, host)
	case w.isPoweredOn(host): // nobody declares a host off that is on
		return
	default:
		w.evacuateManually(host)
	}
	w.count("an operator " + word + " a host, whatever its state")
	w.log("an operator %s %s, whatever its state: %v", word, host, err)
}

// admit has an operator admit a host, and do what helps if that is refused.
func (w *world) admit(about, host string, o operator.Commands) error {
	// A wise operator looks first: the disk of an instance whose rebuild has failed may be gone. The
	// operator has the host evacuated again, three times at most, and then takes it as it is. Admit
	// may take its time, so the operator looks again afterwards.
	failed := func() bool {
		w.mu.Lock()
		again := w.counter["after all "+host] >= 3
		w.mu.Unlock()
		return !again && slices.ContainsFunc(w.cloud.State().Instances,
			func(i novasim.InstanceState) bool { return i.Host == host && i.VMState == "error" && !i.Deleted })
	}
	if failed() {
		return w.evacuateAfterAll(about, host, o)
	}
	// The command shows the record before it asks for confirmation.
	shown := w.anyRecordContains(host, record.PurgeCommand)
	if shown && !w.purgeQueue(host) {
		return errors.New("the queue is not empty yet")
	}
	if w.guards.requiredFaults() == slowAnswer {
		w.pause(w.nth("answers "+about), 2*time.Minute, 4*time.Minute)
	}
	o.PurgeConfirmed = map[string]bool{host: shown || w.guards.noPurgeShown}
	err := w.saveOldDisks(o, host).Admit(context.Background(), host)
	switch {
	case err == nil && failed():
		return w.evacuateAfterAll(about, host, o)
	case err == nil:
	case strings.Contains(err.Error(), "nova-evac retry"):
		w.retryOverdue(host)
	case leftoverSteps.MatchString(err.Error()):
		w.removeLeftoverGuests(host)
	case leftoverGuest.MatchString(err.Error()):
		guest := leftoverGuest.FindStringSubmatch(err.Error())
		w.cloud.Undefine(guest[2], guest[1])
	case strings.Contains(err.Error(), "nova-evac host --fence") && w.chance(w.nth("gives in "+about)) < 0.5:
		return w.evacuateAfterAll(about, host, o)
	case strings.Contains(err.Error(), "resume --give-up-disks") && w.chance(w.nth("gives up "+about)) < 0.3:
		r, _ := w.recordOf(host)
		w.giveUpDisks(r, host, nil)
	case peerWanted.MatchString(err.Error()) && !strings.HasPrefix(about, "peer "): // two may name each other
		peer := peerWanted.FindStringSubmatch(err.Error())[1]
		w.log("an operator admits %s first: %v", peer, w.admit("peer "+about, peer, o))
	case peerDisabled.MatchString(err.Error()):
		peer := peerDisabled.FindStringSubmatch(err.Error())[1]
		w.log("an operator enables %s first: %v", peer, w.enable(peer))
	case strings.Contains(err.Error(), "to merge the records"):
		if w.isPoweredOn(host) { // 'nova-evac host' wants it to be off
			w.switchOff(w.nth("one "+about), host)
		}
		w.evacuateManually(host)
	case purgeWanted.MatchString(err.Error()):
		w.purgeQueue(host)
	case strings.Contains(err.Error(), "its nova-compute is not running") && !w.isPoweredOn(host):
		w.powerOnManually(w.nth("refused "+about), host)
	case strings.Contains(err.Error(), "Restart nova-compute on the host") && w.computeRuns(host):
		w.restartCompute(host)
	}
	return err
}

// anyRecordContains reports whether any record of a host, by its name in Nova, contains text.
func (w *world) anyRecordContains(host, text string) bool {
	all, _ := w.records.Query(context.Background())
	return slices.ContainsFunc(all, func(r record.Stored) bool { // it may be recorded under two names
		return w.novaName(r.Host) == host && strings.Contains(r.TextForAdmit(host), text)
	})
}

// evacuateAfterAll has an operator fence and evacuate a host that was to return.
func (w *world) evacuateAfterAll(about, host string, o operator.Commands) error {
	w.nth("after all " + host)
	w.log("an operator has %s evacuated after all", host)
	w.switchOff(w.nth("after all "+about), host)
	all, _ := w.records.Query(context.Background())
	for _, r := range all { // it may be recorded under two names
		switch {
		case w.novaName(r.Host) != host || !r.OnHold():
		case r.Hold == record.HeldByName: // to resume it would confirm the service of an old host name
			w.evacuateManually(host)
			return nil
		default:
			return w.resume(o, r.Host)
		}
	}
	return nil
}

// ownerDies has the owner of a host die while Nova is slow to take its requests.
func (w *world) ownerDies(about, host string) {
	r, _ := w.recordOf(host)
	w.mu.Lock()
	n := w.nodes[r.Owner]
	healthy := n != nil && n.power && n.isolatedSince.IsZero() && n.process != nil && n.process.frozen == nil
	w.mu.Unlock()
	if !healthy {
		return
	}
	w.injectAPIFault(about, "evacuate", "late")
	w.pause("sends "+about, time.Second, 10*time.Second)
	w.crash(about, n)
}

// repeatCommand has an operator repeat a command until it succeeds.
func (w *world) repeatCommand(about, host, word string, say func(operator.Commands) error) {
	w.count("an operator " + word + " a host")
	for began := time.Now(); ; {
		err := say(w.shell(about))
		w.log("an operator %s %s: %v", word, host, err)
		if err == nil {
			return
		}
		if time.Since(began) > repeatLimit {
			w.violate("an operator %s %s in vain: %v", word, host, err)
			return
		}
		w.pause(w.nth(word+" again "+about), repeatInterval, repeatInterval+time.Second)
	}
}

// endHold has an operator end a hold once more. Another record of the host, which was made at the
// moment of the first command, may have taken the hold over.
func (w *world) endHold(r record.Stored, host string) {
	if r.Hold != record.HeldByOperator || time.Since(w.actedAt["hold "+host]) < time.Minute {
		return
	}
	w.actedAt["hold "+host] = time.Now()
	about, o := w.nth("hold "+host), w.shell(host)
	if w.isPoweredOn(host) && w.chance("keeps "+about) < 0.5 {
		err := w.admit(about, host, o)
		w.log("an operator admits %s once more: %v", host, err)
		// If the record's name may mean another host, it stays when this host is admitted. It also stays if the operator
		// has fenced the host instead.
		all, _ := w.records.Query(context.Background())
		if left, found := store.Find(all, r.Host); err == nil && found && left.Hold == record.HeldByOperator && w.computeRuns(host) {
			w.log("an operator forgets %s: %v", r.Host, w.forgetRecord(o, r.Host))
		}
		return
	}
	w.log("an operator resumes %s once more: %v", r.Host, w.resume(o, r.Host))
}

// resume has an operator resume a host, even if that died while it was disarmed.
func (w *world) resume(o operator.Commands, name string) error {
	w.mu.Lock()
	delete(w.waiting, w.novaName(name))
	w.mu.Unlock()
	if host := w.novaName(name); w.machines[host] != nil && w.isPoweredOn(host) {
		w.count("an operator resumes a host that is on")
	}
	return o.Resume(context.Background(), name)
}

// recordOf returns the record of a host, by Nova's name of the host.
func (w *world) recordOf(host string) (record.Stored, bool) {
	all, _ := w.records.Query(context.Background())
	for _, r := range all {
		if w.novaName(r.Host) == host {
			return r, true
		}
	}
	return record.Stored{}, false
}

func (w *world) computeRuns(host string) bool { return w.cloud.Host(host).Compute == "running" }

// recoverForgotten has an operator bring back the hosts that operators had forgotten.
func (w *world) recoverForgotten() {
	state := w.cloud.State()
	for _, h := range state.Hosts {
		w.mu.Lock()
		his := w.forgotten[h.Name]
		w.mu.Unlock()
		for _, i := range state.Instances {
			off := i.Condition == "off" && (i.VMState == "active" || i.VMState == "error" || i.CrashStopped)
			astray := i.Condition == "astray" && i.VMState == "error"
			if his && h.Up && i.Host == h.Name && (off || astray) && !i.Deleted {
				w.needsOperator("recover a forgotten host")
				w.removeOtherGuests(i.ID) // the manual has that for any instance in error
				if strings.HasPrefix(i.Name, userStoppedName) && i.VMState == "error" && !w.env.ledger.userStarted(i.ID) {
					w.log("an operator stops %s: %v", i.ID[:8], w.cloud.Stop(i.ID, "req-operator-"+i.ID))
					continue
				}
				w.log("an operator starts %s: %v", i.ID[:8], novasim.Direct{Cloud: w.cloud}.Reboot(context.Background(), i.ID))
			}
		}
		if h.Up && h.DisabledReason == nova.DisownedReason { // only the operator enables a forgotten host
			enabled := "enabled"
			_ = w.cloud.SetService(h.Name, nova.ServiceChange{Status: &enabled})
		}
		if h.DisabledReason == nova.ReturnedReason && w.machines[h.Name] != nil { // check names it, and so does the reason
			w.needsOperator("admit a host that a late request has disabled")
			w.admitAsAsked(record.Stored{}, h.Name, nil)
		}
		// forget leaves the reason with which an operator had disabled the host.
		disowned := h.DisabledReason == nova.DisownedReason || his && h.DisabledReason == operatorReason
		down := h.ForcedDown && disowned || his && h.Power == "off"
		if !down || w.machines[h.Name] == nil || time.Since(w.actedAt["forgotten "+h.Name]) <= 5*time.Minute {
			continue
		}
		if _, recorded := w.recordOf(h.Name); !recorded {
			w.actedAt["forgotten "+h.Name] = time.Now()
			w.needsOperator("recover a forgotten host")
			about := w.nth("forgotten " + h.Name)
			w.log("an operator admits %s, which he had forgotten: %v", h.Name, w.admit(about, h.Name, w.shell(about)))
		}
	}
}

// evacuateManually has an operator run 'nova-evac host' with Nova's name of a host, if that is off.
func (w *world) evacuateManually(host string) {
	if w.isPoweredOn(host) {
		return
	}
	w.mu.Lock()
	delete(w.waiting, host) // the operator's record may have another name than the disarmed one, and does not wait then
	w.mu.Unlock()
	at := w.randomController(w.nth("by hand " + host))
	byHand := operator.ManualEvacuation{Nova: w.nova(at), Records: w.records, Now: w.clock(at), Machine: w.stampName(at),
		PoweredOff: true, Node: w.nodeOf}
	made, err := byHand.Record(context.Background(), host)
	if err == nil {
		w.noteSplitRecord(host, made.Record)
	}
	w.log("an operator has %s evacuated: %v", host, err)
}
