package chaos

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// ---- the stories of testdata/scenarios: one failure each, at a site with the recommended configuration
//
// A file has a comment, the row of the README's table that it shows, the commands of story_commands.go, a line of
// four dashes, and the transcript that story_transcript.go writes.

const (
	rowPrefix  = "README: "
	storyEnd   = "\n----\n"
	storyFiles = "testdata/scenarios/*.txt"
)

// unplayedRows has the rows of the README's table of failures that the site cannot play, and why.
var unplayedRows = map[string]string{
	"a plug is pulled, with a PDU": "the model of Pacemaker has one power device for each host, and no second level",
}

func parseStory(content string) (story, error) {
	text, _, found := strings.Cut(content, storyEnd)
	if !found {
		return story{}, fmt.Errorf("the line %q is missing below the commands", strings.TrimSpace(storyEnd))
	}
	st := story{text: text, layout: layout{rebuildTime: rebuildTime}}
	for n, line := range strings.Split(text, "\n") {
		row, isRow := strings.CutPrefix(line, rowPrefix)
		switch {
		case line == "", strings.HasPrefix(line, "#"):
		case isRow:
			st.row = row
		case !st.add(line):
			return story{}, fmt.Errorf("line %d is none of the commands of story_commands.go: %s", n+1, line)
		}
	}
	if len(st.layout.instances) == 0 || len(st.commands) == 0 {
		return story{}, errors.New("it needs the site's hosts, and a command")
	}
	return st, nil
}

func readStories(t *testing.T) (stories []story) {
	paths, _ := filepath.Glob(storyFiles)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s", storyFiles)
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		st, err := parseStory(string(content))
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		st.path = path
		stories = append(stories, st)
	}
	return stories
}

// newStorySite returns a recommended site whose hosts are remote nodes.
func newStorySite(t *testing.T, l layout, off guards) *site {
	w := &world{t: t, seed: 1, began: time.Now(), records: &store.Memory{}, counter: map[string]int{}, isStory: true,
		guards: off, verbose: *seed != 0}
	s := &site{world: w, recommended: true, gated: true, packaged: true, keepsParked: true,
		spares: true, startedAt: w.began.Add(-24 * time.Hour),
		running: map[string]*siteProcess{}, nodeLists: emptyNodeLists(), faults: map[string]int{},
		vetoes: map[siteVeto]time.Time{}}
	cfg := novasim.Config{Seed: w.seed, Now: w.clock(novaClock), Conductors: conductors, RebuildTime: l.rebuildTime,
		ScheduleTime: time.Second, SyncDelay: 30 * time.Second, DeadConnectionTime: 3 * time.Minute,
		Context: t.Context()}
	for n, count := range l.instances {
		h := &siteHost{name: fmt.Sprint("compute-", n+1), power: true, computeStarted: true, link: connected,
			linkSince: w.began, connectedAt: s.startedAt}
		s.computes, cfg.Hosts = append(s.computes, h), append(cfg.Hosts, h.name)
		cfg.Instances = append(cfg.Instances, l.batches(h.name, count)...)
	}
	w.cloud = novasim.New(cfg)
	for _, prepare := range l.storage {
		prepare(&stage{site: s})
	}
	time.Sleep(storyTime - calmTime)
	return s
}

// play returns the transcript of a story, and what the site's checks have found. Each story has to end with all guests
// running, so that -update cannot accept one that does not.
func (st story) play(t *testing.T, off guards) (text string, found violations) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(newStorySite(t, st.layout, off))
		s.begin()
		time.Sleep(storyTime + quietOffset - time.Since(s.began))
		s.beginTranscript()
		for _, command := range st.commands {
			command(s)
		}
		text = s.endTranscript()
		s.expectRunningAfter(0)
		s.checkDisks()
		s.checkGroups()
		for _, b := range s.cloud.Report().Breaches {
			s.violateAs(classOf(b.Kind), "%s: %.8s: %s", b.Kind, b.Instance, b.What)
		}
		s.locked(func() { found = s.siteViolations })
		s.end()
	})
	return text, found
}

// TestScenarios compares each story with its transcript. -update writes the transcripts, and -seed 1 prints the logs.
func TestScenarios(t *testing.T) {
	for _, st := range readStories(t) {
		t.Run(strings.TrimSuffix(filepath.Base(st.path), ".txt"), func(t *testing.T) {
			t.Parallel()
			transcript, found := st.play(t, guards{})
			for _, v := range found {
				t.Error(v)
			}
			golden.Compare(t, st.path, st.text+storyEnd+transcript)
		})
	}
}

// failuresInReadme returns the first column of the README's table of failures.
func failuresInReadme(t *testing.T) (rows []string) {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(readme), "\n| failure |")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, line := range strings.Split(table, "\n| ")[1:] {
		failure, _, _ := strings.Cut(line, " |")
		rows = append(rows, strings.TrimSuffix(failure, " †"))
	}
	if len(rows) == 0 {
		t.Fatal("README.md has no table of failures")
	}
	return rows
}

func TestScenariosCoverTheFailuresOfTheReadme(t *testing.T) {
	rows, shownBy := failuresInReadme(t), map[string]string{}
	for _, st := range readStories(t) {
		if st.row != "" {
			shownBy[st.row] = st.path
		}
	}
	for _, row := range rows {
		switch path, reason := shownBy[row], unplayedRows[row]; {
		case path == "" && reason == "":
			t.Errorf("the README's row %q has no file in %s, and no reason in unplayedRows", row, storyFiles)
		case path != "" && reason != "":
			t.Errorf("%s shows the README's row %q: delete it from unplayedRows", path, row)
		}
	}
	for _, row := range slices.Concat(slices.Sorted(maps.Keys(shownBy)), slices.Sorted(maps.Keys(unplayedRows))) {
		if !slices.Contains(rows, row) {
			t.Errorf("the README has no row %q, which a scenario or unplayedRows names", row)
		}
	}
}

func TestScenariosWithAMistakeAreRefused(t *testing.T) {
	const hosts = "the site has 2 hosts with 1 instance each\n"
	for content, want := range map[string]string{
		hosts + "compute-1 hangs\n":                     "is missing",
		hosts + "compute-1 melts" + storyEnd:            "line 2 is none",
		hosts + "wait a while" + storyEnd:               "line 2 is none",
		hosts + "compute-3 hangs" + storyEnd:            "line 2 is none",
		hosts + "compute-3 has 9 instances" + storyEnd:  "line 2 is none",
		hosts + "the guest of vm-3 crashes" + storyEnd:  "line 2 is none",
		hosts + "# A comment is no command." + storyEnd: "and a command",
	} {
		if _, err := parseStory(content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got the error %v, want one with %q", content, err, want)
		}
	}
}
