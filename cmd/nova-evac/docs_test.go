package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

const (
	repository = "../.."
	// width is the most columns of a line of prose. Rows of tables and code may be wider.
	width = 100
)

var (
	link   = regexp.MustCompile(`\[[^\]]*\]\(([^)\s]+)\)`)
	source = regexp.MustCompile("`((?:cmd|ocf|pkg|test)/[^`* ]+)`")
	punct  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// pages gives the text of every page for people, by its path in the repository.
func pages(t *testing.T) map[string]string {
	t.Helper()
	text := map[string]string{}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "test/lab/*.md"} {
		paths, err := filepath.Glob(filepath.Join(repository, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			name, err := filepath.Rel(repository, path)
			if err != nil {
				t.Fatal(err)
			}
			text[name] = string(content)
		}
	}
	if len(text) < 4 {
		t.Fatalf("there are only %d pages", len(text))
	}
	return text
}

// anchors returns the anchors that GitHub makes of a page's headings.
func anchors(text string) map[string]bool {
	found := map[string]bool{}
	for line := range strings.Lines(text) {
		if heading := strings.TrimLeft(line, "#"); heading != line && strings.HasPrefix(heading, " ") {
			found[anchor(heading)] = true
		}
	}
	return found
}

func anchor(heading string) string {
	return strings.ReplaceAll(punct.ReplaceAllString(strings.ToLower(strings.TrimSpace(heading)), ""), " ", "-")
}

func TestTheDocumentationsLinksResolve(t *testing.T) {
	pages := pages(t)
	for page, text := range pages {
		for _, match := range source.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(repository, match[1])); err != nil {
				t.Errorf("%s names a file of the code: %v", page, err)
			}
		}
		for _, match := range link.FindAllStringSubmatch(text, -1) {
			target := match[1]
			if strings.Contains(target, "://") {
				continue
			}
			file, anchor, _ := strings.Cut(target, "#")
			path := page
			if file != "" {
				path = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(filepath.Join(repository, path)); err != nil {
				t.Errorf("%s: %s: %v", page, target, err)
			} else if anchor != "" && !anchors(pages[path])[anchor] {
				t.Errorf("%s: %s: %s has no such heading", page, target, path)
			}
		}
	}
}

func TestTheDocumentationsProseIsWrapped(t *testing.T) {
	for page, text := range pages(t) {
		n := 0
		for line := range strings.Lines(text) {
			n++
			line = strings.TrimRight(line, "\n")
			apart := strings.HasPrefix(line, "|") || strings.HasPrefix(line, "    ") || strings.HasPrefix(line, "<!--")
			if length := utf8.RuneCountInString(line); length > width && !apart {
				t.Errorf("%s:%d has %d columns", page, n, length)
			}
		}
	}
}

func TestTheChangelogBeginsWithThisVersion(t *testing.T) {
	release, isDev := strings.CutSuffix(strings.TrimSpace(versionFile), devSuffix)
	sections := strings.Split(pages(t)["CHANGELOG.md"], "\n## ")[1:]
	if isDev && strings.HasPrefix(sections[0], "Unreleased\n") {
		sections = sections[1:]
	}
	if !strings.HasPrefix(sections[0], release+" (") {
		t.Errorf("VERSION is %q, but the changelog has %.20q; see \"Release\" in CONTRIBUTING.md", versionFile, sections[0])
	}
}

// mostWords is the most words that a sentence of the manual may have.
const mostWords = 25

var (
	// noProse matches comments, code, tables and headings.
	noProse = regexp.MustCompile("(?s:<!--.*?-->|```.*?```)|(?m:^(?:    |[|#]).*$)")
	// Code counts as one word. The target of a link and a text in brackets do not count.
	code          = regexp.MustCompile("`[^`]*`")
	target        = regexp.MustCompile(`\]\([^)]*\)`)
	brackets      = regexp.MustCompile(`\([^()]*\)`)
	paragraph     = regexp.MustCompile(`\n\s*(?:\n|[-*] |\d+\. )`)
	endOfSentence = regexp.MustCompile(`[.:?!]\**\s`)
)

func TestTheDocumentationsSentencesAreShort(t *testing.T) {
	for page, text := range pages(t) {
		if page != "README.md" && !slices.Contains([]string{"docs", "docs/runbooks"}, filepath.Dir(page)) {
			continue
		}
		for _, part := range paragraph.Split(noProse.ReplaceAllString(text, "\n"), -1) {
			part = brackets.ReplaceAllString(target.ReplaceAllString(code.ReplaceAllString(part, "X"), "]"), "")
			for _, sentence := range endOfSentence.Split(part, -1) {
				if n := len(strings.Fields(sentence)); n > mostWords {
					t.Errorf("%s has a sentence of %d words: %s", page, n, strings.Join(strings.Fields(sentence), " "))
				}
			}
		}
	}
}

