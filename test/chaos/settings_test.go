package chaos

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- versions that change from start to start

// versioned reports whether a process is of the next version. That writes keys into the
// records that this version does not know, and relies on them.
func (w *world) versioned(id string) bool {
	next := w.around.upgrading && w.chance("version "+id) < 0.5
	if next {
		w.count("supervisor of the next version")
	}
	return next
}

// sendsTooMany notes a breach if a process has more instances of a host under way than it has slots for all hosts. Each
// host has one slot at least. An instance that is being stopped again is rebuilt, and has no slot. Overdue
// rebuilds double the limit. A request that hung in the API was sent when other slots were free.
func (p *process) sendsTooMany(id, host string, sent time.Time) {
	underWay, overdue := 0, false
	for _, m := range p.w.cloud.Migrations(host) { // Nova's APIs may have other clocks than its database
		overdue = overdue || m.Source == host && m.Kind == novasim.Evacuation && p.w.clock(novaClock)().Sub(m.Created) > 4*time.Minute-apis
	}
	for _, i := range p.w.cloud.State().Instances {
		p.w.mu.Lock()
		if i.ID != id && i.Host == host && i.Condition == "in_progress" && strings.HasPrefix(i.TaskState, "rebuild") && p.w.sentBy[i.ID] == p {
			underWay++
		}
		p.w.mu.Unlock()
	}
	p.w.mu.Lock()
	p.w.sentBy[id] = p
	p.w.mu.Unlock()
	limit := p.total
	if overdue {
		limit *= 2
	}
	if hung := time.Since(sent) > apiTime; p.total > 0 && underWay >= limit && !hung {
		p.w.refuse("%s evacuates %s while %d of %s are under way, and it has %d slots for all hosts", p.id, id[:8], underWay, host, p.total)
	}
}

// read returns a record as the process reads it.
func (r records) read(s cib.Stored) cib.Stored {
	if r.p.w.guards.noExtra && !r.p.next {
		s.Extra = ""
	}
	return s
}

// write writes a record in the place of the stored one, if there is one. It checks that the
// record keeps all keys that the process does not know.
func (r records) write(m *cib.Memory, next record.Record, write func(record.Record) (cib.Stored, error)) (cib.Stored, error) {
	all, _ := m.Query(context.Background())
	old, found := cib.Find(all, next.Host)
	if r.p.next {
		next.Extra = withKey(next.Extra, "lanes", "of-"+strings.ReplaceAll(r.p.id, "/", "-"))
	}
	if r.p.w.guards.noDoubt {
		next.Unconfirmed = false
	}
	s, err := write(next)
	if err != nil {
		return s, err
	}
	if found {
		r.keeps(old, s.Record)
		r.p.endsTooEarly(old, s.Record)
		r.p.w.endsUnfinished(old, s)
	}
	return r.read(s), nil
}

// keeps notes a breach if a record has lost keys of the record that it replaces.
func (r records) keeps(old cib.Stored, next record.Record) {
	for field := range strings.FieldsSeq(old.Extra) {
		key, _, _ := strings.Cut(field, "=")
		if !strings.Contains(" "+next.Extra, " "+key+"=") && !r.p.w.rewoundLately() && !r.p.w.isRewound(old) {
			r.p.w.refuse("%s drops %s, which it does not know, from the record of %s", r.p.id, key, next.Host)
		}
	}
}

// rewoundLately reports whether the CIB went back in time a moment ago: then an owner writes its record over an older one.
func (w *world) rewoundLately() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.rewound.IsZero() && time.Since(w.rewound) < 10*time.Second
}

// isRewound reports whether a record is still as the CIB had it when it went back. The owner's write over it may have
// failed for longer than a moment.
func (w *world) isRewound(r cib.Stored) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	then, err := record.Parse(r.Host, w.rewoundTo[r.Host])
	return err == nil && then == r.Record
}

// withKey returns a line of key=value pairs with one of them set.
func withKey(line, key, value string) string {
	var fields []string
	for field := range strings.FieldsSeq(line) {
		if !strings.HasPrefix(field, key+"=") {
			fields = append(fields, field)
		}
	}
	return strings.Join(append(fields, key+"="+value), " ")
}

// ---- passwords that rotate

// password is an old password, which Keystone refuses, on a node whose files still have it.
type password struct {
	node        string // empty: on all
	from, until time.Time
	// share of the requests are refused: each worker of the API accepts old tokens for as long as it remembers them.
	share float64
}

// rotate changes the password of our user. Some nodes learn of it late.
func (w *world) rotate(about string) {
	p := password{from: time.Now(), share: 0.3 + 0.7*w.chance("share "+about)}
	if w.chance("all "+about) < 0.6 {
		p.node = w.nodeNames()[int(w.chance("where "+about)*float64(len(w.nodes)))]
	}
	lasts := time.Second + time.Duration(w.chance("late "+about)*float64(2*time.Minute))
	p.until = p.from.Add(lasts)
	s := w.around
	s.mu.Lock()
	s.passwords = append(s.passwords, p)
	s.mu.Unlock()
	if p.node == "" {
		w.count("password rotates for all controllers")
	} else {
		w.count("password rotates for one controller")
	}
	w.log("the password is rotated; until %v from now it is refused on %q", lasts, p.node)
	time.Sleep(lasts)
}

// turnedAway returns how Keystone or Nova refuses an old password or its token; nil: the request passes.
func (p *process) turnedAway(kind, about, id string) error {
	s := p.w.around
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for n, pw := range s.passwords {
		if (pw.node == "" || pw.node == p.node.name) && now.Before(pw.until) && p.w.chance(fmt.Sprintf("password %d %s", n, id)) < pw.share {
			return &nova.Error{Op: kind + " " + about, Kind: nova.ErrNotSent, Code: 401, Message: "The request you have made requires authentication."}
		}
	}
	return nil
}
