package history

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

var rewrite = flag.Bool("rewrite", false, "write into testdata what is found")

// TestTexts compares snapshots of Nova, written as text, with what they mean. -rewrite writes what is found.
//
// A paragraph with a line "----" is one snapshot, and all else is comment. Below that line stand the host's facts, each
// instance's state, its evacuations' outcomes, and the queries that must precede a decision. Above it stands what Nova
// shows. The fenced host is src, and its destinations are d1, d2 and so on.
//
//	fenced 03:00:00          the recorded fencing (the default). More: by ctl2, if another machine recorded it;
//	                         appeared TIME and after TIME, between which the record appeared; told TIME, by Nova's
//	                         service record; first TIME, an earlier fencing that the record covers
//	now 03:01:00             the end of the snapshot (the default)
//	began 03:00:20           its beginning, by default now
//	ahead 1h                 how far Nova's clock is ahead of the controllers'
//	spread 20s               how far Nova's own clocks are apart
//	seen-on                  src has shown a sign of power since the fencing
//	back d1                  d1 was fenced too, and is on again. More: since TIME
//	living d1                d1 was fenced too, and nobody has seen it off since
//	host d1 up               a nova-compute: up, silent, or down, which means forced down. More: disabled,
//	                         fenced TIME, told TIME, until TIME, heard TIME, partial, forgotten (by an operator)
//	instance a active        an instance on src, by its vm_state, or partial if its cell is away.
//	                         More: task TASK_STATE, changed TIME, and last fault TEXT
//	evacuation 1 a accepted  an evacuation record, by its status. More: to HOST, from HOST (src),
//	                         created TIME (03:00:10), written TIME
//	events 1                 its action's events were queried. More: sent TIME, taken TIME, ended TIME, failed,
//	                         and last failure TEXT or given-up TEXT
//	room a src d1            placement has allocations for the instance on these hosts
//
// fenced and now are on the controllers' clock, and all other times on Nova's. -23:00:00 is of the day before.
func TestTexts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			found := carryOut(t, string(text))
			if *rewrite {
				if err := os.WriteFile(file, []byte(found), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(strings.Split(string(text), "\n"), strings.Split(found, "\n")); diff != "" && !*rewrite {
				t.Errorf("(go test ./pkg/openstack/history -rewrite writes what is found)\n%s", diff)
			}
		})
	}
}

// carryOut returns a text with what its looks mean written below each dashed line.
func carryOut(t *testing.T, text string) string {
	t.Helper()
	var out strings.Builder
	for part := range strings.SplitSeq(strings.TrimRight(text, "\n"), "\n\n") {
		input, _, is := strings.Cut(part, "\n----")
		out.WriteString(input)
		if is {
			s := newScene(t)
			for line := range strings.Lines(input) {
				s.take(strings.Fields(line))
			}
			out.WriteString("\n----\n" + s.shown())
		}
		out.WriteString("\n\n")
	}
	return strings.TrimRight(out.String(), "\n") + "\n"
}

// scene is a look that is being read.
type scene struct {
	*testing.T
	look     Snapshot
	record   record.Record // the record of src
	told     record.NovaMarker
	appeared FirstSeen
	err      error
}

func newScene(t *testing.T) *scene {
	s := &scene{T: t, look: Snapshot{Host: "src", PoweredOn: map[string]bool{}, PoweredOnSince: map[string]time.Time{},
		Allocations: map[string][]string{}, Events: map[int]nova.RebuildEvents{}}}
	s.record, s.look.Now = record.Record{Gen: 1, Since: s.moment("03:00:00"), StampedBy: "here"}, s.moment("03:01:00")
	s.look.Services = []nova.Service{{Host: "src", ForcedDown: true}}
	return s
}

// moment reads a time on the day of the fencing, or on the day before.
func (s *scene) moment(text string) time.Time {
	day := 2
	if rest, before := strings.CutPrefix(text, "-"); before {
		day, text = 1, rest
	}
	t, err := time.Parse(time.TimeOnly, text)
	if err != nil {
		s.Fatal(err)
	}
	return time.Date(2026, 3, day, t.Hour(), t.Minute(), t.Second(), 0, time.UTC)
}

// facts are the words behind the subject of a line: names, each with its value.
func (s *scene) facts(words []string) map[string]string {
	facts := map[string]string{}
	for len(words) > 0 {
		switch words[0] {
		case "disabled", "failed", "forgotten", "partial":
			facts[words[0]], words = "yes", words[1:]
		case "fault", "failure", "given-up":
			facts[words[0]], words = strings.Join(words[1:], " "), nil
		default:
			if len(words) < 2 {
				s.Fatalf("%q has no value", words[0])
			}
			facts[words[0]], words = words[1], words[2:]
		}
	}
	return facts
}

