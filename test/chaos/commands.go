package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// ---- an operator's commands around an evacuation

// commandRuns are the hosts for which the operator's commands have succeeded since the process
// claimed them. claims has the record's name of the host by claim.
type commandRuns struct {
	before, after map[string]bool
	claims        map[string]string
}

// hasCommands reports whether operators have commands in this world.
func (w *world) hasCommands() bool {
	return w.env != nil && w == w.first() && (w.guards.noCommand || w.guards.noPurgeProof || w.config.purge || w.chance("commands") < 0.15)
}

// commands gives a process the operator's commands. They take their time, and fail now and then.
func (p *process) commands() (c supervisor.Commands) {
	w := p.w
	if !w.hasCommands() {
		return c
	}
	p.commandRuns = commandRuns{map[string]bool{}, map[string]bool{}, map[string]string{}}
	command := func(name string, done map[string]bool) supervisor.Command {
		return func(ctx context.Context, about supervisor.CommandHost) (lines []string, err error) {
			w.count("an operator's command runs")
			id := w.nth(p.id + " " + name + " " + about.Host)
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(time.Duration(w.chance("takes "+id)*float64(20*time.Second)) + 31*time.Nanosecond):
			}
			if w.chance("fails "+id) < 0.3 {
				w.log("%s: the command %s fails for %s", p.id, name, about.Host)
				return nil, errors.New("it fails")
			}
			purges := name == "after" && w.config.purge // other commands end locks, or the like
			if purges && !w.purgeQueue(w.novaName(about.Host)) {
				return nil, errors.New("unacknowledged messages remain")
			}
			w.log("%s: the command %s succeeds for %s", p.id, name, about.Host)
			if purges || w.guards.noPurgeProof {
				lines = []string{supervisor.QueuePurged}
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			done[about.Host] = true
			return lines, nil
		}
	}
	c = supervisor.Commands{Before: command("before", p.commandRuns.before), After: command("after", p.commandRuns.after)}
	if w.guards.noCommand {
		return supervisor.Commands{}
	}
	return c
}

// noteClaim notes that a process has claimed a host anew, so that the commands have to run again. They need not if the
// host has a second record that the process claims, too, or if the process writes a claim again that the CIB has lost.
func (p *process) noteClaim(r record.Record) {
	host := p.w.novaName(r.Host)
	if !p.w.hasCommands() || p.commandRuns.claims[r.Claim] != "" {
		return
	}
	p.commandRuns.claims[r.Claim] = r.Host
	if !p.hasClaimed(host, func(name string) bool { return name != r.Host && p.owns(name) }) {
		delete(p.commandRuns.before, host)
		delete(p.commandRuns.after, host)
	}
}

// hasClaimed reports whether a process has claimed a host under a name for which is returns true.
func (p *process) hasClaimed(host string, is func(name string) bool) bool {
	for _, name := range p.commandRuns.claims {
		if p.w.novaName(name) == host && is(name) {
			return true
		}
	}
	return false
}

// owns reports whether the record with a name has the process's node as its owner.
func (p *process) owns(name string) bool {
	all, _ := p.w.records.Query(context.Background())
	r, found := store.Find(all, name)
	return found && r.Owner == p.node.name
}

// checkBeforeCommand notes a violation if an instance is sent before the operator's command has succeeded.
func (p *process) checkBeforeCommand(id string) {
	if !p.w.hasCommands() {
		return
	}
	for _, i := range p.w.cloud.State().Instances {
		p.w.mu.Lock()
		early := i.ID == id && !p.commandRuns.before[i.Host] &&
			p.hasClaimed(i.Host, func(string) bool { return true }) // otherwise it has come to this host since
		p.w.mu.Unlock()
		if early {
			p.w.violate("%s evacuates %s before the operator's command for %s has succeeded", p.id, id[:8], i.Host)
		}
	}
}

// checkAfterCommand notes a violation if a record says that a host is evacuated before the operator's command has succeeded.
func (p *process) checkAfterCommand(old record.Stored, next record.Record) {
	if !p.w.hasCommands() || old.Phase != record.Evacuating || next.Unfinished() || old.Request != "" {
		return
	}
	if p.w.isRolledBack(old) { // the owner writes a finished record again that the CIB has lost
		return
	}
	host := p.w.novaName(next.Host)
	p.w.mu.Lock()
	early := !p.commandRuns.after[host]
	p.w.mu.Unlock()
	if early {
		p.w.violate("%s has %s for evacuated before the operator's command has succeeded", p.id, host)
	}
}
