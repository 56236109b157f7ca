package nova

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// This file has the one rule for whether a live migration has left an instance's guest on another host.
//
// The source's nova-compute tells Nova of the switch-over only after libvirt has made it (nova/compute/manager.py,
// _post_live_migration). If that step fails or is lost, Nova keeps the instance on the source for ever. The record's
// status then is:
//
//   - running, or running (post-copy), if the source has died;
//   - error, if its nova-compute has restarted (_reset_live_migration) or the step has failed (_do_live_migration);
//   - completed, if the destination's part has failed, which Zed only logs.
//
// A migration also ends in error if it fails before the switch-over, so that status needs further evidence. The
// instance's vm_state and task are none: a restart of nova-compute clears the task, and operators reset the state.

// LiveMigrations returns, by instance ID, the live migration that may have left the guest of one of servers on another
// host. servers are the instances that Nova has on host. died is the earliest possible time of the host's failure on
// Nova's clock, or the present if the host has not failed.
//
// It usually costs one or two requests, and some more for each instance that a migration has put in doubt.
func (c *Client) LiveMigrations(
	ctx context.Context, host string, servers []Server, died time.Time,
) (map[string]Migration, error) {
	if len(servers) == 0 {
		return map[string]Migration{}, nil
	}
	moves, err := c.movesSinceArrival(ctx, host, servers)
	if err != nil {
		return nil, err
	}
	search := GuestSearch{Host: host, Died: died,
		AllocatedHosts: c.AllocatedHosts, ActionLog: c.actionLog, Server: c.Server}
	return search.Run(ctx, servers, moves)
}

const (
	// minMovesPage and maxMovesPage bound the size of a page of moves. Nova's response time grows with it.
	minMovesPage, maxMovesPage = 200, 1000
	// creationMargin allows for the clocks of the controllers that have created an instance and its first move.
	creationMargin = time.Hour
)

// movesSinceArrival lists a host's migration records of all types, back to the arrival or the creation of each of
// servers. A host that is drained every month has thousands of older ones.
func (c *Client) movesSinceArrival(ctx context.Context, host string, servers []Server) ([]Migration, error) {
	created := make(map[string]time.Time, len(servers)) // of the instances whose arrival is still to be found
	for _, s := range servers {
		created[s.ID] = s.Created
	}
	limit := min(max(4*len(servers), minMovesPage), maxMovesPage)
	query := url.Values{"host": {host}, "limit": {strconv.Itoa(limit)}}
	return c.completeMigrations(ctx, "list migration records of "+host, query, time.Time{}, func(page []migration) bool {
		for _, m := range page {
			if m.Source != host {
				delete(created, m.Instance)
			}
		}
		maps.DeleteFunc(created, func(_ string, at time.Time) bool {
			return len(page) > 0 && page[len(page)-1].Created.Before(at.Add(-creationMargin))
		})
		return len(created) == 0
	})
}

// GuestSearch applies the rule of this file to the instances of one host. Host and Died are as in
// Client.LiveMigrations. The functions fetch the evidence about one instance.
type GuestSearch struct {
	Host string
	Died time.Time

	AllocatedHosts func(ctx context.Context, id string) ([]string, error)
	ActionLog      func(ctx context.Context, id string) (ActionLog, error)
	Server         func(ctx context.Context, id string) (Server, error)
}

// Run returns the result of Client.LiveMigrations. moves are the migration records from and to the host. Evidence that
// cannot be fetched proves nothing, so its instance stays in doubt, and holds up no other. Run fails only if ctx ends.
func (s GuestSearch) Run(ctx context.Context, servers []Server, moves []Migration) (map[string]Migration, error) {
	departures := s.departures(servers, moves)
	ids := slices.Sorted(maps.Keys(departures))
	results := make([]*Migration, len(ids))
	placement, cancel := context.WithTimeout(ctx, showTimeout) // for all: in some clouds only Nova can reach it
	defer cancel()
	parallel.Each(ids, showConcurrency, func(n int, id string) {
		results[n] = s.examine(ctx, placement, departures[id])
	})
	found := map[string]Migration{}
	for _, m := range results {
		if m != nil {
			found[m.Instance] = *m
		}
	}
	return found, ctx.Err()
}