// take reads one line.
func (s *scene) take(words []string) {
	if len(words) == 0 || words[0] == "#" {
		return
	}
	read, known := map[string]func(words []string){
		"fenced":     func(w []string) { s.fenced(w[0], s.facts(w[1:])) },
		"now":        func(w []string) { s.look.Now = s.moment(w[0]) },
		"ahead":      func(w []string) { s.look.Clock.Ahead, s.err = time.ParseDuration(w[0]) },
		"spread":     func(w []string) { s.look.Clock.Spread, s.err = time.ParseDuration(w[0]) },
		"began":      func(w []string) { s.look.Began = s.moment(w[0]) },
		"seen-on":    func([]string) { s.look.SeenPoweredOn = true },
		"back":       func(w []string) { s.back(w[0], s.facts(w[1:])) },
		"living":     func(w []string) { s.look.MaybeRunning = map[string]bool{w[0]: true} },
		"room":       func(w []string) { s.look.Allocations[w[0]] = w[1:] },
		"host":       func(w []string) { s.host(w[0], w[1], s.facts(w[2:])) },
		"instance":   func(w []string) { s.instance(w[0], w[1], s.facts(w[2:])) },
		"evacuation": func(w []string) { s.evacuation(w[0], w[1], w[2], s.facts(w[3:])) },
		"events":     func(w []string) { s.events(w[0], s.facts(w[1:])) },
	}[words[0]]
	if !known {
		s.Fatalf("%q is no line of a look", words[0])
	}
	if read(words[1:]); s.err != nil {
		s.Fatal(s.err)
	}
}

// fenced reads a line about the fencing of src.
func (s *scene) fenced(since string, facts map[string]string) {
	s.record.Since, s.appeared.Before = s.moment(since), s.look.Now
	if first := facts["first"]; first != "" {
		s.record.Gen, s.record.ID = 2, strconv.FormatInt(s.moment(first).UnixNano(), 36)
	}
	if by := facts["by"]; by != "" {
		s.record.StampedBy = by
	}
	if before := facts["appeared"]; before != "" {
		s.appeared.Before = s.moment(before)
	}
	if after := facts["after"]; after != "" {
		s.appeared.After = s.moment(after)
	}
	if at := facts["told"]; at != "" {
		s.told = record.NovaMarker{Gen: 1, Since: s.record.Since, FencedAt: s.moment(at)}
	}
}

func (s *scene) back(host string, facts map[string]string) {
	s.look.PoweredOn[host] = true
	if since := facts["since"]; since != "" {
		s.look.PoweredOnSince[host] = s.moment(since)
	}
}

func (s *scene) host(name, state string, facts map[string]string) {
	one := nova.Service{Host: name, Up: state == "up", ForcedDown: state == "down",
		Enabled: state == "up" && facts["disabled"] == "", Partial: facts["partial"] != ""}
	if fenced := facts["fenced"]; fenced != "" {
		one.DisabledReason = record.NovaMarker{Gen: 1, Since: s.moment(fenced)}.DisabledReason()
	}
	if told := facts["told"]; told != "" {
		at, span := s.moment(told), time.Duration(0)
		if until := facts["until"]; until != "" {
			span = s.moment(until).Sub(at)
		}
		one.DisabledReason = record.NovaMarker{Gen: 1, Since: s.moment("12:00:00"), FencedAt: at, Uncertainty: span}.DisabledReason()
	}
	if facts["forgotten"] != "" {
		one.DisabledReason = nova.DisownedReason
	}
	if heard := facts["heard"]; heard != "" {
		one.Updated = s.moment(heard)
	}
	if name == "src" {
		s.look.Services = nil
	}
	s.look.Services = append(s.look.Services, one)
}

// exceptionOf returns the meaning of a scenario's fault. Only libvirtError has a traceback, which is that of a spawn.
func exceptionOf(fault string) nova.Exception {
	if fault == "libvirtError" {
		return nova.Exception{Guest: nova.FoundNoGuest}
	}
	return nova.ReadException(fault, "")
}

func (s *scene) instance(id, state string, facts map[string]string) {
	one := nova.Server{ID: id, Name: "vm-" + id, Host: "src", VMState: state, TaskState: facts["task"],
		Fault: facts["fault"], Exception: exceptionOf(facts["fault"]), Partial: state == "partial"}
	if changed := facts["changed"]; changed != "" {
		one.Updated = s.moment(changed)
	}
	s.look.Servers = append(s.look.Servers, one)
}

