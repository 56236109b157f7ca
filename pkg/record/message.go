package record

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Message is what an operator has to know of a host or an instance, in whole
// sentences. The zero Message says nothing. Two equal Messages say the same.
type Message struct {
	// Problem is what is wrong, or what is going on.
	Problem string
	// Next is what nova-evac does about it, and until when.
	Next string
	// Action is what the operator can do, with the command at its end. It begins with
	// NothingToDo if the matter ends by itself. Acts makes one Do of several acts.
	Action string
}

// FormatTime formats a time for a Message.
func FormatTime(t time.Time) string { return t.UTC().Format("15:04 UTC on 2006-01-02") }

// Steps joins things that an operator can do, or has to do one after the other.
// Each gets its own line on a screen, so that its command can be copied.
func Steps(acts ...string) string { return strings.Join(acts, separator) }

// NothingToDo begins the Do of a Message if nobody has to act.
const NothingToDo = "Nothing to do"

// NoActionNeeded returns the message about something that goes on by itself.
func NoActionNeeded(problem, next string) Message {
	return Message{Problem: problem, Next: next, Action: NothingToDo + "."}
}

// Unless adds what to do if something that goes on by itself takes too long.
func (m Message) Unless(takes time.Duration, do string) Message {
	m.Action = fmt.Sprintf("%s, unless that takes more than %d minutes: %s", NothingToDo, int(takes.Minutes()), do)
	return m
}

// WithCommand adds a command and its purpose, which begins with a verb. If
// the message already has something to do, To changes nothing.
func (m Message) WithCommand(purpose, command string) Message {
	switch {
	case m.Action == "":
		m.Action = "To " + purpose + ": " + command
	case m.Action == NothingToDo+".":
		m.Action = NothingToDo + "; to " + purpose + ": " + command
	}
	return m
}

// OperatorHoldMessage returns the message that an operator holds a host's evacuation, for a reason or none.
func OperatorHoldMessage(host, reason string) Message {
	m := Message{Problem: "An operator holds the evacuation.", Next: "It waits until an operator continues it."}
	if reason != "" {
		m.Problem = fmt.Sprintf("An operator holds the evacuation (%s).", reason)
	}
	return m.WithCommand("continue", "nova-evac resume "+host)
}

// IsZero reports whether there is nothing to say.
func (m Message) IsZero() bool { return m == Message{} }

// Calm reports whether nobody has to act.
func (m Message) Calm() bool { return strings.HasPrefix(m.Action, NothingToDo) }

// Description returns the message without what an operator can do.
func (m Message) Description() string { return sentences(m.Problem, m.Next) }

// String returns the whole message.
func (m Message) String() string { return sentences(m.Problem, m.Next, m.Action) }

func sentences(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " ")
}

// separator separates two messages in the one line of a record, so that it shows where a command ends.
const separator = " | "

// Join joins messages into the one line of a record, the most important first.
// If somebody has to act, what goes on by itself comes last. Messages for which
// there is no room are left out, but the first one always keeps its command.
func Join(messages ...Message) Status {
	var lines []string
	var calm Message
	for _, m := range messages {
		switch {
		case m.IsZero():
		case m.Calm():
			calm = Message{Problem: sentences(calm.Problem, m.Description()), Action: cmp.Or(calm.Action, m.Action)}
		default:
			lines = append(lines, line(m))
		}
	}
	if !calm.IsZero() {
		if len(lines) > 0 {
			calm.Action = ""
		}
		lines = append(lines, line(calm))
	}
	text := ""
	for n, one := range lines {
		if n > 0 && len([]rune(text+separator+one)) > maxStatusLength {
			break
		}
		if n > 0 {
			text += separator
		}
		text += one
	}
	return WaitFor(text)
}

// line returns a message as one line that fits into a record. If it
// is too long, line cuts what the message tells, not what to do.
func line(m Message) string {
	told, do := []rune(WaitFor(strings.ReplaceAll(m.Description(), separator, " / ")).text), WaitFor(m.Action).text
	if room := maxStatusLength - len([]rune(do)) - len("... "); len(told) > room && room > 0 {
		told = []rune(strings.TrimRight(string(told[:room]), " ") + "...")
	}
	return sentences(string(told), do)
}

// After returns the text for a reader who sees it after it has stood for some time. The text may say that there
// is nothing to do unless something takes longer than a limit. Once it has, After replaces that by what to do.
func (w Status) After(stood time.Duration) Status {
	return Status{unless.ReplaceAllStringFunc(w.text, func(text string) string {
		minutes, err := strconv.Atoi(unless.FindStringSubmatch(text)[1])
		if err != nil || stood <= time.Duration(minutes)*time.Minute {
			return text
		}
		return fmt.Sprintf("This has taken more than %d minutes: ", minutes)
	})}
}

// Lines returns the messages of a text, and each act of an operator by itself.
func (w Status) Lines() []string {
	if w.text == "" {
		return nil
	}
	return strings.Split(w.text, separator)
}

// unless matches for how long there is nothing to do.
var unless = regexp.MustCompile(NothingToDo + `, unless that takes more than (\d+) minutes: `)

// ease matches the end of a text which says that nobody has to act, and for how long that holds.
var ease = regexp.MustCompile(NothingToDo + `(?:, unless that takes more than (\d+) minutes)?[^|]*$`)

// Calm reports whether the end of a text says that nobody has to act, after the text
// has stood for some time. The texts of versions without Messages never say so.
func (w Status) Calm(stood time.Duration) bool {
	found := ease.FindStringSubmatch(w.text)
	if found == nil || strings.Contains(strings.TrimSuffix(found[0], "."), ". ") {
		return false
	}
	minutes, err := strconv.Atoi(found[1])
	return err != nil || stood <= time.Duration(minutes)*time.Minute
}
