package status

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/screen"
)

const (
	nobody    = "Nothing to do. No compute host is down, or being evacuated."
	noRecords = "No host has a record. Without a supervisor on this machine, it is not known whether a host is lost."
	noQuorum  = "YOU HAVE TO ACT: this part of the cluster has no quorum, and evacuates nothing. " +
		"First look at the status on another controller. If none has quorum, start the controllers that are down."
)

// sum adds up what the summary says of hosts.
type sum struct {
	toAct     []string // hosts that need an operator
	deferred  bool     // instances are down, and wait because an operator or a user has chosen so
	unknown   bool     // a host is returning whose instances were never counted
	spared    []string // hosts in their grace period before fencing
	down      int      // instances
	mayRun    int      // instances of which nobody knows whether they run
	mayRunOn  []string // their hosts
	downOn    []string // hosts with instances that are down
	uncounted []string // hosts whose instances nobody has counted yet
	// back is how long it takes until the last instance is back, if that is known.
	back      time.Duration
	backKnown bool
	// waits is true if a host waits for something. Its own lines say until when.
	waits bool
}

func sumOf(hosts []Host, pace Pace, now time.Time) sum {
	s := sum{backKnown: true}
	for _, h := range hosts {
		name := screen.Abridge(screen.OneLine(h.Host), screen.Widest)
		if h.Host == record.AllHosts {
			name = "all hosts"
		}
		if h.NeedsOperator(now) {
			s.toAct = append(s.toAct, name)
		}
		down, counted := h.down()
		s.deferred = s.deferred || h.UrgencyAt(now) == record.Deferred && (down > 0 || !counted)
		s.unknown = s.unknown || h.Phase == record.Returning && h.Total == 0
		switch {
		case h.Phase == Asked:
			s.spared = append(s.spared, name)
		case counted && h.mayRun():
			s.mayRun += down
			s.mayRunOn = append(s.mayRunOn, name)
		case !counted:
			s.uncounted = append(s.uncounted, name)
		case down > 0:
			s.down += down
			s.downOn = append(s.downOn, name)
		}
		back, known := pace.remaining(h, now)
		known = known && h.Skipped == 0 && !h.NeedsOperator(now)
		if known {
			s.back = max(s.back, back)
		}
		s.backKnown = s.backKnown && (known || counted && down == 0)
		s.waits = s.waits || !h.underWay()
	}
	return s
}

// Summary tells somebody who was woken: do I have to act, what is down, and when is it back?
func Summary(hosts []Host, pace Pace, view Viewer) string {
	switch {
	case view.NoQuorum:
		return noQuorum
	case len(hosts) == 0 && view.NoSupervisor:
		return noRecords
	case len(hosts) == 0:
		return nobody
	}
	s := sumOf(hosts, pace, view.Now)
	says := "Nothing to do."
	switch {
	case len(s.toAct) > 0:
		says = fmt.Sprintf("YOU HAVE TO ACT for %s.", some(s.toAct))
	case s.deferred:
		says = "Waiting, as configured."
	}
	if len(s.spared) > 0 {
		says += fmt.Sprintf(" Unreachable, and probed before fencing: %s; instances there may still run.", some(s.spared))
	}
	if s.mayRun > 0 {
		says += fmt.Sprintf(" Nobody knows whether %s of %s run.", instancesOf(s.mayRun), some(s.mayRunOn))
	}
	switch {
	case len(s.downOn)+len(s.uncounted) == 0 && (s.mayRun+len(s.spared) > 0 || s.unknown):
		return says
	case len(s.downOn)+len(s.uncounted) == 0:
		return says + " No instances are down."
	case len(s.downOn) == 0:
		says += fmt.Sprintf(" The instances of %s are down", some(s.uncounted))
	default:
		says += fmt.Sprintf(" Down: %s of %s", instancesOf(s.down), some(s.downOn))
		if len(s.uncounted) > 0 {
			says += ", and all of " + some(s.uncounted)
		}
	}
	switch {
	case s.backKnown:
		return says + ", back in about " + roughly(s.back) + "."
	case len(s.toAct) > 0: // for how long depends on the operator
		return says + "."
	case s.waits:
		return says + "; see below until when."
	case len(s.uncounted) == 0:
		return says + "; they are being started on other hosts."
	}
	return says + "; how long is not known yet."
}

func instancesOf(n int) string {
	if n == 1 {
		return "1 instance"
	}
	return fmt.Sprintf("%d instances", n)
}

func some(hosts []string) string { return hostname.Abridged(hosts, 3) }

// roughly is a duration without a precision that nobody can know.
func roughly(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(max(d.Round(5*time.Second), 5*time.Second).Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Round(time.Minute).Minutes()))
	}
	d = d.Round(time.Minute)
	return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
}
