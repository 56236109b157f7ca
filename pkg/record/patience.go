package record

import (
	"cmp"
	"slices"
	"time"
	"unicode"
	"unicode/utf8"
)

// This file has the one rule for troubles that usually end by themselves: they page once they have lasted Patience.

// Patience is how long such a trouble needs no operator. It outlasts the failover of a database, the restart of a
// service, and the time from a machine's first response until its gate can reach the cluster.
const Patience = 2 * time.Minute

// Transient marks a message that requires action as one about such a trouble. Only JoinAfter gives it its time, so it
// pages wherever nobody keeps that time.
func (m Message) Transient() Message {
	m.transient = true
	return m
}

// TransientAs is Transient for a trouble whose description would alarm. description replaces it during Patience.
func (m Message) TransientAs(description string) Message {
	m.transient, m.meanwhile = true, description
	return m
}

// PagesAtOnce reports whether an operator has to act, however new the matter is.
func (m Message) PagesAtOnce() bool { return m.NeedsOperator() && !m.transient }

// JoinAfter is Join for the status that follows previous. Transient messages need no action until an unbroken series of
// such statuses has lasted Patience, whatever their texts. They never end a page: their trouble may hide its cause.
func JoinAfter(previous Status, now time.Time, messages ...Message) Status {
	since := cmp.Or(previous.troubleSince, now.UTC().Truncate(time.Second))
	plain := Join(messages...)
	if !plain.Pages() || previous.Pages() || now.Sub(since) >= Patience ||
		slices.ContainsFunc(messages, Message.PagesAtOnce) {
		return plain
	}
	calm := slices.Clone(messages)
	for n, m := range calm {
		if m.NeedsOperator() {
			calm[n] = m.duringPatience()
		}
	}
	s := Join(calm...)
	s.troubleSince = since
	return s
}

// TroubleSince returns when the troubles began that are getting their Patience, or the zero time if there are none.
func (s Status) TroubleSince() time.Time { return s.troubleSince }

// duringPatience returns a transient message as it reads at first. With its timeout, a reader pages even if the
// supervisor has stopped writing.
func (m Message) duringPatience() Message {
	if m.meanwhile != "" {
		m.Problem, m.Next = m.meanwhile, ""
	}
	m.Urgency = NoAction
	first, size := utf8.DecodeRuneInString(m.Action)
	return m.Unless(Patience, string(unicode.ToLower(first))+m.Action[size:])
}
