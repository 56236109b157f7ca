package record

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Message is what an operator has to know about a host or an instance. Code decides on Reason, Urgency and Timeout; the
// sentences are for people. The zero Message says nothing, and Messages are comparable.
type Message struct {
	Reason  Reason
	Urgency Urgency
	// Timeout is the time after which a matter that needs no action does need Action; zero: there is no such time.
	Timeout time.Duration

	// Problem is what is wrong, or what is going on.
	Problem string
	// Next is what nova-evac does about it, and until when.
	Next string
	// Action is what the operator has to do, or may do, with the command at its end. Unless Urgency is ActionRequired,
	// it is optional and begins in lower case.
	Action string

	// See Transient and TransientAs.
	transient bool
	meanwhile string
}

// NoActionNeeded returns a message about something that ends automatically.
func NoActionNeeded(reason Reason, problem, next string) Message {
	return Message{Reason: reason, Urgency: NoAction, Problem: problem, Next: next}
}

// AsConfigured returns a message about a wait that an operator or a user has chosen.
func AsConfigured(reason Reason, problem, next string) Message {
	return Message{Reason: reason, Urgency: Deferred, Problem: problem, Next: next}
}

// Unless adds the action that is required if the matter takes longer than timeout, in whole minutes.
func (m Message) Unless(timeout time.Duration, action string) Message {
	m.Timeout, m.Action = timeout, action
	return m
}

// Requiring returns the message with an action that an operator has to take.
func (m Message) Requiring(action string) Message {
	m.Urgency, m.Timeout, m.Action, m.transient = ActionRequired, 0, action, false
	return m
}

// WithCommand adds a command and its purpose, which begins with a verb, unless the message has an action already.
func (m Message) WithCommand(purpose, command string) Message {
	switch {
	case m.Action != "":
	case m.NeedsOperator():
		m.Action = "To " + purpose + ": " + command
	default:
		m.Action = "to " + purpose + ": " + command
	}
	return m
}

// OperatorHoldMessage says that an operator holds a host's evacuation. reason is the operator's, and may be empty.
func OperatorHoldMessage(host, reason string) Message {
	m := AsConfigured(ReasonOperatorHold, "An operator has paused the evacuation.",
		"It waits until an operator resumes it.")
	if reason != "" {
		m.Problem = fmt.Sprintf("An operator has paused the evacuation (%s).", Foreign(reason))
	}
	return m.WithCommand("continue", "nova-evac resume "+host)
}

// PowerHoldMessage is OperatorHoldMessage for a host whose evacuation is over.
func PowerHoldMessage(r Record, reason string) Message {
	m := AsConfigured(ReasonOperatorHold, "An operator holds the host.", "nova-evac switches it neither on nor off.")
	if reason != "" {
		m.Problem = fmt.Sprintf("An operator holds the host (%s).", Foreign(reason))
	}
	if r.Missed() > 0 {
		m.Next += fmt.Sprintf(" Instances that are down until it returns: %d.", r.Missed())
	}
	return m.WithCommand("end the hold", "nova-evac resume "+r.Host)
}

// ResumeLimit says what `resume` cannot do for a host that is on again, and how its instances can move. host is the
// name in its record.
func ResumeLimit(host string) string {
	return fmt.Sprintf("%s was powered on since its fencing, so 'resume' evacuates nothing unless its gate holds. "+
		"To power it off first, which stops any guests there: nova-evac host --fence %[1]s", host)
}

// PurgedFlag is the option of admit and forget with which an operator states that a host's RPC queues are empty.
const PurgedFlag = "i-have-purged-its-queues"

// PurgeMessage asks an operator to purge a host's RPC queues. recorded is the host's name in its record, and host that
// in Nova. problem says what is queued.
func PurgeMessage(recorded, host, problem string) Message {
	return Message{
		Reason:  ReasonQueuedRPC,
		Problem: problem,
		Next:    "Its nova-compute must not start: it would execute that, although the instance runs elsewhere.",
		Action: Steps(
			"Purge the queue, with -p VHOST if Nova has its own: "+PurgeCommand+" compute."+host,
			"Since Nova 33, also: "+PurgeCommand+" compute-alt."+host,
			"When 'rabbitmqctl list_queues' shows them empty or gone: nova-evac admit "+recorded+" --"+PurgedFlag,
		)}
}

// TextForAdmit returns what an operator has to read before admit: the status, and the request for a purge that is due,
// if another status has replaced it. host is the name in Nova.
func (r Record) TextForAdmit(host string) string {
	if !r.PurgeDue || r.Status.Reason == ReasonQueuedRPC {
		return r.Status.String()
	}
	request := PurgeMessage(r.Host, host, "A user's RPC message was found queued for "+host+".").String()
	return Steps(append(Lines(r.Status.String()), request)...)
}

// IsZero reports whether there is nothing to say.
func (m Message) IsZero() bool { return m == Message{} }

// NeedsOperator reports whether an operator has to act now.
func (m Message) NeedsOperator() bool { return !m.IsZero() && m.Urgency == ActionRequired }

// Description returns the message without its action.
func (m Message) Description() string { return sentences(m.Problem, m.Next) }

// String returns the whole message.
func (m Message) String() string { return sentences(m.Problem, m.Next, m.advice()) }

// nothingToDo begins the advice of a message that requires no action.
const nothingToDo = "Nothing to do"

func unlessClause(timeout time.Duration) string {
	return fmt.Sprintf("%s, unless that takes more than %d minutes", nothingToDo, int(timeout.Minutes()))
}

// advice puts urgency, timeout and action into words.
func (m Message) advice() string {
	switch {
	case m.Urgency == ActionRequired:
		return m.Action
	case m.Timeout > 0:
		return unlessClause(m.Timeout) + ": " + m.Action
	case m.Action != "":
		return nothingToDo + "; " + m.Action
	}
	return nothingToDo + "."
}

func sentences(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " ")
}

// Steps joins alternative or consecutive actions. Each gets its own line on a screen, so that its command can be copied.
// Empty ones are left out.
func Steps(actions ...string) string {
	return strings.Join(lists.Without(actions, func(a string) bool { return a == "" }), separator)
}

// FormatTime formats a time for a Message.
func FormatTime(t time.Time) string { return t.UTC().Format("15:04 UTC on 2006-01-02") }

// plainName matches a name that cannot be mistaken for a part of the sentence around it.
var plainName = regexp.MustCompile(`^[\pL\pN\pM_.@+-]*[\pL\pN\pM_]$`)

// maxNameLength keeps one long name from pushing the rest of a message out of a record.
const maxNameLength = 64

// QuoteName prepares a name that a user has chosen for use in a sentence. A name with spaces or punctuation is quoted,
// and loses the characters with which it could end a quote or a parenthesis, begin a line or introduce a command.
func QuoteName(name string) string {
	if name = abridge(name, maxNameLength); name == "" || plainName.MatchString(name) {
		return name
	}
	return "'" + nameEscapes.Replace(name) + "'"
}

// Foreign prepares another program's or a person's text for use inside parentheses, which the text cannot close.
func Foreign(text string) string { return foreignEscapes.Replace(strings.TrimRight(text, ". ")) }

var (
	nameEscapes    = strings.NewReplacer("'", "_", `"`, "_", "|", "_", ":", "_", "(", "[", ")", "]")
	foreignEscapes = strings.NewReplacer("(", "[", ")", "]", "|", "/")
)

// FormatDuration formats d without trailing zero units: 5m rather than 5m0s.
func FormatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
