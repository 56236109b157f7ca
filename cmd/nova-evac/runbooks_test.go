package main

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// placeholders fills in what the reader of a runbook or an alert does. It also shortens a wait that would run out here.
var placeholders = strings.NewReplacer("HOST…", "compute-1 compute-2", "HOST", "compute-1",
	"{{ $labels.host }}", "compute-1", `"`, "'", "--wait-protected 5m", "--wait-protected 1s")

// commandsIn returns the commands of nova-evac in the code spans and the indented lines of a text.
func commandsIn(text string) (commands []string) {
	indented := regexp.MustCompile(`(?m)^ {4,}nova-evac .*$`).FindAllString(text, -1)
	for _, line := range slices.Concat(indented, codeSpans(strings.Join(strings.Fields(text), " "))) {
		for command := range strings.SplitSeq(line, "&&") {
			if command = strings.TrimSpace(command); strings.HasPrefix(command, "nova-evac ") {
				commands = append(commands, placeholders.Replace(command))
			}
		}
	}
	return commands
}

// Whoever is woken by an alert pastes its commands. Here they find a cloud and no cluster, so they may fail for that,
// but never for their words.
func TestTheDocumentationsRunbookCommandsRunAsWritten(t *testing.T) {
	rules, err := os.ReadFile(filepath.Join(repository, "docs/monitoring/nova-evac.rules.yml"))
	if err != nil {
		t.Fatal(err)
	}
	texts := pages(t)
	maps.DeleteFunc(texts, func(page, _ string) bool { return filepath.Dir(page) != "docs/runbooks" })
	commands := commandsIn(string(rules))
	for _, text := range texts {
		commands = append(commands, commandsIn(text)...)
	}
	if len(commands) < len(texts) {
		t.Fatalf("%d runbooks have only the commands %q", len(texts), commands)
	}
	script := "cloud compute-1=1 compute-2=0\n"
	for _, command := range slices.Compact(slices.Sorted(slices.Values(commands))) {
		script += "accepted " + command + "\n"
	}
	file := filepath.Join(t.TempDir(), "runbooks.txtar")
	if err := os.WriteFile(file, []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Files: []string{file},
		Setup: func(env *testscript.Env) error { // the first directory has nova-evac, and none of Pacemaker's tools
			env.Setenv("PATH", filepath.SplitList(env.Getenv("PATH"))[0])
			env.Setenv("HOME", env.WorkDir)
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"cloud": startCloud,
			"accepted": func(ts *testscript.TestScript, _ bool, command []string) {
				if codeOf(ts, command) == "2" {
					ts.Fatalf("the command is refused as written")
				}
			},
		},
	})
}
