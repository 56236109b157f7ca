package drain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// Report is the state of a drain, as --output json prints it.
type Report struct {
	Hosts []string `json:"hosts"`
	// WereEnabled are those of the hosts that were not disabled before this run.
	WereEnabled []string `json:"were_enabled"`
	// IsEmpty is true if no guest needs the hosts or is about to, except those that may go down. On the way back,
	// it is true if every guest has returned that has not moved since the drain.
	IsEmpty   bool    `json:"empty"`
	Instances []Entry `json:"instances"`
	// VolumeUsers are the guests, on any host, whose volumes the hosts store. Host is the one that stores the volume.
	VolumeUsers []Entry `json:"volume_users"`
	// HasDoneHarm is true if the drain has stopped because of what its migrations did.
	HasDoneHarm bool `json:"harm"`
	// FailingHosts are those that have made migrations fail, or on which they have done harm.
	FailingHosts []string `json:"failing_hosts"`
	// Spare is nil if the room or the instances of a host are unknown, or the drain was interrupted.
	Spare *Spare `json:"spare,omitempty"`
	// Notes are warnings, such as of facts that are missing.
	Notes []string `json:"notes"`
	// PollErr is set if the last poll has failed.
	PollErr error `json:"-"`

	isWayBack bool
}

// Spare says whether the remaining hosts could absorb the failure of one of them after the drain.
type Spare struct {
	AbsorbsFailure bool `json:"absorbs_failure"`
	// Text says so, and names what is missing. Its wording may change.
	Text string `json:"text"`
}

func (d *Drain) spare() *Spare {
	f := d.forecast
	if f.Room == nil || d.isForecastStale || len(d.unlistedHosts()) > 0 {
		return nil
	}
	if len(f.Losses) == 0 {
		return &Spare{true, "After the drain, the remaining hosts can absorb the failure of any one of them"}
	}
	var losses []string
	for _, l := range f.Losses {
		losses = append(losses, fmt.Sprintf("%d if %s fails", l.Unplaced, l.Host))
	}
	return &Spare{false, fmt.Sprintf("after the drain, the failure of another host would leave instances down: "+
		"%s. Missing: %s", hostname.Abridged(losses, hostname.MaxNamed), forecast.JoinShortages(f.Losses[0].Shortages))}
}

// Entry is the state of one instance.
type Entry struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Host      string `json:"host"`
	State     State  `json:"state"`
	MayGoDown bool   `json:"may_go_down"`
	// HasLocalDisk is true if it has a disk on the host that is not known to be shared.
	HasLocalDisk bool `json:"local_disk"`
	// To is its destination, once Nova has one.
	To    string `json:"to,omitempty"`
	Cause Cause  `json:"cause,omitempty"`
	// Stall is why its migration would not end, or why its first try was aborted.
	Stall Stall `json:"stall,omitempty"`
	// IsForced is true if Nova was asked to force the completion of its migration.
	IsForced bool `json:"forced,omitempty"`
	// WasReset is true if this run has reset the error in which Nova had left it after an abort.
	WasReset bool `json:"reset,omitempty"`
	// Why describes the state, and Choices what an operator can do about it. Their wording may change.
	Why     string `json:"why,omitempty"`
	Choices string `json:"choices,omitempty"`

	progress      string // changes at each poll
	needsSharing  bool   // it waits, and moves only if its undeclared disk turns out to be shared
	mayBeAccepted bool   // a permission to go down would end its blocking
	isOnWayBack   bool
}

