package stored

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/older"
)

// inEach runs a test for each saved path that matches a pattern in a commit's directory.
func inEach(t *testing.T, pattern string, test func(t *testing.T, path string)) {
	paths, err := filepath.Glob(filepath.Join("testdata", "*", pattern))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no directory of testdata has %s (%v)", pattern, err)
	}
	for _, path := range paths {
		t.Run(strings.TrimPrefix(path, "testdata/"), func(t *testing.T) { test(t, path) })
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func lines(t *testing.T, path string) []string {
	t.Helper()
	return strings.Split(strings.TrimSuffix(read(t, path), "\n"), "\n")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheLastReleaseIsRecorded(t *testing.T) {
	if found, _ := filepath.Glob("testdata/*-" + older.Previous); len(found) != 1 {
		t.Errorf("directories of %s: got %d, want 1; run 'go run ./test/release/stored/record %[1]s'",
			older.Previous, len(found))
	}
}

// The recorder goes on when a program omits a step, so a recording on a slow machine may be incomplete.
func TestEachRecordingIsComplete(t *testing.T) {
	always := []string{"phase=fenced", "phase=evacuating", "phase=evacuated", "phase=returning",
		"hold=operator", "hold=resumed", "hold=guard", " doubt="}
	inEach(t, "", func(t *testing.T, dir string) {
		wanted, files := always, []string{"property_set.xml", "disabled_reasons"}
		if !strings.Contains(dir, "/dev-") {
			wanted = slices.Concat(always, []string{"hold=source", "hold=name", "wish=admit", "wish=forget"})
			files = append(files, "records.disarmed", "journals/evacuation/journal.jsonl", "setup/undo.xml")
		}
		records := read(t, filepath.Join(dir, "records"))
		for _, field := range wanted {
			if !strings.Contains(records, field) {
				t.Errorf("no record has %s", field)
			}
		}
		if strings.Contains(records, "text_crc=") { // verifications came with the same release
			files = append(files, "records.verifications")
		}
		for _, file := range files {
			if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
				t.Error(err)
			}
		}
	})
}
