package chaos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/status"
	events "github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the transcript of a story: see story.go
//
// It has only what can be seen from outside of a supervisor: the state of the site, the requests that change something,
// and the notifications. Goroutines of one moment run in any order, so the state is read just after each moment at
// which something has happened, and the entries are sorted.

const (
	// mergeTime is how soon an entry has to follow its like to share its line.
	mergeTime = 5 * time.Second
	// lookDelay is how long after a moment the site is looked at.
	lookDelay = 3 * time.Nanosecond
	// textWidth is the width of a transcript's last column.
	textWidth = 78
)

// stage is a site with a transcript.
type stage struct {
	*site
	// lostControllers are those that the cluster knows to have failed. The site's mutex guards it.
	lostControllers map[string]cluster.Node
	reporters       sync.Map // by *siteProcess

	// saved is the configuration that a colleague has saved.
	saved savedConfiguration

	// moments has a value while a look is due.
	moments chan struct{}

	// pen guards the rest. Its holder must not lock the site.
	pen     sync.Mutex
	zero    time.Time // the transcript's 0:00
	entries []timedEntry
	states  map[topic]entry
	// told has the notifications' IDs, the alerts' texts and the purges that the transcript has.
	told map[string]bool
}

// entry is one thing that has happened. In its text, SUBJECT and PLACE stand for those fields, so that like entries
// can share a line.
type entry struct{ actor, text, subject, place string }

type timedEntry struct {
	entry
	at   time.Duration
	rank rank
}

// rank orders the entries of one moment.
type rank int

const (
	commandRank rank = iota
	stateRank
	notificationRank
	actionRank
)

// topic is what an entry replaces if it describes a state.
type topic struct{ actor, subject string }

type line struct {
	first, last      time.Duration
	actor, text      string
	subjects, places []string
}

// reporter makes the notifications of one supervisor, as the daemon does. Only the first by name announces conditions.
type reporter struct {
	observer  *events.Observer
	announcer *events.Announcer
}

func newStage(site *site) *stage {
	s := &stage{site: site, lostControllers: map[string]cluster.Node{}, states: map[topic]entry{},
		told: map[string]bool{}, moments: make(chan struct{}, 1)}
	s.onVerdict = func(host string, outcome sparing.Outcome, reason string) {
		text := "spares SUBJECT: "
		if outcome == sparing.Cut {
			text = "leaves SUBJECT to its BMC: "
		}
		s.writeChanges(time.Now(), []entry{{actor: "fencing", text: text + reason, subject: host}})
	}
	s.configure = func(p *siteProcess, o *supervisor.Options) {
		var notifications events.Notifications
		observer := &events.Observer{Machine: p.node, Now: o.Now, Sinks: []func(events.Event){func(e events.Event) {
			s.lookSoon() // a phase may last for less than a second
			if n, wanted := notifications.Of(e); wanted && !p.dead.Load() {
				s.notify(n)
			}
		}}}
		announcer := &events.Announcer{Machine: p.node, Notify: func(n events.Notification) {
			if s.processes()[0] == p { // as with the webhook
				s.notify(n)
			}
		}}
		s.reporters.Store(p, reporter{observer, announcer})
		watched := storyProcess{p, s}
		o.Observer, o.Members, o.Cluster, o.Nova, o.Broker = observer, watched, watched, watched, watched
		p.monitors.OnGuests, p.monitors.OnDisks = watched.askGuests, watched.askDisks
		o.Policy.Rules.Instances = leaveTagged
		if s.guards.noFencingAge {
			o.Records = recentFencings{o.Records}
		}
	}
	return s
}

// beginTranscript sets the clock to 0:00, and watches the site from then on.
func (s *stage) beginTranscript() {
	s.look(time.Now())
	s.pen.Lock()
	s.zero, s.entries = time.Now(), nil
	s.pen.Unlock()
	s.boots.Go(func() {
		for !s.ended.Load() {
			<-s.moments
			moment := time.Now()
			time.Sleep(lookDelay)
			select {
			case <-s.moments: // it was of the same moment
			default:
			}
			s.look(moment)
		}
	})
	s.boots.Go(func() {
		defer s.lookSoon()
		for time.Sleep(time.Second - time.Millisecond); !s.ended.Load(); time.Sleep(time.Second) {
			s.lookSoon() // just before the end of each second
			for _, p := range s.processes() {
				s.reporterOf(p).announcer.Observe(s.snapshot(p), p.supervisor.Degraded(), time.Now())
			}
		}
	})
}