// Report returns the state as of the last poll.
func (d *Drain) Report() Report {
	next := decide(d.instances(), d.Parallel)
	r := Report{Hosts: d.Hosts, WereEnabled: d.wereEnabled, IsEmpty: !next.hasDoneHarm, HasDoneHarm: next.hasDoneHarm,
		Instances: []Entry{}, VolumeUsers: []Entry{}, FailingHosts: blamedHosts(next.verdicts),
		Spare: d.spare(), Notes: append([]string{}, d.notes...)}
	var withDisks []string
	waitingWithDisks := 0
	for _, v := range next.verdicts {
		r.Notes = append(r.Notes, without(v.mountWarnings(), r.Notes)...)
		staysOff := v.state == Stays || v.state == GoesDown && v.needsColdMove()
		if staysOff && v.hasLocalDisk && d.back == nil {
			withDisks = append(withDisks, v.QuotedName())
		}
		if v.hasLocalDisk && (v.state == Waiting || v.state == Busy) && !v.isCold() {
			waitingWithDisks++
		}
		if v.wasOnSource || v.state != Moved && v.state != Deleted { // not a stale allocation, nor a migration's
			r.Instances = append(r.Instances, v.entry(d.Now()))
		}
		isAccepted := v.state.isFinal() && v.state != Blocks || v.state == Waiting && v.mayGoDown
		r.IsEmpty = r.IsEmpty && isAccepted
	}
	factsOf := d.cloud.HostFacts()
	for _, u := range d.volumeUsers {
		mayGoDown := d.MayGoDown.Select(u.Server, factsOf(u.Host))
		r.VolumeUsers, r.IsEmpty = append(r.VolumeUsers, u.entry(mayGoDown)), r.IsEmpty && mayGoDown
	}
	switch fault := d.marks.LookError(slices.Sorted(maps.Keys(d.marks))); {
	case waitingWithDisks == 0:
	case fault != "" && !d.CopiesLocalDisks:
		r.Notes = append(r.Notes, unseenDisksWarning(waitingWithDisks, fault))
	default:
		r.Notes = append(r.Notes, localDisksWarning(waitingWithDisks, d.CopiesLocalDisks))
	}
	if len(withDisks) > 0 {
		r.Notes = append(r.Notes, "the local disks of these stopped instances stay behind, and a reinstallation would "+
			"erase them: "+strings.Join(withDisks, ", "))
	}
	for _, host := range r.FailingHosts {
		r.Notes = append(r.Notes, failingHostAdvice(host, slices.Contains(d.Hosts, host)))
	}
	if d.back != nil {
		r.Hosts, r.WereEnabled, r.isWayBack = d.back.homes, []string{}, true
		r.Instances = append(r.Instances, d.back.skipped...)
		r.IsEmpty = r.IsEmpty && len(r.In(Blocks)) == 0
		return r
	}
	for _, host := range d.Hosts {
		if err := d.monitorErrs[host]; err != nil {
			r.IsEmpty = false
			r.Notes = append(r.Notes, fmt.Sprintf("the instance monitor of %s cannot confirm that no guest runs there (%s). "+
				"Repair it, or check 'virsh list' there, and omit --migrate", host, record.Foreign(err.Error())))
		}
	}
	return r
}

func (v verdict) entry(now time.Time) Entry {
	e := Entry{ID: v.ID, Name: cmp.Or(v.Name, v.ID), Host: v.source, State: v.state, MayGoDown: v.mayGoDown, Cause: v.cause,
		HasLocalDisk: v.hasLocalDisk, Stall: v.shownStall(), IsForced: v.force.wasAccepted() || v.hasForceAction,
		WasReset: v.wasReset, isOnWayBack: v.home != ""}
	switch v.state {
	case Waiting:
		if v.isPostponed() {
			e.Why = v.describePostponement()
		} else if v.obstacle != nil {
			e.Cause, e.Why = Cause(v.obstacle.ID), "probably cannot move: "+v.obstacle.Explanation()
		} else if v.isCold() {
			e.Why = "moves by cold migration"
		} else if v.hasLocalDisk {
			e.Why, e.needsSharing = v.outlookOfDisk(), v.choice.keepsDisks
		}
	case Migrating:
		if v.isCold() {
			e.To, e.Why = v.coldDest(), v.describeColdMove()
			break
		}
		e.To, e.Why, e.Choices = v.migration.Dest, v.describeMigration(), v.choicesWhileWaiting()
		if v.migration.Copying() && !v.isElsewhere() {
			e.progress = v.describeProgress(now)
		}
	case Busy:
		e.Why = v.describeTask()
	case Moved:
		e.To, e.Why = v.Host, "to "+cmp.Or(v.Host, "no host")
		if e.IsForced {
			e.Why += ", after Nova was asked to force that"
		} else if v.abort.wasSent() {
			e.Why += ", although Nova was asked to abort that"
		}
	case Stays:
		e.Why = "it has no guest (" + v.VMState + ")"
	case GoesDown:
		e.Why, _ = v.explain()
		if !v.isStartedAfterBoot() && !v.isCold() {
			e.Why += ". It is not started again after the boot"
		}
	case Blocks:
		e.Why, e.Choices = v.explain()
		e.mayBeAccepted = v.mayBeAccepted(v.cause) && !e.isOnWayBack && !v.isCold()
	}
	return e
}

// In returns the entries that have one of the states.
func (r Report) In(states ...State) []Entry {
	return lists.Filter(r.Instances, func(e Entry) bool { return slices.Contains(states, e.State) })
}

func (e Entry) headline() string {
	labels := map[State]string{Blocks: "BLOCKS THE DRAIN", GoesDown: "goes down with the host"}
	if e.isOnWayBack {
		labels[Blocks] = "CANNOT MOVE BACK"
	}
	return fmt.Sprintf("%s: %s (%s) %s", e.Host, record.QuoteName(e.Name), e.ID, cmp.Or(labels[e.State], string(e.State)))
}

