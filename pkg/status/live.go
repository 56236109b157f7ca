package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// Live is the state of a continuously updated view of hosts. The zero value is ready to use.
type Live struct {
	pace  Pace
	hosts []Host
	// gone holds the last status of the hosts that are no longer listed.
	gone []Host
}

// Saw updates the view with the current status of the hosts.
func (l *Live) Saw(hosts []Host, now time.Time) {
	l.pace = l.pace.Saw(hosts, now)
	l.gone = slices.DeleteFunc(append(l.gone, l.hosts...), func(h Host) bool {
		_, there := find(hosts, h.Host)
		return there
	})
	l.hosts = hosts
}

// Picture renders the view: each host's progress, rate and owner, and what an operator has to do.
func (l *Live) Picture(view Viewer) string {
	var parts []string
	switch {
	case len(l.hosts) > 0:
		parts = append(parts, screen.Heading(Summary(l.hosts, l.pace, view), view.Terminal))
	case len(l.gone) == 0:
		const later = " A failed host appears here once the cluster has fenced it."
		parts = append(parts, screen.Note(Summary(nil, l.pace, view)+later, view.Terminal))
	}
	for _, h := range withoutRepetitions(urgentFirst(l.hosts, view.Now)) {
		parts = append(parts, l.picture(h, view))
	}
	for _, h := range l.gone {
		parts = append(parts, screen.Note(gone(h), view.Terminal))
	}
	if notes := Notes(l.hosts, view); notes != "" {
		parts = append(parts, notes)
	}
	return strings.Join(parts, "\n")
}

func (l *Live) picture(h Host, view Viewer) string {
	host, head := screen.OneLine(h.Host), ""
	if both := host + " " + view.phase(h); view.Width == 0 || screen.Width(both) <= view.Width {
		head = view.Paint(screen.Bold, host) + " " + view.Paint(phaseStyle(h), view.phase(h)) + "\n"
	} else {
		head = screen.Note(both, view.Terminal)
	}
	if h.Total > 0 && h.Phase != Unfenced {
		head += screen.Indent + bar(h, view.Terminal) + "\n"
	}
	return head +
		screen.Indented(strings.Join(l.pace.progress(h, view.Now), ", "), screen.Plain, view.Terminal) +
		screen.Indented(strings.Join(circumstances(h, view.Now), ", "), screen.Plain, view.Terminal) +
		withArrivalsOf(h, advice(h, view)+instances(h, view), view)
}

// bar renders a progress bar of a host's instances: # for moved, x for skipped.
func bar(h Host, terminal screen.Terminal) string {
	const widest = 50 // a wider bar shows nothing more
	counts := fmt.Sprintf("%d of %d", h.Done, h.Total)
	width := widest
	if terminal.Width > 0 {
		width = min(widest, terminal.Width-len(screen.Indent)-len("[] ")-len(counts)-len(" 100%"))
	}
	if width < 4 {
		return screen.Abridge(counts, max(terminal.Width-len(screen.Indent), 1))
	}
	done := width * min(h.Done, h.Total) / h.Total
	skipped := min(width*h.Skipped/h.Total, width-done)
	return fmt.Sprintf("[%s%s%s] %s %3d%%", terminal.Paint(screen.Green, strings.Repeat("#", done)),
		strings.Repeat("-", width-done-skipped), terminal.Paint(screen.Yellow, strings.Repeat("x", skipped)), counts,
		100*h.Done/h.Total)
}

// progress describes the evacuation rate, the remaining time, and the failed and skipped instances.
func (p Pace) progress(h Host, now time.Time) []string {
	var parts []string
	if left, known := p.remaining(h, now); known {
		speed := fmt.Sprintf("%.0f per minute", p.perMinute(h, now))
		if perMinute := p.perMinute(h, now); perMinute < 1 {
			speed = fmt.Sprintf("%.0f per hour", 60*perMinute)
		}
		parts = append(parts, speed, "about "+roughly(left)+" left")
	}
	switch {
	case h.Failed == 0:
	case h.Phase == record.Returning:
		parts = append(parts, fmt.Sprintf("%d not running", h.Failed))
	default:
		parts = append(parts, fmt.Sprintf("%d failed and being retried", h.Failed))
	}
	if h.Skipped > 0 {
		parts = append(parts, fmt.Sprintf("%d remain on the host", h.Skipped))
	}
	return parts
}

// circumstances describes a host's owner, how long it has been down, and its power state.
func circumstances(h Host, now time.Time) []string {
	switch h.Phase {
	case Asked:
		return []string{"lost " + ago(now, h.Since)}
	case Unprotected, Guests:
		return []string{"detected " + ago(now, h.Since)}
	case Unfenced:
		if h.Cause != "" && h.Cause != FencingFailed {
			return []string{"detected " + ago(now, h.Since)}
		}
		return []string{"fencing failed " + ago(now, h.Since), "last attempt " + ago(now, h.Updated)}
	}
	var parts []string
	switch {
	case h.Owner != "":
		parts = append(parts, "handled by "+h.Owner)
	case h.inProgress():
		parts = append(parts, "not claimed by a controller yet")
	}
	if h.Gen > 0 && h.Cause != Rebooted {
		parts = append(parts, "fenced "+ago(now, h.Since))
	}
	power := map[string]string{"off": "off", "on": "powered on", "running": "nova-compute is running"}
	if text := power[h.Power]; text != "" {
		parts = append(parts, text)
	}
	if !h.Updated.IsZero() {
		parts = append(parts, "updated "+ago(now, h.Updated))
	}
	return parts
}

// gone explains why a host is no longer listed, and what can be done now.
func gone(h Host) string {
	host := screen.OneLine(h.Host)
	switch h.Phase {
	case Unprotected:
		return host + ": no longer unprotected"
	case Draining:
		return host + ": no longer being drained"
	case Guests:
		return host + ": its guests no longer need an operator"
	case Unfenced:
		return host + ": it has now been fenced, or is back online"
	case Verifying:
		return host + ": the verification of its instances has ended; 'nova-evac report " + host + "' has the results"
	case Asked:
		return host + ": it is reachable again, or has now been fenced"
	}
	return host + ": its record is gone: it returned to service, or was forgotten; " +
		"'nova-evac report " + host + "' shows the timeline"
}
