package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/e2e/plane"
)

var leftoverCount = regexp.MustCompile(`The guests of (\d+) instances probably run`)

// TestOwnerDiesInWideWave has the owner's controller take its part of the control plane with it, while a whole host is
// being rebuilt. The day fails as soon as an instance runs twice.
func TestOwnerDiesInWideWave(t *testing.T) {
	lab.RequireRoot(t)
	day := plane.WideWave
	c := startLabWith(t, day.Options())
	c.setParameter("max_per_destination", strconv.Itoa(day.Wave/len(day.Healthy())))
	d := c.beginDay(day)

	// The operator comes when status has counted all that are down, or five minutes after the alert.
	var s plane.State
	var retriedAt time.Time
	needsRetry := func(s plane.State) bool {
		return strings.Contains(s.Source.WaitingFor, "nova-evac retry") && time.Since(retriedAt) > 30*time.Second
	}
	asksForProcedure := func(s plane.State) bool {
		count := leftoverCount.FindStringSubmatch(s.Source.WaitingFor)
		return count != nil && (count[1] == strconv.Itoa(len(s.Down)) || d.run.Elapsed() > s.FirstAlert+5*time.Minute)
	}
	for !asksForProcedure(s) {
		s = d.await(d.aidedLimit(), func(s plane.State) bool { return s.AllRan > 0 || needsRetry(s) || asksForProcedure(s) })
		if s.AllRan > 0 {
			t.Fatal("all rebuilds have outlasted the controller, so there was nothing to heal")
		}
		d.retryIfAsked(s)
		retriedAt = time.Now()
	}

	removed, missed := d.removeLeftoverGuests(day.Source)
	if len(missed) > 0 {
		t.Errorf("guests that the procedure has missed: got %v, want none", missed)
	}
	d.Logf("%4.0f s  the procedure has removed the guests of %d of the %d instances that were down",
		d.run.Elapsed().Seconds(), len(removed), len(s.Down))
	d.await(d.aidedLimit(), func(s plane.State) bool {
		return !slices.ContainsFunc(s.Down, func(id string) bool { return removed[id] != "" })
	})
	d.followAdvice()
}

// leftoverProcedure returns the commands of the manual's steps for a failed host, without those for block devices.
func (c *cluster) leftoverProcedure(host string) (hold, look, remove, resume string) {
	c.Helper()
	page, err := os.ReadFile("../../docs/recovery.md")
	c.must(err)
	_, section, _ := strings.Cut(string(page), "\n## Leftover guests\n")
	section, _, _ = strings.Cut(strings.ReplaceAll(section, "HOST", host), "\n## ")
	steps := regexp.MustCompile(`(?m)(?:^ {7,}\S.*\n)+`).FindAllString(section, -1)
	if len(steps) != 5 {
		c.Fatalf("commands of the procedure: got %q, want 5", steps)
	}
	return steps[0], steps[1], steps[2], steps[4]
}

// fakeLibvirt stands in for the ssh and the libvirt that the lab's fake hypervisors lack. It prints each call of virsh.
const fakeLibvirt = `ssh() { (at=$2; eval "$3"); }; virsh() { echo "virsh on $at: $*"; }` + "\n"

var undefined = regexp.MustCompile(`virsh on (\S+): destroy (\S+)\nvirsh on \S+: undefine --nvram \S+\n`)

// removeLeftoverGuests follows "Leftover guests" of docs/recovery.md on a controller. It returns, by instance, the hosts
// of the guests that it has removed, and the instances in error whose guests it has not.
func (d controlPlaneDay) removeLeftoverGuests(host string) (removed map[string]string, missed []string) {
	d.Helper()
	typeIn := func(command string) string {
		d.Helper()
		out, err := d.Exec(d.Context(), d.day.Witness(), "sh", "-ec", fakeLibvirt+command)
		d.Logf("%4.0f s  an operator types:\n%s%s", d.run.Elapsed().Seconds(), command, out)
		d.must(err)
		return out
	}
	hold, look, remove, resume := d.leftoverProcedure(host)
	typeIn(hold)
	hasToBeginAgain := false
	d.must(lab.Wait(d.Context(), 10*time.Minute, "status to call the removal safe", func(context.Context) error {
		shown := typeIn(look)
		hasToBeginAgain = strings.Contains(shown, "Begin again")
		if !hasToBeginAgain && !strings.Contains(shown, "It is safe") {
			return errors.New("it does not")
		}
		return nil
	}))
	if hasToBeginAgain {
		typeIn(resume)
		d.await(d.aidedLimit(), func(s plane.State) bool { return leftoverCount.MatchString(s.Source.WaitingFor) })
		return d.removeLeftoverGuests(host)
	}

	removed, byHost := map[string]string{}, map[string][]string{}
	for _, call := range undefined.FindAllStringSubmatch(typeIn(remove), -1) {
		on, id := call[1], call[2]
		removed[id], byHost[on] = on, append(byHost[on], id)
	}
	leftovers := d.guestsInError(host)
	for id, on := range removed {
		if at, isIdle := leftovers[id]; !isIdle || at != on && at != "" {
			d.Fatalf("the procedure removes %s from %s; want one of the instances in error %v", id, on, leftovers)
		}
		delete(leftovers, id)
	}
	for _, on := range slices.Sorted(maps.Keys(byHost)) {
		d.must(d.SetKnob(on, "undefine", strings.Join(byHost[on], " ")))
	}
	typeIn(resume)
	maps.DeleteFunc(leftovers, func(_, on string) bool { return on == "" })
	return removed, slices.Sorted(maps.Keys(leftovers))
}

// guestsInError returns the instances that Nova's database has idle and in error on the failed host, each with the host
// of its guest, or "".
func (d controlPlaneDay) guestsInError(host string) map[string]string {
	d.Helper()
	rows, err := d.Query(d.Context(), d.day.Witness(), fmt.Sprintf(
		"select uuid from instances where host = '%s' and vm_state = 'error' and task_state is null", host))
	d.must(err)
	leftovers := map[string]string{}
	for _, row := range rows {
		leftovers[row[0]] = ""
	}
	for _, on := range d.day.Healthy() {
		running, err := d.Guests(on)
		d.must(err)
		for id := range leftovers {
			if running[id] {
				leftovers[id] = on
			}
		}
	}
	return leftovers
}
