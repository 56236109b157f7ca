package drain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/screen"
)

// Report is the state of a drain, as --output json prints it.
type Report struct {
	Hosts []string `json:"hosts"`
	// WereEnabled are those of the hosts that were not disabled before this run.
	WereEnabled []string `json:"were_enabled"`
	// IsEmpty is true if no guest runs on the hosts or is about to, except those that may go down.
	IsEmpty   bool    `json:"empty"`
	Instances []Entry `json:"instances"`
	// Notes name the facts that are missing.
	Notes []string `json:"notes"`
	// PollErr is set if the last poll has failed.
	PollErr error `json:"-"`
}

// Entry is the state of one instance.
type Entry struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Host      string `json:"host"`
	State     State  `json:"state"`
	MayGoDown bool   `json:"may_go_down"`
	// To is its destination, once Nova has one.
	To    string `json:"to,omitempty"`
	Cause Cause  `json:"cause,omitempty"`
	// Why describes the state, and Choices what an operator can do about it. Their wording may change.
	Why     string `json:"why,omitempty"`
	Choices string `json:"choices,omitempty"`

	progress string // changes at each poll
}

// Report returns the state as of the last poll.
func (d *Drain) Report() Report {
	r := Report{Hosts: d.Hosts, WereEnabled: d.wereEnabled, IsEmpty: true, Instances: []Entry{},
		Notes: append([]string{}, d.notes...)}
	for _, v := range decide(d.instances(), d.Parallel).verdicts {
		if v.wasOnSource || v.state != Moved && v.state != Deleted { // not a stale allocation, nor a migration's
			r.Instances = append(r.Instances, v.entry())
		}
		isAccepted := v.state.isFinal() && v.state != Blocks || v.state == Waiting && v.mayGoDown
		r.IsEmpty = r.IsEmpty && isAccepted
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

func (v verdict) entry() Entry {
	e := Entry{ID: v.ID, Name: cmp.Or(v.Name, v.ID), Host: v.source, State: v.state, MayGoDown: v.mayGoDown, Cause: v.cause}
	switch v.state {
	case Waiting:
		if v.obstacle != nil {
			e.Cause, e.Why = Cause(v.obstacle.ID), "probably cannot move: "+v.obstacle.Explanation()
		}
	case Migrating:
		e.To, e.Why = v.migration.Dest, v.describeMigration()
		if v.migration.Copying() && !v.isElsewhere() {
			e.progress = fmt.Sprintf(" (%d%% of its memory, %v)", v.Progress, v.unchanged.Round(time.Second))
		}
	case Busy:
		e.Why = v.describeTask()
	case Moved:
		e.To, e.Why = v.Host, "to "+cmp.Or(v.Host, "no host")
		if v.aborts > 0 {
			e.Why += ", although Nova was asked to abort that"
		}
	case Stays:
		e.Why = "it has no guest (" + v.VMState + ")"
	case GoesDown:
		e.Why, _ = v.explain()
	case Blocks:
		e.Why, e.Choices = v.explain()
	}
	return e
}

func (v verdict) describeMigration() string {
	text := string(cmp.Or(v.migration.Status, "requested"))
	if v.migration.Dest != "" {
		text = "to " + v.migration.Dest + ", " + text
	}
	switch {
	case v.abortErr != nil:
		text += "; the request to abort it has failed (" + nova.MessageOf(v.abortErr) + ")"
	case v.aborts > 0:
		text += "; Nova was asked to abort it"
	}
	return text
}

func (v verdict) describeTask() string {
	switch {
	case v.isElsewhere():
		return "it is arriving"
	case v.Busy():
		return "it has the task " + cmp.Or(v.TaskState, v.VMState)
	}
	return "its guest is off, and Nova has it as active"
}

// stateChoices make an instance active. Each is followed by its ID.
var stateChoices = map[string]string{
	"error":   "If its guest works, run: openstack server set --state active ",
	"rescued": "Have its user end the rescue: openstack server unrescue ",
	"resized": "Have its user confirm the resize: openstack server resize confirm ",
}

// explain returns the cause as a clause, and the choices as sentences.
func (v verdict) explain() (why, choices string) {
	events := "To see what Nova has done: openstack server event list " + v.ID
	byState := cmp.Or(stateChoices[v.VMState], "Find out why: openstack server event list ") + v.ID
	switch v.cause {
	case SecondGuest:
		other := cmp.Or(strings.Join(v.activeOn, ", "), v.doubt.Dest, v.Host, "another host")
		return "it may have a guest on " + other, "Start and move nothing until you know which guest serves its users: " +
			"see 'Live migrations' in the manual. On each host, run: virsh domstate " + v.ID
	case UnknownToNova:
		return "libvirt runs this guest, and Nova does not know it", "To stop it on its host: virsh shutdown " + v.ID
	case Unreadable:
		return "Nova does not show it (" + record.Foreign(v.Fault) + ")", "Check the database of its cell."
	case Paused:
		if v.VMState != "paused" {
			return "libvirt has paused its guest", "To see why, on its host: virsh domstate --reason " + v.ID
		}
		return "it is paused, and repeated migrations can kill such a guest",
			"Have its user unpause it: openstack server unpause " + v.ID
	case WrongState:
		return "its guest runs, and Nova migrates no instance in the state " + v.VMState, byState
	case Refused:
		return "Nova has not begun its migration (" + nova.MessageOf(cmp.Or(v.requestErr, nova.ErrAnswered)) + ")", events
	case Failed:
		return v.explainFailure(byState)
	case Aborted:
		if v.aborts == 0 {
			return "Nova or an operator has aborted its migration", "Check Nova's live_migration_completion_timeout."
		}
		return fmt.Sprintf("its migration took longer than %v, and Nova has aborted it", v.limit),
			"Raise --migration-timeout, or wait until its guest is less busy."
	case StuckMigration:
		return "its migration does not end: " + v.describeMigration(),
			"Check nova-conductor, and nova-compute on both hosts. " + events
	case StuckTask:
		return v.describeTask() + ", and that does not end", events
	case NotTried:
		return "it was not tried, because other migrations from its host do not end", ""
	}
	return "its migration has left it in error on " + v.Host + " (" + record.Foreign(v.FaultCause()) + ")", byState
}

func (v verdict) explainFailure(byState string) (why, choices string) {
	why = "its migration has failed (" + record.Foreign(v.failure) + ")"
	if v.obstacle != nil {
		why += ", probably because " + v.obstacle.Explanation()
	}
	if v.isInError() {
		return why + ". It is in error now", byState
	}
	if v.migration.Dest == "" {
		return why, "Make room, or enable a host that suits it. The logs of nova-scheduler and nova-conductor say more."
	}
	return why, "Remove the cause, or move it with a reboot of its guest: openstack server migrate " + v.ID
}

// In returns the entries that have one of the states.
func (r Report) In(states ...State) []Entry {
	return slices.DeleteFunc(slices.Clone(r.Instances), func(e Entry) bool { return !slices.Contains(states, e.State) })
}

func (e Entry) headline() string {
	labels := map[State]string{Blocks: "BLOCKS THE DRAIN", GoesDown: "goes down with the host"}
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
	moving, staying := 0, 0
	for _, e := range r.Instances {
		prefix := map[State]string{Blocks: "cannot move: ", GoesDown: "cannot move: ", Stays: "stays: ",
			Busy: "waits: ", Migrating: "is migrating: "}[e.State]
		text, style := prefix+cmp.Or(e.Why, "moves"), screen.Plain
		switch {
		case e.Cause != "" && e.MayGoDown && e.State != Blocks:
			text, style, staying = text+". It may go down", screen.Yellow, staying+1
		case e.Cause != "":
			style, staying = screen.Red, staying+1
		case !e.State.isFinal():
			moving++
		}
		rows, styles = append(rows, []string{e.Name, e.Host, text}), append(styles, style)
	}
	text := screen.Heading(fmt.Sprintf("Guests on %s: %d will move, and %d probably cannot.",
		strings.Join(r.Hosts, ", "), moving, staying), t)
	if len(r.Instances) > 0 {
		text += "\n" + screen.Grid(rows, t, styles...) + "\n"
	}
	return text + r.notesText(t)
}

// ProgressText is the frame of the live view.
func (r Report) ProgressText(t screen.Terminal) string {
	text := screen.Heading(r.counts(), t)
	for _, e := range r.In(Migrating, Busy) {
		text += screen.Indented(record.QuoteName(e.Name)+": "+e.Why+e.progress, screen.Cyan, t)
	}
	if r.PollErr != nil {
		text += screen.Note("cannot refresh: "+r.PollErr.Error(), t)
	}
	return text
}

func (r Report) counts() string {
	all := len(r.Instances) - len(r.In(Stays, Deleted))
	return fmt.Sprintf("%s: %d of %d guests have moved.", strings.Join(r.Hosts, ", "), len(r.In(Moved)), all)
}

// ResultText names each guest that has not moved, with the cause and the choices.
func (r Report) ResultText(t screen.Terminal) string {
	text := screen.Heading(r.counts(), t)
	for _, e := range slices.Concat(r.In(Waiting, Migrating, Busy, GoesDown), r.In(Blocks)) {
		text += screen.Note(e.headline(), t) + screen.Indented(e.Why, screen.Yellow, t) +
			screen.Indented(e.Choices, screen.Plain, t)
	}
	if slices.ContainsFunc(r.In(Blocks), func(e Entry) bool { return e.Cause.mayBeAccepted() }) {
		text += screen.Note("Instead you may stop an instance, or let it go down with its host: --allow-down name:NAME", t)
	}
	return text + r.notesText(t)
}

func (r Report) notesText(t screen.Terminal) (text string) {
	for _, note := range r.Notes {
		text += screen.Note("WARNING: "+note+".", t)
	}
	return text
}