// departures returns, by instance and newest first, the live migrations from the host that may have switched the guest
// over since the instance last arrived there. A later attempt that failed does not bring a guest back, so it hides no
// earlier one.
func (s GuestSearch) departures(servers []Server, moves []Migration) map[string][]Migration {
	here := make(map[string]bool, len(servers))
	for _, server := range servers {
		here[server.ID] = true
	}
	departures := map[string][]Migration{}
	for _, m := range slices.SortedFunc(slices.Values(moves), func(a, b Migration) int { return b.ID - a.ID }) {
		switch {
		case m.Source != s.Host: // Nova had the instance elsewhere, so it knew of all earlier moves
			delete(here, m.Instance)
		case here[m.Instance] && m.MayHaveSwitched():
			departures[m.Instance] = append(departures[m.Instance], m)
		}
	}
	return departures
}

// examine returns the newest of an instance's departures that the evidence does not rule out, or nil. placement is the
// context of the query to placement.
func (s GuestSearch) examine(ctx, placement context.Context, departures []Migration) *Migration {
	newest := departures[0]
	if newest.Copying() && newest.InterruptedAt(s.Died) { // nothing has happened since
		return &newest
	}
	// The instance's allocation is on the destination from the start. Only a rollback returns it (_revert_allocation),
	// or an operator who repairs the instance.
	if hosts, err := s.AllocatedHosts(placement, newest.Instance); err == nil && slices.Contains(hosts, s.Host) {
		departures = slices.DeleteFunc(departures, func(m Migration) bool { return !slices.Contains(hosts, m.Dest) })
	}
	if len(departures) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, showTimeout)
	defer cancel()
	log, _ := s.ActionLog(ctx, newest.Instance) // without it, no action proves anything
	at := slices.IndexFunc(departures, func(m Migration) bool {
		return !log.failedBeforeCopy(m) && (m.InterruptedAt(s.Died) || !log.startedOnSourceSince(m))
	})
	if at < 0 || s.hasLeft(ctx, newest.Instance) {
		return nil
	}
	return &departures[at]
}

// hasLeft reports whether an instance has left the host since it was listed, as happens during a drain.
func (s GuestSearch) hasLeft(ctx context.Context, id string) bool {
	server, err := s.Server(ctx, id)
	return errors.Is(err, ErrNotFound) || err == nil && !server.Partial && !strings.EqualFold(server.Host, s.Host)
}

// MayHaveSwitched reports whether the record is of a live migration whose status allows that the guest has moved.
// Only a rollback sets failed or cancelled (_rollback_live_migration), and no guest moves before running.
func (m Migration) MayHaveSwitched() bool {
	return m.Live && m.Dest != "" && (m.Copying() || m.Status == StatusError || m.Status == StatusCompleted)
}

// Copying reports whether, according to its record, a live migration is copying the guest's memory.
func (m Migration) Copying() bool { return m.Status == StatusRunning || m.Status == StatusPostCopy }

// MaxLiveMigrationAge is how long a live migration may take. An older record is from an earlier failure of the host.
const MaxLiveMigrationAge = 24 * time.Hour

// InterruptedAt reports whether a live migration may have been in progress when its source failed, at died or later. A
// guest that has been started on the source since then may be the second one.
func (m Migration) InterruptedAt(died time.Time) bool {
	if m.Copying() {
		return !m.Created.Before(died.Add(-MaxLiveMigrationAge))
	}
	return m.Status == StatusError && !m.Updated.Before(died)
}

