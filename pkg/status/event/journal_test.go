package event

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheFileOfAJournalIsBounded(t *testing.T) {
	dir := t.TempDir()
	f := Journal{Dir: dir, size: 2000}
	for n := range 100 {
		if err := f.Append(Event{Name: Sent, Instance: fmt.Sprint(n)}); err != nil {
			t.Fatal(err)
		}
	}
	events, broken, err := ReadJournal(dir)
	if err != nil || broken != 0 || len(events) < 20 || events[len(events)-1].Instance != "99" {
		t.Fatalf("%d events, %d broken, %v", len(events), broken, err)
	}
	for n, e := range events[1:] {
		if before := events[n]; before.Instance >= e.Instance && len(before.Instance) == len(e.Instance) {
			t.Errorf("%s before %s", before.Instance, e.Instance)
		}
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 2 {
		t.Fatalf("%v, %v", files, err)
	}
	for _, file := range files {
		if info, err := file.Info(); err != nil || info.Size() > 2000 || info.Mode() != 0o600 {
			t.Errorf("%s: %v, %v", file.Name(), info, err)
		}
	}
}

func TestALineThatIsNoEventIsCounted(t *testing.T) {
	dir := t.TempDir()
	if events, broken, err := ReadJournal(dir); len(events) != 0 || broken != 0 || err != nil {
		t.Errorf("of no journal: %v, %d, %v", events, broken, err)
	}
	f := Journal{Dir: dir}
	if err := f.Append(Event{Name: RecordDeleted}); err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(filepath.Join(dir, JournalName), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := file.WriteString("{\"event\":\"fen" + strings.Repeat("\x00", 2<<20) + "\n"); err != nil {
		t.Fatal(err)
	}
	file.Close()
	if err := f.Append(Event{Name: Held}); err != nil {
		t.Fatal(err)
	}
	if events, broken, err := ReadJournal(dir); len(events) != 2 || broken != 1 || err != nil {
		t.Errorf("%v, %d, %v", events, broken, err)
	}
	if err := (Journal{Dir: filepath.Join(dir, "none")}).Append(Event{}); err == nil {
		t.Error("no error without the directory")
	}
}
