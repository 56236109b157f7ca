package event

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// Announcer notifies of the beginning and the end of each matter that `nova-evac status` shows. It stores nothing:
// after a restart it announces the current matters again. Its methods are safe for concurrent use.
type Announcer struct {
	// Machine is the name of this machine.
	Machine string
	// Notify receives the notifications, one at a time. It must not block.
	Notify func(Notification)

	mu     sync.Mutex
	topics map[topic]*topicState
	// uses counts the announcements of each ID. A matter that ends and recurs needs another one, or the receiver
	// would drop it as a repeat.
	uses map[string]int
}

// maxUses limits the memory of an Announcer. An ID that is this old has another onset if it recurs.
const maxUses = 10000

// topicState is what an Announcer knows about a topic that has a matter.
type topicState struct {
	// key is that of the current matter, which has lasted since a time.
	key   string
	since time.Time
	// announced is the last notification, and announcedKey its matter. They are zero until there is one.
	announced    Notification
	announcedKey string
}

// Observe compares what status shows at a moment with what was announced. degraded is why this machine's supervisor
// cannot evacuate, if it cannot.
func (a *Announcer) Observe(s status.Snapshot, degraded string, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var news []Notification
	current := map[topic]*topicState{}
	for _, c := range mattersOf(s, degraded, a.Machine, now) {
		if current[c.topic] != nil {
			continue
		}
		state, key := cmp.Or(a.topics[c.topic], &topicState{}), c.key()
		current[c.topic] = state
		if key != state.key {
			state.key, state.since = key, now
		}
		n := c.Notification
		n.By, n.announced = a.Machine, true
		switch {
		case key == state.announcedKey: // Standing has the latest text
			n.ID, n.Time = state.announced.ID, state.announced.Time
			state.announced = n
		case now.Sub(state.since) >= c.after:
			n.ID, n.Time = a.newID(c), now.UTC()
			state.announced, state.announcedKey = n, key
			news = append(news, n.withText())
		}
	}
	for _, t := range a.sortedTopics() {
		last := a.topics[t].announced
		switch {
		case current[t] != nil, last.ID == "":
		case s.Unread.MayHideEntries(): // it is not known to be over
			current[t] = a.topics[t]
		default:
			if end, wanted := endOf(last, s, now); wanted {
				news = append(news, end)
			}
		}
	}
	a.topics = current
	for _, n := range grouped(news) {
		a.Notify(n)
	}
}

// Standing returns the notifications of the matters that still hold, one for each host.
func (a *Announcer) Standing() []Notification {
	a.mu.Lock()
	defer a.mu.Unlock()
	var all []Notification
	for _, t := range a.sortedTopics() {
		if state := a.topics[t]; state.key == state.announcedKey {
			all = append(all, state.announced.withText())
		}
	}
	return all
}

func (a *Announcer) sortedTopics() []topic {
	return slices.SortedFunc(maps.Keys(a.topics), func(x, y topic) int {
		return cmp.Or(cmp.Compare(x.kind, y.kind), cmp.Compare(x.host, y.host))
	})
}

// newID returns the ID for a matter that has begun.
func (a *Announcer) newID(c matter) string {
	if a.uses == nil || len(a.uses) >= maxUses {
		a.uses = map[string]int{}
	}
	discriminator := c.onset
	if c.Name != Unfenced && c.Name != Unprotected { // their IDs must equal those of 0.9.0
		discriminator += " " + c.key()
	}
	id := Event{Host: c.Host}.notificationID(c.Name, discriminator)
	a.uses[id]++
	if uses := a.uses[id]; uses > 1 {
		return digest(fmt.Sprint(id, " ", uses))
	}
	return id
}

// endOf returns the notification for the end of a matter. It returns false if the host's next event says enough.
func endOf(last Notification, s status.Snapshot, now time.Time) (end Notification, wanted bool) {
	end = Notification{
		ID: digest("end of " + last.ID), Time: now.UTC(), Host: last.Host, Node: last.Node, Generation: last.Generation,
		Cause: last.Cause, ReasonCode: last.ReasonCode, Urgency: record.NoAction, By: last.By,
		localOnly: last.localOnly, announced: true,
	}
	switch last.Name {
	case NeedsOperator:
		end.Name = Resolved
	case Waiting:
		return end, false
	default:
		end.Name, end.ended = Cleared, last.Name
		wasFenced := func(h status.Host) bool {
			return slices.Contains([]record.Phase{record.Fenced, record.Evacuating, status.Held}, h.Phase)
		}
		if last.Name != Maintenance && slices.ContainsFunc(status.Named(s.Hosts, last.Host), wasFenced) {
			return end, false
		}
	}
	return end.withText(), true
}
