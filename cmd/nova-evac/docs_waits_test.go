package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/depart"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

func TestTheReferenceHasTheWaits(t *testing.T) {
	waits := []struct{ when, wait string }{
		{"one or two hosts", spellWait(sparing.DefaultTimeout)},
		{"three or more", spellWait(timing.GoneTime)},
		{"only Nova", unexportedWait(t, "pkg/supervisor/hostmonitor/classify.go", "gracePeriod")},
		{"has returned", unexportedWait(t, "pkg/supervisor/hostmonitor/spared.go", "stragglerTime")},
		{"has stopped writing", unexportedWait(t, "pkg/supervisor/lifesign/rules.go", "silentStandstill")},
		{"to read its mark", unexportedWait(t, "pkg/supervisor/lifesign/rules.go", "answerTimeout")},
		{"shuts down", spellWait(depart.AnswerTimeout)},
		{"has left cleanly", spellWait(timing.GoneTime)},
		{"a second host", spellWait(timing.DownDetection)},
		{"api_timeout", spellWait(nova.DefaultTimeout)},
		{"a controller is lost", spellWait(history.MaxGap)},
		{"has just started", unexportedWait(t, "pkg/supervisor/guests/watcher.go", "maxWaitForFirstRound")},
		{"reaches no instance monitor", unexportedWait(t, "pkg/supervisor/takeover.go", "monitorsHeadStart")},
		{"has a disk", unexportedWait(t, "pkg/recovery/evacuate/looks.go", "answerWait")},
		{"do not say no", spellWait(record.Patience)},
		{"known to be shared", spellWait(timing.NormalBoot)},
		{"any other disk", unexportedWait(t, "pkg/recovery/disks/wait.go", "answerTimeout")},
		{"a request has died", spellWait(history.MaxTransitTime)},
		{"a rebuild", spellWait(history.MinOverdue) + " to " + spellWait(history.MaxOverdue)},
		{"keep failing", unexportedWait(t, "pkg/recovery/evacuate/give_up.go", "alertAfter")},
		{"still fail", unexportedWait(t, "pkg/recovery/evacuate/give_up.go", "giveUpAfter")},
		{"waits for its removal", unexportedWait(t, "pkg/recovery/evacuate/removals.go", "healTimeout")},
		{"an API fails", spellWait(record.Patience)},
		{"proves an evacuated disk", spellWait(verify.ProofTimeout)},
		{"RabbitMQ", spellWait(timing.BrokerDisconnect)},
		{"does not boot", spellWait(timing.MaxBoot)},
		{"nobody has chosen", spellWait(lifecycle.ChoiceTimeout)},
		{"announces a reboot", spellWait(timing.NormalBoot)},
		{"a gate", spellWait(timing.BootRecordWait)},
		{"guests are off", spellWait(history.RecentBoot)},
		{"fence devices fail", unexportedWait(t, "pkg/supervisor/hostmonitor/unfenceable.go", "deviceGrace")},
	}
	_, table, _ := strings.Cut(pages(t)["docs/reference/waits.md"], "---|\n")
	rows := regexp.MustCompile(`(?m)^\| (.*?) \| (?:up to )?(.*?) \|`).FindAllStringSubmatch(table, -1)
	if len(rows) != len(waits) {
		t.Fatalf("the page has %d waits, but the test knows %d", len(rows), len(waits))
	}
	for n, want := range waits {
		when, wait := rows[n][1], rows[n][2]
		if !strings.Contains(when, want.when) || wait != want.wait {
			t.Errorf("the page has %s for %q, but the code has %s for %q", wait, when, want.wait, want.when)
		}
	}
}

func spellWait(d time.Duration) string {
	if d%time.Minute == 0 {
		return fmt.Sprintf("%g min", d.Minutes())
	}
	return fmt.Sprintf("%g s", d.Seconds())
}

// unexportedWait reads a constant from its file, so that no package has to export one only for the manual.
func unexportedWait(t *testing.T, file, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, file))
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(`\b` + name + ` += (\d+) \* time\.(Minute|Second)\n`).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s has no constant %s in minutes or seconds", file, name)
	}
	return string(match[1]) + map[string]string{"Minute": " min", "Second": " s"}[string(match[2])]
}