// endTranscript adds the first line of status, and returns the transcript.
func (s *stage) endTranscript() string {
	s.awaitLook()
	s.write(actionRank, entry{actor: "status", text: s.snapshot(s.processes()[0]).Headline(time.Now())})
	s.pen.Lock()
	defer s.pen.Unlock()
	var text strings.Builder
	for _, l := range linesOf(s.entries) {
		text.WriteString(l.String())
	}
	return text.String()
}

func (s *stage) reporterOf(p *siteProcess) reporter {
	r, _ := s.reporters.Load(p)
	return r.(reporter)
}

// snapshot returns what status shows on a controller. The model's fence agents publish no grace periods.
func (s *stage) snapshot(p *siteProcess) status.Snapshot {
	census := cmp.Or(s.reporterOf(p).observer.Census(), &status.Census{Starting: true})
	return status.Build(status.Sources{
		Known: p.supervisor.Status(), KnownHasRecords: true, Census: census, Disarmed: s.windows(),
	})
}

// ---- the sources of entries

// lookSoon has the site looked at once this moment is over.
func (s *stage) lookSoon() {
	select {
	case s.moments <- struct{}{}:
	default:
	}
}

func (s *stage) awaitLook() {
	s.lookSoon()
	time.Sleep(2 * lookDelay)
}

// look writes what has changed at the site by a moment, causes before their effects.
func (s *stage) look(moment time.Time) {
	var states []entry
	s.locked(func() { states = s.machineStates() })
	states = append(states, s.recordStates()...)
	cloud := s.cloud.State()
	for _, h := range cloud.Hosts {
		states = append(states, entry{actor: "Nova", text: "has SUBJECT as " + serviceState(h), subject: h.Name})
	}
	for _, i := range cloud.Instances {
		states = append(states, guestState(i))
	}
	s.writeChanges(moment, states)
}

// machineStates describes the machines and their daemons. The caller has locked the site.
func (s *stage) machineStates() (states []entry) {
	add := func(actor, subject string, holds bool, then, otherwise string) {
		if !holds {
			then = otherwise
		}
		states = append(states, entry{actor: actor, text: then, subject: subject})
	}
	for _, h := range s.computes {
		add("power", h.name, h.power, "SUBJECT: on", "SUBJECT: off")
	}
	add("Pacemaker", "", !s.clusterDown, "starts", "is down")
	for _, name := range siteControllers {
		add("nova-evac", name, s.running[name] != nil, "starts on SUBJECT", "has died on SUBJECT")
	}
	for _, h := range s.computes {
		add("Pacemaker", h.name, h.link == connected, "is connected to SUBJECT", "has lost SUBJECT")
	}
	add("Nova", "", s.novaRuns(), "its API answers", "its API is down")
	return states
}

func (s *stage) recordStates() (states []entry) {
	for _, h := range s.computes {
		r := s.recordOfHost(h.name)
		text := "SUBJECT: " + cmp.Or(string(r.Phase), "deleted")
		if r.Hold != "" {
			text += ", held by " + string(r.Hold)
		}
		if r.Owner != "" && r.Unfinished() {
			text += ", owned by " + r.Owner
		}
		states = append(states, entry{actor: "record", text: text, subject: h.name})
	}
	return states
}

func serviceState(h novasim.HostState) string {
	switch {
	case h.ForcedDown:
		return "forced down and " + h.Status
	case h.Up:
		return "up and " + h.Status
	}
	return "down and " + h.Status
}

// guestState is what the user of an instance sees.
func guestState(i novasim.InstanceState) entry {
	e := entry{actor: "users", text: "SUBJECT: down, shown as " + i.Status, subject: i.Name}
	if len(i.GuestsOn) > 0 {
		e.text, e.place = "SUBJECT: running on PLACE", strings.Join(i.GuestsOn, " and ")
		if i.Status == "ERROR" {
			e.text += ", shown as ERROR"
		}
	}
	return e
}