func (s *scene) evacuation(id, instance, status string, facts map[string]string) {
	n, err := strconv.Atoi(id)
	if err != nil {
		s.Fatal(err)
	}
	one := nova.Migration{ID: n, Instance: instance, Source: "src", Dest: facts["to"], Status: nova.Status(status), Created: s.moment("03:00:10")}
	if from := facts["from"]; from != "" {
		one.Source = from
	}
	if created := facts["created"]; created != "" {
		one.Created = s.moment(created)
	}
	if written := facts["written"]; written != "" {
		one.Updated = s.moment(written)
	}
	s.look.Evacuations = append(s.look.Evacuations, one)
}

func (s *scene) events(id string, facts map[string]string) {
	n, err := strconv.Atoi(id)
	if err != nil {
		s.Fatal(err)
	}
	c := nova.RebuildEvents{Host: facts["on"], Failed: facts["failed"] != "", Failure: facts["failure"], Err: facts["given-up"],
		Exception: exceptionOf(facts["failure"])}
	for name, at := range map[string]*time.Time{"sent": &c.Sent, "taken": &c.Started, "ended": &c.Ended} {
		if text := facts[name]; text != "" {
			*at = s.moment(text)
		}
	}
	s.look.Events[n] = c
}

// shown returns what the look means, in words.
func (s *scene) shown() string {
	if s.look.Began.IsZero() {
		s.look.Began = s.look.Now
	}
	s.look.EventsFetchedAt = map[int]time.Time{}
	for id := range s.look.Events {
		s.look.EventsFetchedAt[id] = s.look.Now
	}
	s.look.Fenced = s.look.Clock.RecordedFencing(s.record, s.told, "here", s.appeared)
	h := Read(s.look)
	var out strings.Builder
	for _, about := range []struct {
		is   bool
		what string
	}{{h.HeartbeatAfterFencing, "src was heard of after its fencing"}, {h.Intact && h.Service.Up, "src needs nobody"}, {h.MovedCount > 0, fmt.Sprintf("%d left src", h.MovedCount)},
		{len(h.MovedOnRetry) > 0, "not by their first evacuation: " + strings.Join(h.MovedOnRetry, " ")}} {
		if about.is {
			fmt.Fprintln(&out, about.what)
		}
	}
	for _, i := range h.Instances {
		fmt.Fprintf(&out, "%s %s\n", i.Server.ID, strings.Join(verdict(i), "; "))
		for _, e := range i.Evacuations {
			at := ""
			if e.Target != "" {
				at = " (" + e.Target + ")"
			}
			fmt.Fprintf(&out, "  %d %s%s\n", e.ID, outcomes[e.Outcome], at)
		}
		if asked := asks(i); len(asked) > 0 {
			fmt.Fprintf(&out, "  asks %s\n", strings.Join(asked, ", "))
		}
	}
	return strings.TrimRight(out.String(), "\n")
}

// verdict returns what the look means for the whole instance.
func verdict(i Instance) []string {
	var all []string
	switch {
	case i.Server.Partial:
		all = append(all, "is unknown")
	case i.ArrivedAfterFencing:
		all = append(all, "runs on the host")
	case i.InProgress && i.Dest != "":
		all = append(all, "is under way to "+i.Dest)
	case i.InProgress:
		all = append(all, "is under way")
	default:
		all = append(all, "stays")
	}
	if i.StaleRequestOn != "" {
		all = append(all, "a stale request may be queued on "+i.StaleRequestOn)
	}
	if i.Failed && !i.InProgress {
		all = append(all, "its evacuation failed")
	}
	if what := [...]string{"", "guest in reach on ", "guest out of reach on ", "dead guest on "}[i.Guest.State]; what != "" {
		all = append(all, what+i.Guest.Host)
	}
	return all
}

// asks returns what has to be asked after this look.
func asks(i Instance) []string {
	turn := Submit
	if i.InProgress || i.Server.Partial {
		turn = Follow
	}
	q := i.Queries(turn)
	var all []string
	for _, m := range q.Events {
		all = append(all, fmt.Sprintf("the events of %d", m.ID))
	}
	if q.Allocations {
		all = append(all, "placement")
	}
	if q.AllRecords {
		all = append(all, "its records on all hosts")
	}
	return all
}

// outcomes has the texts' names for the outcomes.
var outcomes = [...]string{"unknown", "with the conductor", "queued", "waiting for a dead destination", "at work",
	"taken after its destination's fencing", "arriving",
	"failed", "ended in error", "given up by the conductor", "lost", "died with a controller", "destination dead",
	"came to nothing", "left over",
	"came before the fencing", "came after the fencing", "between other hosts"}
