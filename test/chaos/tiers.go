package chaos

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- instances that go in tiers

// tiers are the order in which the operator has instances evacuated.
type tiers struct {
	rules rules.Tiers
	// changing: users change what the rules look at.
	changing bool
	// mixed: the operator changes the parameter, and some supervisors have the old value.
	mixed  bool
	of     map[string]int         // the tier of each instance, by id; empty if users can change it
	sentAt map[string][]time.Time // when each instance was sent, by id
}

// firstTierTag is the tag of instances that go first in worlds in which users can change the order.
const firstTierTag = "first"

// maxTierWait is how long a tier waits at most for an instance of an earlier tier, from the
// first request for it. Nova's times have whole seconds.
const maxTierWait = 20*time.Minute - 2*time.Second

// putInTiers has, in some worlds, instances evacuated in tiers.
func (w *world) putInTiers(cfg *novasim.Config) {
	w.tiers.of = map[string]int{}
	if w.chance("tiers") >= 0.4 {
		return
	}
	w.tiers.mixed = w.chance("mixed tiers") < 0.4
	if w.chance("changing tiers") < 0.3 {
		w.tiers.changing, w.tiers.rules = true, rules.Tiers{{Tier: 1, Selector: rules.Rule{What: "tag", Name: firstTierTag}}}
		w.count("tiers that users can change")
		return
	}
	w.count("tiers by flavor")
	w.tiers.rules = rules.Tiers{{By: rules.ByTier, Selector: rules.Rule{What: "flavor", Name: "tier"}}}
	if w.tiers.mixed { // on a small host the doubt covers all instances, in whatever order
		cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 25, Host: w.hosts[0]})
	}
	var one []novasim.Batch
	for n, batch := range cfg.Instances {
		for nth := range max(batch.Count, 1) {
			i := batch
			i.Count, i.ExtraSpecs = 1, map[string]string{"tier": fmt.Sprint(1 + int(w.chance(fmt.Sprint("tier ", n, " ", nth))*3))}
			maps.Copy(i.ExtraSpecs, batch.ExtraSpecs)
			one = append(one, i)
		}
	}
	cfg.Instances = one
}

// noteTiers notes the tiers of the instances.
func (w *world) noteTiers() {
	if w.tiers.changing || w.tiers.rules == nil {
		return
	}
	for _, host := range w.cloud.State().Hosts { // the second cluster's, too
		for _, s := range w.cloud.Servers(host.Name) {
			if tier, err := strconv.Atoi(s.ExtraSpecs["tier"]); err == nil {
				w.tiers.of[s.ID] = tier
			}
		}
	}
}

// tiersOf returns the rules for tiers that a process has.
func (w *world) tiersOf(id string) rules.Tiers {
	if w.tiers.mixed && w.chance("tiers of "+id) < 0.5 {
		return nil
	}
	return w.tiers.rules
}

// reorder has users change the tiers of some instances.
func (w *world) reorder(about string) {
	if !w.tiers.changing {
		return
	}
	w.count("users change tiers")
	for _, i := range w.cloud.State().Instances {
		switch kind := w.chance(about + i.ID); {
		case kind < 0.4:
			_ = w.cloud.SetTags(i.ID, firstTierTag)
		case kind < 0.6:
			_ = w.cloud.SetTags(i.ID)
		}
	}
}

// checkTier notes a violation if an instance is sent before all instances of an earlier tier are back,
// or have failed. An instance that was sent twice may have failed.
func (p *process) checkTier(id string) {
	w, state, host := p.w, p.w.cloud.State().Instances, p.w.hostOf(id)
	if w.hasOperatorRequest(host) {
		return // an operator wants the host back: only what was on its way is sent again
	}
	moving := w.mayHaveMigrated(host)
	w.mu.Lock()
	defer w.mu.Unlock()
	if tier := w.tiers.of[id]; tier > 1 && p.tiered {
		for _, i := range state {
			asked := w.tiers.sentAt[i.ID]
			goes := i.VMState == "active" || i.VMState == "stopped" || i.VMState == "error"
			waits := i.Condition == "waiting" || i.Condition == "in_progress"
			if i.Host != host || i.Deleted || i.TaskState == "deleting" || w.tiers.of[i.ID] >= tier || !goes || !waits || w.mayWaitForHost(i) || w.hasJustMigrated(i) {
				continue
			}
			if len(asked) == 0 && i.Accepted > 0 {
				continue // a neighbour has sent it, who knows when
			}
			if w.env.wasHidden(i.ID) {
				continue
			}
			if w.backedUp(i.ID) {
				continue // no tier waits for a backup
			}
			if len(asked) > 0 && w.longOutage.Load() {
				continue // a tier waits five minutes for an instance that has failed once, and waits for a service
			}
			if moving[i.ID] {
				continue // it waits for the host to which it was being live-migrated, and no tier waits for that
			}
			if len(asked) < 2 && i.Accepted < 2 && (len(asked) == 0 || time.Since(asked[0]) < maxTierWait) {
				w.violations.add(brokenRule, "%s sends %s of tier %d while %s of tier %d has not come back",
					p.id, id[:8], tier, i.ID[:8], w.tiers.of[i.ID])
			}
		}
	}
	w.tiers.noteAttempt(id)
	p.lastSentAt = time.Now()
}

// noteAttempt notes an attempt to evacuate an instance. The caller has locked the world.
func (t *tiers) noteAttempt(id string) {
	if t.sentAt == nil {
		t.sentAt = map[string][]time.Time{}
	}
	t.sentAt[id] = append(t.sentAt[id], time.Now())
}

// hasOperatorRequest reports whether an operator wants a host back, or has wanted that within ten
// seconds: the host's owner hears late of a change of mind.
func (w *world) hasOperatorRequest(host string) bool {
	if r, _ := w.recordOf(host); r.Request != "" {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, records := range w.history[max(0, len(w.history)-10):] { // seconds
		for name, value := range records {
			if w.novaName(name) == host && strings.Contains(value, "wish=") {
				return true
			}
		}
	}
	return false
}

// killWhileSending has the API delay evacuations until a supervisor has sent some, and kills that supervisor.
// Nobody else knows of these requests, and they take effect later.
func (w *world) killWhileSending(about string) {
	began := time.Now()
	w.mu.Lock()
	slow := len(w.faults)
	w.faults = append(w.faults, apiFault{"evacuate", "late", began, began.Add(time.Minute), 1})
	w.mu.Unlock()
	for time.Since(began) < time.Minute {
		time.Sleep(100*time.Millisecond + 23*time.Nanosecond)
		n := w.senderSince(began)
		if n == nil {
			continue
		}
		w.pause("sending "+about, time.Millisecond, 1500*time.Millisecond)
		w.count("process dies with requests out")
		w.mu.Lock()
		w.faults[slow].until = time.Now()
		w.mu.Unlock()
		w.crash(about, n)
		return
	}
}

// senderSince returns the first node whose supervisor has sent an evacuation since a moment.
func (w *world) senderSince(since time.Time) *node {
	for _, name := range w.nodeNames() {
		n := w.nodes[name]
		w.mu.Lock()
		p := n.process
		sends := p != nil && p.frozen == nil && p.lastSentAt.After(since)
		w.mu.Unlock()
		if sends {
			return n
		}
	}
	return nil
}