// notify is a webhook's receiver, which drops a notification whose ID it knows. It quotes each critical alert once, and
// the first sentence of the other notifications that report a condition.
func (s *stage) notify(n events.Notification) {
	if n.PartOf != "" || !s.isNews(n.ID) {
		return
	}
	e := entry{actor: "event", text: string(n.Name) + ": SUBJECT", subject: cmp.Or(n.InstanceName, n.Host)}
	if len(n.Hosts) > 0 {
		e.subject = abridge(n.Hosts)
	}
	switch {
	case n.Urgency == record.ActionRequired && s.isNews(n.Reason):
		e.actor, e.text = "ALERT", e.text+". "+n.Reason
	case n.Urgency == record.ActionRequired:
		e.actor, e.text = "ALERT", e.text+", with the same text"
	case n.Name == events.Waiting, n.Name == events.Held, n.Name == events.Unprotected:
		sentence, _, _ := strings.Cut(strings.ReplaceAll(n.Reason, e.subject, "SUBJECT"), ". ")
		e.text += ". " + sentence
	}
	s.write(notificationRank, e)
}

// isNews reports whether it is called with a key for the first time.
func (s *stage) isNews(key string) bool {
	s.pen.Lock()
	defer s.pen.Unlock()
	isNews := !s.told[key]
	s.told[key] = true
	return isNews
}

// storyProcess writes the requests of a supervisor into the transcript. Its changes of a host's service in Nova show
// as states, like those of the hook.
type storyProcess struct {
	*siteProcess
	stage *stage
}

func (p storyProcess) asks(text, subject, place string) {
	if !p.dead.Load() {
		p.stage.write(actionRank, entry{actor: p.node, text: "asks " + text, subject: subject, place: place})
	}
}

func (p storyProcess) asksNova(verb, id, dest string) {
	text := "Nova to " + verb + " SUBJECT"
	if dest != "" {
		text += ", and names PLACE"
	}
	p.asks(text, p.Cloud.Instance(id).Name, dest)
}

func (p storyProcess) Evacuate(ctx context.Context, id, dest string) error {
	p.asksNova("evacuate", id, dest)
	return p.siteProcess.Evacuate(ctx, id, dest)
}

func (p storyProcess) EvacuateWithDisk(ctx context.Context, id string) error {
	p.asksNova("check the disk and evacuate", id, "")
	return p.siteProcess.EvacuateWithDisk(ctx, id)
}

func (p storyProcess) EvacuateStopped(ctx context.Context, id, dest string) error {
	p.asksNova("evacuate and stop", id, dest)
	return p.siteProcess.EvacuateStopped(ctx, id, dest)
}

func (p storyProcess) Reset(ctx context.Context, id, vmState string) error {
	p.asksNova("set the state "+vmState+" for", id, "")
	return p.siteProcess.Reset(ctx, id, vmState)
}

func (p storyProcess) Reboot(ctx context.Context, id string) error {
	p.asksNova("hard-reboot", id, "")
	return p.siteProcess.Reboot(ctx, id)
}

func (p storyProcess) Start(ctx context.Context, id string) error {
	p.asksNova("start", id, "")
	return p.siteProcess.Start(ctx, id)
}

func (p storyProcess) Stop(ctx context.Context, id string) error {
	p.asksNova("stop", id, "")
	return p.siteProcess.Stop(ctx, id)
}

func (p storyProcess) ForceDown(ctx context.Context, service nova.Service, reason string) error {
	defer p.stage.lookSoon()
	return p.siteProcess.ForceDown(ctx, service, reason)
}

func (p storyProcess) ForceUp(ctx context.Context, service nova.Service) error {
	defer p.stage.lookSoon()
	return p.siteProcess.ForceUp(ctx, service)
}

func (p storyProcess) Enable(ctx context.Context, service nova.Service) error {
	defer p.stage.lookSoon()
	return p.siteProcess.Enable(ctx, service)
}