// mention matches how code, messages and scripts name a page, with a heading or without.
var mention = regexp.MustCompile(`docs/[\w/-]+\.md(?:, \\?"([^"\\]+)\\?")?`)

// TestWhatIsNamedElsewhereIsThere: messages, examples and comments send people to pages, too.
func TestWhatIsNamedElsewhereIsThere(t *testing.T) {
	pages := pages(t)
	err := filepath.WalkDir(repository, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "dist"}, entry.Name()):
			return filepath.SkipDir
		case !entry.Type().IsRegular() || filepath.Ext(path) == ".md" || filepath.Ext(path) == ".png":
			return nil
		}
		text, err := os.ReadFile(path)
		for _, match := range mention.FindAllStringSubmatch(string(text), -1) {
			page, _, _ := strings.Cut(match[0], ",")
			if pages[page] == "" {
				t.Errorf("%s names %s, which is not there", path, page)
			} else if match[1] != "" && !anchors(pages[page])[anchor(match[1])] {
				t.Errorf("%s names %s, which has no such heading", path, match[0])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// detail matches the lines about single instances.
var detail = regexp.MustCompile(`(?m)^  (?:queued|starting|failed|stays) [^\n]*\n(?: {4,}[^\n]*\n)*`)

// TestTheManualShowsAFailedFencing: the supervisors' tests keep what status prints in that scenario.
func TestTheManualShowsAFailedFencing(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(repository, "pkg/supervisor/testdata/status/dead-bmc.golden"))
	if err != nil {
		t.Fatal(err)
	}
	if err := golden.Block(filepath.Join(repository, "docs/runbooks/NovaEvacHostNotFenced.md"), "dead-bmc",
		detail.ReplaceAllString(string(text), ""), strings.Clone); err != nil {
		t.Error(err)
	}
}

func TestTheDocumentationHasEveryAlert(t *testing.T) {
	rules, err := os.ReadFile(filepath.Join(repository, "docs/monitoring/nova-evac.rules.yml"))
	if err != nil {
		t.Fatal(err)
	}
	page := pages(t)["docs/monitoring.md"]
	for _, match := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		if !strings.Contains(page, "`"+match[1]+"`") {
			t.Errorf("docs/monitoring.md lacks the alert %s", match[1])
		}
	}
}

func TestTheReferenceHasTheExitCodes(t *testing.T) {
	rows := [][]string{{"exit code", "means"}}
	for _, code := range golden.Constants(t, "main.go", "Exit codes") {
		rows = append(rows, []string{code.Value, code.About})
	}
	golden.Table(t, filepath.Join(repository, "docs/reference/exit-codes.md"), "exit codes", rows)
}

// The README copies its figures, so that it cannot claim more than the benchmarks have measured.
func TestTheReadmeHasTheBenchmarksFigures(t *testing.T) {
	benchmarks := pages(t)["docs/reference/benchmarks.md"]
	// measured returns the first time in the benchmarks' row that begins with a text.
	measured := func(row string) string {
		pattern := `\n\| ` + regexp.QuoteMeta(row) + `[^|]*\|[^|]*?(\d+(?: to \d+)? s)\b`
		match := regexp.MustCompile(pattern).FindStringSubmatch(benchmarks)
		if match == nil {
			t.Fatalf("the benchmarks have no time in a row that begins with %q", row)
		}
		return match[1]
	}
	golden.Table(t, filepath.Join(repository, "README.md"), "figures", [][]string{
		{"failure", "what happens", "the guests work after"},
		{"a host loses its power, and its BMC says so", "it is fenced and evacuated at once",
			measured("from a power cut, with four real guests")},
		{"a host hangs, or loses its network", "it keeps its power for 50 seconds, and is then fenced and evacuated",
			measured("from the loss of a host's network")},
		{"a host has 100 instances, whose rebuilds take 60 s †", "with ten destinations, they move in one wave",
			measured("`large` | 100 instances, 10 destinations") + " of evacuation, on a simulated clock"},
		{"three hosts hang †", "that looks like a failed switch, so they keep their power until you decide, or for ten minutes and 50 seconds",
			measured("from the hang of three")},
		{"a plug is pulled, without a PDU", "the BMC is dead too, so nothing proves that the host is off; a critical alert fires",
			"**your confirmation**"},
		{"a plug is pulled, with a PDU †", "its outlets are turned off, and it is evacuated", measured("from a pulled plug")},
		{"a hyperconverged machine loses its power †", "the evacuation waits until Nova and RabbitMQ have recovered",
			measured("from the power cut of a hyperconverged")},
		{"a controller fails during an evacuation †", "another one takes over, and repeats the rebuilds that Nova has lost",
			measured("from a power cut until all 16 instances run")},
		{"the whole site loses its power †", "the guests are started on their own hosts",
			measured("from the end of a blackout") + ", counted from the return of the power"},
		{"a guest's QEMU crashes", "it is restarted, if a rule allows that", measured("from the kill of a QEMU")},
	})
}
