package disks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// clockOf returns the time by a host's clock. They differ by hours.
func clockOf(host string) time.Time { return noon.Add(time.Duration(host[0]-'b') * 5 * time.Hour) }

// reportsOf parses reports such as "a: b c-5m", in which a finds b's latest mark, and one of c that is five minutes
// older than c's latest. "a!" is silent, after that report.
func reportsOf(lines ...string) Reports {
	reports := Reports{}
	for _, line := range lines {
		head, marks, _ := strings.Cut(line, ":")
		host, isSilent := strings.CutSuffix(head, "!")
		r := Report{Answers: !isSilent, Marks: instancemonitor.Marks{Written: clockOf(host),
			Storage: instancemonitor.Storage{Host: host}, Seen: map[string]time.Time{host: clockOf(host)}}}
		for mark := range strings.FieldsSeq(marks) {
			writer, text, _ := strings.Cut(mark, "-")
			lag, _ := time.ParseDuration(text)
			r.Marks.Seen[writer] = clockOf(writer).Add(-lag)
		}
		if isSilent {
			r.Err = instancemonitor.ErrSilent
		}
		reports[host] = r
	}
	return reports
}

func TestViewFindsGroupsAndDepartures(t *testing.T) {
	for name, c := range map[string]struct {
		reports          []string
		groups, departed string
	}{
		"all share":                   {[]string{"a: b c-2m", "b: a-1m c", "c: a b"}, "[[a b c]]", "[]"},
		"local disks":                 {[]string{"a:", "b:"}, "[[a] [b]]", "[]"},
		"two pools":                   {[]string{"a: c", "b: d", "c: a", "d: b"}, "[[a c] [b d]]", "[]"},
		"a new host":                  {[]string{"a: b", "b: a", "c: a b"}, "[[a b c]]", "[]"},
		"a host has just booted":      {[]string{"a: b c-9h", "b: a c-9h", "c: a b"}, "[[a b c]]", "[]"},
		"a host is off":               {[]string{"a: b c", "b: a c", "c!: a-9h b-9h"}, "[[a b]]", "[]"},
		"a host outside":              {[]string{"a: b x-9h", "b: a x-9h"}, "[[a b]]", "[]"},
		"a mount is lost":             {[]string{"a: b c-3m", "b: a c-3m", "c:"}, "[[a b] [c]]", "[c]"},
		"one of two loses it":         {[]string{"a:", "b: a-3m"}, "[[a] [b]]", "[a]"},
		"a copy is beneath the mount": {[]string{"a: b c-3m", "b: a c-3m", "c: a-9h b-9h"}, "[[a b] [c]]", "[c]"},
		"that copy has a host that is off": {[]string{"a: b c-3m d", "b: a c-3m d", "c: a-9h b-9h d", "d!: a-9h"},
			"[[a b] [c]]", "[c]"},
	} {
		t.Run(name, func(t *testing.T) {
			v := NewView(reportsOf(c.reports...))
			var groups [][]string
			for _, g := range v.Groups {
				groups = append(groups, g.Hosts)
			}
			if got := fmt.Sprint(groups); got != c.groups {
				t.Errorf("groups: got %s, want %s", got, c.groups)
			}
			if got := fmt.Sprint(slices.Sorted(maps.Keys(v.Departures()))); got != c.departed {
				t.Errorf("departed: got %s, want %s", got, c.departed)
			}
		})
	}
}

func TestAskPutsOneQuestionForEachSource(t *testing.T) {
	all := []string{"a: b c d", "b: a c d", "c: a b d", "d: a b c", "e:"}
	for name, c := range map[string]struct {
		reports []string
		// fails is a host whose answer is an error, and lost one that finds nothing any more.
		fails, lost string
		// asked are the hosts that get a question about a, and yes those that have its disk.
		asked, yes string
	}{
		"one answers for all":        {reports: all, asked: "b", yes: "b c d"},
		"it fails":                   {reports: all, fails: "b", asked: "b c", yes: "c d"},
		"it has just lost its mount": {reports: all, lost: "b", asked: "b c", yes: "c d"},
		"another has reported that":  {reports: []string{"a: b c-1m", "b: a c-1m", "c:"}, asked: "b", yes: "b"},
		"a has marked last":          {reports: []string{"a: b c", "b:", "c: b"}, asked: "b", yes: "b c"},
		"local disks":                {reports: []string{"a:", "b:", "c:"}},
		"a is silent":                {reports: []string{"a!: b", "b: a"}, asked: "b", yes: "b"},
		"a has left long ago":        {reports: []string{"a:", "b: a-9h"}, asked: "b"},
		"a silent host says nothing": {reports: []string{"a: b c", "b!: a c", "c: a b"}, asked: "c", yes: "c"},
		"a has never written a mark": {reports: []string{"b: c", "c: b", "d:"}, asked: "b"},
	} {
		t.Run(name, func(t *testing.T) {
			reports := reportsOf(c.reports...)
			var asked []string
			ask := func(
				_ context.Context, host string, q instancemonitor.DiskQuestion,
			) (instancemonitor.DiskAnswer, error) {
				asked = append(asked, host)
				answer := instancemonitor.DiskAnswer{Host: host}
				switch mark, wasSeen := reports[host].Marks.Seen["a"]; {
				case host == c.fails:
					return answer, errors.New("the storage hangs")
				case host == c.lost:
					return answer, nil
				case wasSeen:
					answer.Mark = mark
				default:
					answer.Mark = reports["a"].Marks.Written
				}
				answer.Found = q.Instances
				return answer, nil
			}
			monitors := &novasim.Monitors{OnDisks: ask}
			source := Source{Service: nova.Service{Host: "a", Updated: noon}, Instances: []string{"vm"}}
			facts := rules.HostFacts{Looks: NewView(reports).Ask(t.Context(), monitors, []Source{source}).Looks["a"]}
			yes := ReachOf(facts, "vm", []string{"b", "c", "d", "e"}).Hosts[Yes]
			if strings.Join(asked, " ") != c.asked || strings.Join(yes, " ") != c.yes {
				t.Errorf("asked: got %v, want %q; yes: got %v, want %q", asked, c.asked, yes, c.yes)
			}
		})
	}
}