// PurgeQueues is repeated every few seconds. The transcript has each result once before and once in a host's return.
func (p storyProcess) PurgeQueues(ctx context.Context, host string, scope broker.Scope) (broker.Confirmation, error) {
	confirmation, err := p.siteProcess.PurgeQueues(ctx, host, scope)
	text := "purges the queues of SUBJECT, and RabbitMQ confirms that"
	if err != nil || confirmation == broker.Unconfirmed {
		text = "purges the queues of SUBJECT, unconfirmed so far"
	}
	isReturning := p.s.recordOfHost(host).Phase == record.Returning
	if !p.dead.Load() && p.stage.isNews(fmt.Sprint(text, host, isReturning)) {
		p.stage.write(actionRank, entry{actor: p.node, text: text, subject: host})
	}
	return confirmation, err
}

func (p storyProcess) On(ctx context.Context, node string) error {
	p.asks("Pacemaker to power SUBJECT on", node, "")
	return p.siteProcess.On(ctx, node)
}

func (p storyProcess) Off(ctx context.Context, node string) error {
	p.asks("Pacemaker to fence SUBJECT", node, "")
	return p.siteProcess.Off(ctx, node)
}

// ---- the lines

func (s *stage) write(r rank, e entry) {
	s.lookSoon()
	s.pen.Lock()
	defer s.pen.Unlock()
	s.entries = append(s.entries, timedEntry{e, time.Since(s.zero), r})
}

// writeChanges adds those states that differ from the last ones of their topics.
func (s *stage) writeChanges(moment time.Time, states []entry) {
	s.pen.Lock()
	defer s.pen.Unlock()
	for _, e := range states {
		about := topic{e.actor, e.subject}
		if s.states[about] != e {
			s.states[about] = e
			s.entries = append(s.entries, timedEntry{e, moment.Sub(s.zero), stateRank})
		}
	}
}

// linesOf sorts entries, and gives each a line, unless a recent line says the same about other subjects.
func linesOf(entries []timedEntry) (lines []line) {
	slices.SortStableFunc(entries, func(a, b timedEntry) int {
		order := cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.rank, b.rank))
		if a.rank == stateRank { // look has ordered them
			return order
		}
		return cmp.Or(order, cmp.Compare(a.actor, b.actor), cmp.Compare(a.text, b.text))
	})
	for _, e := range entries {
		second := e.at.Truncate(time.Second)
		at := slices.IndexFunc(lines, func(l line) bool {
			isAlike := l.actor == e.actor && l.text == e.text
			return isAlike && second-l.last <= mergeTime && !slices.Contains(l.subjects, e.subject)
		})
		if at < 0 {
			at, lines = len(lines), append(lines, line{first: second, actor: e.actor, text: e.text})
		}
		l := &lines[at]
		l.last, l.subjects, l.places = second, append(l.subjects, e.subject), append(l.places, e.place)
	}
	return lines
}

func (l line) String() string {
	minutes := func(d time.Duration) string { return fmt.Sprintf("%d:%02d", d/time.Minute, d%time.Minute/time.Second) }
	text := strings.NewReplacer("SUBJECT", abridge(l.subjects), "PLACE", abridge(l.places)).Replace(l.text)
	if l.last > l.first {
		text += " (the last at " + minutes(l.last) + ")"
	}
	rows := []string{""}
	for word := range strings.FieldsSeq(text) {
		if len(rows[len(rows)-1])+len(word) > textWidth {
			rows = append(rows, "")
		}
		rows[len(rows)-1] += " " + word
	}
	head := fmt.Sprintf("%5s  %-10s", minutes(l.first), l.actor)
	return head + strings.Join(rows, "\n"+strings.Repeat(" ", len(head))) + "\n"
}

// abridge lists names in order, and writes vm-1..3 for vm-1, vm-2 and vm-3.
func abridge(names []string) string {
	names = slices.Compact(slices.SortedFunc(slices.Values(names), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	}))
	var parts []string
	for len(names) > 0 {
		kind, number, _ := strings.Cut(names[0], "-")
		first, _ := strconv.Atoi(number)
		part, n := names[0], 1
		for ; n < len(names) && names[n] == fmt.Sprint(kind, "-", first+n); n++ {
			part = fmt.Sprint(names[0], "..", first+n)
		}
		parts, names = append(parts, part), names[n:]
	}
	return strings.Join(parts, ", ")
}