// failedBeforeCopy reports whether the events show that the conductor gave a live migration up, or that the destination
// could not prepare for it (nova/conductor/manager.py, _live_migrate; nova/compute/manager.py, pre_live_migration).
func (a ActionLog) failedBeforeCopy(m Migration) bool {
	n := a.indexOf(m)
	if n < 0 || m.Status != StatusError {
		return false
	}
	events, _ := a.Events(n) // none if the query fails
	// The conductor creates the record during its event, which rules out the action of another attempt.
	at := slices.IndexFunc(events, func(e ActionEvent) bool {
		return strings.HasPrefix(e.Name, "conductor_") && !e.Started.After(m.Created) && !e.Finished.Before(m.Created)
	})
	return at >= 0 && (events[at].failed() || slices.ContainsFunc(events, func(e ActionEvent) bool {
		return e.Name == "compute_pre_live_migration" && e.failed()
	}))
}

// startsGuest lists the actions after whose success a guest runs on the host that has carried them out.
var startsGuest = []string{"start", "reboot", "rebuild", "resume", "unpause", "rescue", "unrescue", "unshelve"}

// startedOnSourceSince reports whether the source has successfully started the guest since a live migration ended.
// After a completed one, that guest is the second, unless the instance was shelved in between, which no record shows.
func (a ActionLog) startedOnSourceSince(m Migration) bool {
	for n, one := range a.Actions {
		counts := slices.Contains(startsGuest, one.Name) && (m.Status != StatusCompleted || one.Name == "unshelve")
		if !counts || !one.Started.After(m.Created) || !one.Started.After(m.Updated) {
			continue
		}
		events, _ := a.Events(n) // none if the query fails
		if slices.ContainsFunc(events, func(e ActionEvent) bool {
			return e.byCompute() && e.Result == "Success" && e.Host == m.Source
		}) {
			return true
		}
	}
	return false
}

// RemoveGuestCommand returns the commands that power off an instance's guest, and remove its definition: Nova also finds a
// guest that is defined and does not run (nova/virt/libvirt/driver.py, instance_exists).
func RemoveGuestCommand(instance string) string {
	return fmt.Sprintf("virsh destroy %s; virsh undefine --nvram %[1]s", instance)
}

// UndefineCommand returns the command that removes an instance's domain which is shut off. It deletes no disk, and keeps
// the variables of a UEFI guest, whose file may be on a shared storage.
func UndefineCommand(instance string) string { return "virsh undefine --keep-nvram " + instance }

// FindGuestAdvice returns the steps for an instance whose guest a live migration may have left on dest. That guest may
// be serving its users, and may have the only current copy of a local disk, so no step destroys it.
func FindGuestAdvice(dest, instance string) string {
	return record.Steps(fmt.Sprintf("On %s: virsh domstate %s", dest, instance),
		"If that finds a guest, start no other: see 'Live migrations' in the manual.")
}

// findGuestStep matches the first step of FindGuestAdvice.
var findGuestStep = regexp.MustCompile(`On (\S+): virsh domstate ([0-9a-f-]{36})`)

// AnswerFindGuestAdvice puts the sentence that answer returns, if any, before each FindGuestAdvice in a text. The text
// may come from a record, whose owner need not have the answer. The command stays, because the later steps refer to it.
func AnswerFindGuestAdvice(text string, answer func(host, instance string) string) string {
	return findGuestStep.ReplaceAllStringFunc(text, func(step string) string {
		match := findGuestStep.FindStringSubmatch(step)
		return strings.TrimSpace(answer(match[1], match[2]) + " " + step)
	})
}

// CautionBeforeRemoval returns the step that precedes RemoveGuestCommand, or "" if an instance has no volume. That
// command leaves the block devices of volumes on the host: see instancemonitor.BlockDevice.
func CautionBeforeRemoval(s Server) string {
	if len(s.Volumes) == 0 {
		return ""
	}
	return "With volumes on iSCSI or FC, read 'Leftover guests' in the manual first."
}