func TestAskSpreadsItsQuestions(t *testing.T) {
	var mu sync.Mutex
	questions := map[string]int{}
	ask := func(_ context.Context, host string, _ instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
		mu.Lock()
		defer mu.Unlock()
		questions[host]++
		return instancemonitor.DiskAnswer{Host: host, Mark: noon}, nil
	}
	monitors := &novasim.Monitors{OnDisks: ask}
	var sources []Source
	for _, host := range []string{"a", "b", "c"} {
		sources = append(sources, Source{Service: nova.Service{Host: host}})
	}
	NewView(reportsOf("a: b c", "b: a c", "c: a b")).Ask(t.Context(), monitors, sources)
	if want := map[string]int{"a": 1, "b": 1, "c": 1}; !maps.Equal(questions, want) {
		t.Errorf("questions: got %v, want %v", questions, want)
	}
}

func TestOnlyTheMarkOfAHostThatIsGoneIsRetired(t *testing.T) {
	const old = "a: x-800h"
	listed, partial := []nova.Service{{Host: "a"}}, []nova.Service{{Host: "a", Partial: true}}
	records := []record.Stored{{Host: "x"}}
	for name, c := range map[string]struct {
		earlier, now []string
		services     []nova.Service
		records      []record.Stored
		isRetired    bool
	}{
		"it is gone":                      {[]string{old}, []string{old}, listed, nil, true},
		"Nova lists it":                   {[]string{old}, []string{old}, []nova.Service{{Host: "x"}}, nil, false},
		"a cell is down":                  {[]string{old}, []string{old}, partial, nil, false},
		"Nova lists nothing":              {[]string{old}, []string{old}, nil, nil, false},
		"it has a record":                 {[]string{old}, []string{old}, listed, records, false},
		"the cluster has it":              {[]string{old}, []string{old, "x!:"}, listed, nil, false},
		"another cloud's host is down":    {[]string{"a: x-200h"}, []string{"a: x-200h"}, listed, nil, false},
		"another cloud's clock is wrong":  {[]string{"a: x-801h"}, []string{old}, listed, nil, false},
		"the supervisor has just started": {nil, []string{old}, listed, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			reports, earlier := reportsOf(c.now...), reportsOf(c.earlier...)
			for _, r := range []Reports{reports, earlier} { // x has a's clock, so that its lag is its age
				if a, exists := r["a"]; exists {
					a.Marks.Seen["x"] = a.Marks.Seen["x"].Add(clockOf("a").Sub(clockOf("x")))
				}
			}
			got := Retired(NewView(reports).Abandoned(NewView(earlier))["a"], c.services, c.records)
			if slices.Equal(got, []string{"x"}) != c.isRetired || len(got) > 1 {
				t.Errorf("retired: got %v, want x: %v", got, c.isRetired)
			}
		})
	}
}

func TestOnlyTheSourcesStorageShowsThatAHostHasNeverMarked(t *testing.T) {
	marks := func(seen ...string) instancemonitor.Marks {
		m := instancemonitor.Marks{Written: noon, Seen: map[string]time.Time{}}
		for _, host := range seen {
			m.Seen[host] = noon
		}
		return m
	}
	unheard := Report{Err: instancemonitor.ErrSilent}
	for name, c := range map[string]struct {
		source, host Report
		want         bool
	}{
		"no mark anywhere":           {Report{Marks: marks("source")}, unheard, true},
		"the source finds its mark":  {Report{Marks: marks("source", "host")}, unheard, false},
		"it has reported a mark":     {Report{Marks: marks("source")}, Report{Marks: marks("host")}, false},
		"its monitor answers":        {Report{Marks: marks("source")}, Report{Answers: true}, false},
		"the source was never heard": {unheard, unheard, false},
	} {
		if got := (Reports{"source": c.source, "host": c.host}).HasNeverMarked("host", "source"); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
