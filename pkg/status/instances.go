package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// WithInstances returns the host with its instances. removal says whether their leftover guests may be removed.
func (h Host) WithInstances(instances []Instance, removal record.Removal) Host {
	h.Instances, h.GuestRemoval = slices.Clone(instances), removal
	for n, i := range h.Instances {
		h.Instances[n].Removable = i.GuestOn != "" && removal == record.RemovalSafe
	}
	return h
}

// withInstancesOf returns the host with the instances that were listed under another owner or hold. That list does not
// show whether a guest may be removed now.
func (h Host) withInstancesOf(other Host) Host {
	h.Instances, h.InstancesError = slices.Clone(other.Instances), other.InstancesError
	for n := range h.Instances {
		h.Instances[n].Removable = false
	}
	if other.GuestRemoval != "" && h.Phase == Held {
		h.GuestRemoval = record.RemovalWaits
	}
	return h
}

// states lists the instance states with their labels, the most urgent first. A row with a cause applies only to that.
var states = []struct {
	state record.InstanceState
	cause record.InstanceCause
	label string
	style screen.Style
}{
	{record.InstanceFailed, record.CauseLeftoverGuest, "leftover", screen.Red},
	{record.InstanceFailed, record.CauseHealing, "healing", screen.Yellow},
	{record.InstanceFailed, "", "failed", screen.Red},
	{record.InstanceRebuilding, record.CauseOverdue, "overdue", screen.Red},
	{record.InstanceRebuilding, record.CauseNotBegun, "not begun", screen.Red},
	{record.InstanceUnconfirmed, "", "unconfirmed", screen.Yellow},
	{record.InstanceSkipped, "", "stays", screen.Yellow},
	{record.InstanceRebuilding, "", "starting", screen.Cyan},
	{record.InstanceSent, "", "starting", screen.Cyan},
	{record.InstanceWaiting, "", "queued", screen.Plain},
}

// instances renders the instances that remain on a host, if they were requested.
func instances(h Host, view Viewer) string {
	var b strings.Builder
	if down, _ := h.downWithHost(); view.Instances && len(h.Instances) == 0 && down > 0 {
		b.WriteString(screen.Indented(h.whyNotListed(view), screen.Plain, view.Terminal))
	}
	type row struct {
		Instance
		urgency int
		state   screen.Cell
	}
	var rows []row
	width := 0 // of the state column
	for _, i := range h.Instances {
		r := row{Instance: i, urgency: len(states), state: plain(screen.OneLine(string(i.State)))}
		for n, s := range states {
			if s.state == i.State && (s.cause == "" || s.cause == i.Cause) {
				r.urgency, r.state = n, screen.Cell{Text: s.label, Style: s.style}
				break
			}
		}
		if h.mayRun() && i.State == record.InstanceWaiting {
			r.state = screen.Cell{Text: "may run", Style: screen.Red}
		}
		rows, width = append(rows, r), max(width, screen.Width(r.state.Text))
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.urgency, b.urgency) })
	textWidth := max(view.Width-len(screen.Indent)-width-screen.Gap, 8)
	first := map[string]string{} // name of the first instance with each reason
	for _, r := range rows {
		if r.Name != "" && r.Why != "" {
			if reason := record.Gist(r.Why, r.Name, ""); first[reason] != "" {
				r.Why = "same as " + first[reason]
			} else {
				first[reason] = record.QuoteName(r.Name)
			}
		}
		b.WriteString(view.Row([]screen.Cell{{}, r.state, plain(r.text())}, []int{0, width, textWidth}))
	}
	for _, g := range h.Guests {
		b.WriteString(screen.Indented(g.text(), screen.Plain, view.Terminal))
	}
	for _, line := range commandLines(h.removalAdvice(), view) {
		b.WriteString(screen.Indented(line, screen.Bold, view.Terminal))
	}
	return b.String()
}

// text describes an instance, except for its state.
func (i Instance) text() string {
	text := record.QuoteName(i.Name) + " " + i.ID
	if i.Dest != "" {
		text += ", on " + i.Dest
	}
	if i.GuestOn != "" {
		text += ", guest on " + i.GuestOn
	}
	if i.Began != "" {
		text += ", since " + i.Began
	}
	if i.Why != "" {
		text += ": " + i.Why
	}
	return screen.OneLine(text)
}

func (g Guest) text() string {
	return strings.TrimSpace(fmt.Sprintf("%s on %s: %s. %s", g.ID, g.On, g.Cause, g.Why))
}

// whyNotListed explains why a host with instances that are down has no list of them.
func (h Host) whyNotListed(view Viewer) string {
	inNova := "To list its instances: openstack server list --all-projects --host " + h.Host
	switch {
	case h.Phase == Unfenced: // supervisors only count those
		return inNova
	case h.InstancesError != "":
		return fmt.Sprintf("Its instances cannot be listed (%s).", record.Foreign(h.InstancesError))
	case view.NoSupervisor:
		return "Only a controller whose supervisor runs knows the state of its instances. " + inNova
	}
	return "Its instances are not listed yet. Retry in a few seconds."
}

// removalAdvice says whether the host's leftover guests may be removed, and what to do next.
func (h Host) removalAdvice() []string {
	resume := "nova-evac resume " + h.Host
	if h.mayRun() { // resume alone would evacuate nothing
		resume = fmt.Sprintf("see 'DANGER: risk of split brain' in the manual, because %s is on.", h.Host)
	}
	switch h.GuestRemoval {
	case record.RemovalNeedsHold:
		return []string{"Remove no guest yet: a retry may replace it at any moment. " +
			"To pause the retries: nova-evac hold " + h.Host}
	case record.RemovalWaits:
		return []string{"Remove no guest yet: the last requests have not ended. Repeat this command."}
	case record.RemovalUnconfirmed:
		return []string{"Remove no guest: an unanswered request may still arrive. Begin again when status asks for it. " +
			"Until then: " + resume}
	case record.RemovalSafe:
		return []string{"It is safe to remove the leftover guests now: no retry is under way. Afterwards: " + resume}
	}
	return nil
}