// String returns the entry on one line.
func (e Entry) String() string {
	text := e.headline()
	switch {
	case e.To != "":
		text += " " + e.Why
	case e.Why != "":
		text += ": " + e.Why
	}
	return screen.OneLine(text)
}

// PlanText says what is expected of each instance.
func (r Report) PlanText(t screen.Terminal) string {
	rows := [][]string{{"INSTANCE", "HOST", "EXPECTED"}}
	var styles []screen.Style
	moving, staying, undeclared := 0, 0, 0
	for _, e := range r.Instances {
		prefix := map[State]string{Blocks: "cannot move: ", GoesDown: "cannot move: ", Stays: "stays: ",
			Busy: "waits: ", Migrating: "is migrating: "}[e.State]
		text, style := prefix+cmp.Or(e.Why, "moves"), screen.Plain
		switch {
		case e.State == Stays:
		case e.Cause != "" && e.MayGoDown && e.State != Blocks:
			text, style, staying = text+". It may go down", screen.Yellow, staying+1
		case e.Cause != "":
			style, staying = screen.Red, staying+1
		case e.needsSharing:
			style, undeclared = screen.Yellow, undeclared+1
		case !e.State.isFinal():
			moving++
		}
		rows, styles = append(rows, []string{e.Name, e.Host, text}), append(styles, style)
	}
	counts := fmt.Sprintf("%d will move", moving)
	if undeclared > 0 {
		counts += fmt.Sprintf(", %d only with a shared disk", undeclared)
	}
	subject := "Guests on"
	if r.isWayBack {
		subject = "Guests that have left"
	}
	text := screen.Heading(fmt.Sprintf("%s %s: %s, and %d probably cannot.",
		subject, strings.Join(r.Hosts, ", "), counts, staying), t)
	if len(r.Instances) > 0 {
		text += "\n" + screen.Grid(rows, t, styles...) + "\n"
	}
	return text + entriesText(r.VolumeUsers, t) + r.notesText(t)
}

// ProgressLine is the progress on one line, for a log.
func (r Report) ProgressLine() string {
	return screen.OneLine(strings.Join(append([]string{r.counts()}, r.activities()...), " "))
}

// activities says what the drain is waiting for.
func (r Report) activities() (lines []string) {
	for _, e := range r.In(Migrating, Busy) {
		lines = append(lines, record.QuoteName(e.Name)+": "+e.Why+e.progress+".")
	}
	if len(r.In(Waiting, Migrating, Busy)) == 0 && len(r.In(Moved)) > 0 {
		lines = append(lines, "Watching whether they keep running.")
	}
	return lines
}

// ProgressText is the frame of the live view.
func (r Report) ProgressText(t screen.Terminal) string {
	text := screen.Heading(r.counts(), t)
	for _, line := range r.activities() {
		text += screen.Indented(line, screen.Cyan, t)
	}
	if r.PollErr != nil {
		text += screen.Note("cannot refresh: "+r.PollErr.Error(), t)
	}
	return text
}

func (r Report) counts() string {
	all := len(r.Instances) - len(r.In(Stays, Deleted))
	text := fmt.Sprintf("%s: %d of %d guests have moved", strings.Join(r.Hosts, ", "), len(r.In(Moved)), all)
	if r.isWayBack {
		return text + " back."
	}
	return text + "."
}

// ResultText names each guest that has not moved or was harmed, with the cause and the choices.
func (r Report) ResultText(t screen.Terminal) string {
	entries := slices.Concat(r.In(Waiting, Migrating, Busy, GoesDown), r.In(Blocks), r.VolumeUsers)
	if r.isWayBack {
		entries = append(r.In(Stays), entries...)
	}
	var last string
	if r.HasDoneHarm { // the guests that are down must stand out
		entries = slices.DeleteFunc(entries, func(e Entry) bool { return e.Cause == NotTried })
	} else if slices.ContainsFunc(entries, func(e Entry) bool { return e.mayBeAccepted }) {
		last = screen.Note("Instead you may stop an instance, or let it go down with its host: --allow-down ID", t)
	}
	return screen.Heading(r.counts(), t) + entriesText(entries, t) + last + r.notesText(t)
}

func entriesText(entries []Entry, t screen.Terminal) (text string) {
	for _, e := range entries {
		text += screen.Note(e.headline(), t) + screen.Indented(e.Why, screen.Yellow, t) +
			screen.Indented(e.Choices, screen.Plain, t)
	}
	return text
}

func (r Report) notesText(t screen.Terminal) (text string) {
	switch {
	case r.Spare == nil:
	case r.Spare.AbsorbsFailure:
		text = screen.Note(r.Spare.Text+".", t)
	default:
		text = screen.Note("WARNING: "+r.Spare.Text+".", t)
	}
	for _, note := range r.Notes {
		text += screen.Note("WARNING: "+note+".", t)
	}
	return text
}
