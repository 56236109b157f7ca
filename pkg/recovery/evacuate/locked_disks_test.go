package evacuate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestTheLocksOfTheDeadHostAreExplained(t *testing.T) {
	simulateSharedDisks(t, []novasim.Batch{{Host: dead, Name: "disk", FromImage: true}}, func(w *world) {
		fail := func(fault string) {
			w.changeHost("d1", novasim.HostChange{Fail: &fault})
			w.changeHost("d2", novasim.HostChange{Fail: &fault})
		}
		fail(`process exited while connecting to monitor: Failed to get "write" lock`)
		var cleared time.Time
		w.run(func() {
			time.Sleep(time.Hour)
			for w.latestReport().InFlight > 0 {
				time.Sleep(time.Second)
			}
			says := record.Join(w.latestReport().Messages...)
			if text := says.String(); says.Urgency != record.ActionRequired || !strings.Contains(text, "NFSv3") ||
				!strings.Contains(text, "clear only the locks of "+dead) {
				w.Errorf("it says: %s", says)
			}
			fail("")
			cleared = time.Now()
		})
		if took := time.Since(cleared); took > 90*time.Second {
			w.Errorf("it has arrived %v after the locks were cleared", took)
		}
	})
}
