package site

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// This file has the operator and the judge of TestOperations.

// command is one that status offers, at the end of a line.
var command = regexp.MustCompile(`: ((?:nova-evac|crm) [^|]*[^| ])`)

// adviceOf returns the first command of a page, or "" if the host needs no operator or status offers no command.
func adviceOf(h status.Host) string {
	text := h.WaitingFor
	if c := h.ConcernAt(time.Now()); c.OfArrivals { // the host's own status is no part of that page
		text = c.Text
	}
	match := command.FindStringSubmatch(text)
	if match == nil || h.Host == "" || !h.NeedsOperator(time.Now()) {
		return ""
	}
	return strings.Replace(match[1], "nova-evac admit", "nova-evac admit --yes", 1)
}

// readStatus returns what status lists on the first controller that answers, and that controller.
func (d *day) readStatus(ctx context.Context) (hosts []status.Host, on string) {
	for _, controller := range controllers {
		out, err := d.exec(ctx, 10*time.Second, controller, "nova-evac status --output json 2>/dev/null")
		if err == nil && json.Unmarshal([]byte(out), &hosts) == nil {
			return hosts, controller
		}
	}
	return nil, ""
}

// followUp is what a page says to run once its host is back.
var followUp = regexp.MustCompile(`Once it is back[^:]*: (nova-evac [^|]*[^| ])`)

// operate is an operator who runs the first command of each page that has lasted half a minute.
func (d *day) operate(ctx context.Context) {
	const reaction = 30 * time.Second
	var before []string
	for pause(ctx, reaction) == nil {
		hosts, controller := d.readStatus(ctx)
		var now []string
		for _, h := range hosts {
			advice := adviceOf(h)
			// The page about silent hosts first says to check the network, and the operator finds the cause there.
			if advice == "" || h.Cause == status.Silent || slices.Contains(now, advice) {
				continue
			}
			if now = append(now, advice); !slices.Contains(before, advice) {
				d.note("status says of %s: %s", h.Host, h.WaitingFor)
				continue
			}
			d.runAdvice(ctx, controller, advice)
			if match := followUp.FindStringSubmatch(h.WaitingFor); match != nil {
				d.locked(func() { d.followUps[h.Host] = match[1] })
			}
		}
		before = now
		d.followUp(ctx)
	}
}

// followUp runs what the pages have said to do when a host is back, for each host that no operation is at work on.
func (d *day) followUp(ctx context.Context, done ...string) {
	var due []string
	d.locked(func() {
		for host, command := range d.followUps {
			if !d.busy[host] || slices.Contains(done, host) {
				due = append(due, command)
				delete(d.followUps, host)
			}
		}
	})
	for _, command := range due {
		_, controller := d.readStatus(ctx)
		d.runAdvice(ctx, controller, command)
	}
}

func (d *day) runAdvice(ctx context.Context, controller, command string) {
	out, err := d.exec(ctx, 20*time.Second, controller, withInput("y", command)) // then Ctrl-C
	d.note("the operator runs %q: %s", command, cmp.Or(strings.TrimSpace(out), fmt.Sprint(err)))
}

// unpagedLimit is how long a guest may be off without a page. It covers a normal boot, and the start of its guests.
const unpagedLimit = 7 * time.Minute

// judge looks for harm. Of nova-evac it reads only whether somebody is paged.
type judge struct {
	*day
	cuts, ons map[string]int
	// unpagedSince is since when each guest has been off while nobody was paged for its host.
	unpagedSince map[string]time.Time

	cutsAtStart int
	paged       map[string]bool // the hosts that are being paged for
	pages       int
	longest     time.Duration
}

func newJudge(d *day) *judge {
	j := &judge{day: d, cuts: d.powerCuts(), ons: map[string]int{}, unpagedSince: map[string]time.Time{}}
	for _, node := range allMachines {
		j.ons[node], _ = d.PowerOns(node)
	}
	return j
}

func (j *judge) String() string {
	return fmt.Sprintf("no harm; %d pages; a guest was off without one for at most %v; "+
		"Pacemaker's own power cuts at the cluster's start: %d", j.pages, j.longest.Round(time.Second), j.cutsAtStart)
}

// watch returns the first harm, or nil when ctx ends.
func (j *judge) watch(ctx context.Context) error {
	for pause(ctx, 2*sampleInterval) == nil {
		if err := j.check(ctx); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

func (j *judge) check(ctx context.Context) error {
	return errors.Join(j.checkPower(), j.checkGuests(ctx))
}

// checkDaemons fails if one of Pacemaker's daemons has crashed. The cluster may survive that, or fence the controller.
// A daemon that hangs and is killed does not count: a host's power loss can cause that (known-problems.md).
func (j *judge) checkDaemons(ctx context.Context) error {
	const script = `log=/var/log/pacemaker/pacemaker.log
test -s "$log"
! grep -E 'pacemaker-[a-z]+\[[0-9]+\] terminated with signal (6|11) ' "$log"`
	for _, controller := range controllers {
		if out, err := j.exec(ctx, 10*time.Second, controller, script); err != nil {
			return fmt.Errorf("look for crashes of Pacemaker on %s: %w: %s", controller, err, out)
		}
	}
	return nil
}

// checkPower reads the BMCs' log. A machine that has failed is off already, so each cut hits a healthy one.
func (j *judge) checkPower() error {
	for _, node := range allMachines {
		cuts, cutsErr := j.PowerCuts(node)
		ons, onsErr := j.PowerOns(node)
		var starting, switchedOff bool
		j.locked(func() { starting, switchedOff = j.clusterStarts, j.switchedOff[node] })
		switch {
		case cutsErr != nil || onsErr != nil:
			return errors.Join(cutsErr, onsErr)
		case cuts > j.cuts[node] && !starting:
			return fmt.Errorf("%s was healthy, and has been powered off", node)
		case ons > j.ons[node] && switchedOff:
			return fmt.Errorf("%s was shut down by an operator, and has been powered on", node)
		}
		j.cutsAtStart += cuts - j.cuts[node]
		j.cuts[node], j.ons[node] = cuts, ons
	}
	return nil
}

func (j *judge) checkGuests(ctx context.Context) error {
	report, reportErr := j.cloud.Check(ctx)
	state, stateErr := j.cloud.State(ctx)
	if err := errors.Join(reportErr, stateErr); err != nil {
		return err
	}
	if len(report.Breaches) > 0 {
		return fmt.Errorf("%+v", report.Breaches)
	}
	hosts, controller := j.readStatus(ctx)
	known := j.notePages(hosts)
	for _, i := range state.Instances {
		var mayLoseDisk, isIntruder bool
		j.locked(func() {
			own, inMaintenance := j.maintained[i.Host]
			mayLoseDisk = j.mayLoseDisk[i.ID]
			isIntruder = inMaintenance && !slices.Contains(own, i.ID)
		})
		since := j.unpagedSince[i.ID]
		switch {
		case isIntruder:
			return fmt.Errorf("%s was put on %s, which is in maintenance", i.Name, i.Host)
		case i.Blank && !mayLoseDisk:
			return fmt.Errorf("%s has lost its disk, although its host had not failed; it ran on %v", i.Name, i.RanOn)
		case len(i.GuestsOn) > 0, known[i.Host], controller == "": // the site's own monitoring notices a dead cluster
			delete(j.unpagedSince, i.ID)
		case since.IsZero():
			j.unpagedSince[i.ID] = time.Now()
		case time.Since(since) > unpagedLimit:
			return fmt.Errorf("%s of %s has been off for %v, and nobody is paged: %+v", i.Name, i.Host, unpagedLimit, hosts)
		default:
			j.longest = max(j.longest, time.Since(since))
		}
	}
	return nil
}

// notePages counts the new pages. It returns the hosts that page, or for which the operator has chosen to wait.
func (j *judge) notePages(hosts []status.Host) (known map[string]bool) {
	paged, known := map[string]bool{}, map[string]bool{}
	for _, h := range hosts {
		paged[h.Host] = paged[h.Host] || h.NeedsOperator(time.Now())
		known[h.Host] = paged[h.Host] || h.Reason == record.ReasonMaintenance
		if paged[h.Host] && !j.paged[h.Host] {
			j.pages++
		}
	}
	j.paged = paged
	return known
}
