package chaos

import (
	"context"
	"regexp"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// restartsNova is the line that restartNovaIfAsked logs.
const restartsNova = "an operator restarts nova-api and nova-conductor"

// restartNovaIfAsked has an operator take the step before the retry of a request that no host has begun, if a record's
// text has it.
func (w *world) restartNovaIfAsked(text string) {
	if strings.Contains(text, "restart nova-api and nova-conductor on each controller, and wait a minute") {
		w.log(restartsNova)
		w.cloud.RestartControllers()
		time.Sleep(time.Minute + 67*time.Nanosecond)
	}
}

// lostDecision finds the commands that repeat a lost request to confirm or revert a resize.
var lostDecision = regexp.MustCompile(
	`UPDATE instances [^|]*\| Then: openstack server resize (confirm|revert) ([0-9a-f-]{36})`)

// repeatDecision has an operator run those commands, if a record's text has them.
func (w *world) repeatDecision(text string) {
	m := lostDecision.FindStringSubmatch(text)
	if m == nil || w.cloud.ReopenResize(m[2]) != nil {
		return
	}
	w.needsOperator("repair a resize in Nova's database")
	decide := w.cloud.ConfirmResize
	if m[1] == "revert" {
		decide = w.cloud.RevertResize
	}
	w.log("an operator has Nova %s the resize of %s again: %v", m[1], m[2][:8], decide(m[2], "req-operator-"+m[2]))
}

// dismissal is the last step for an instance whose live migration was interrupted.
const dismissal = "end this warning: nova-evac forget"

// dismissWarnings has an operator take that step once the record reports nothing else.
func (w *world) dismissWarnings(r record.Stored, text string) {
	if warnings := strings.Count(text, dismissal); warnings > 0 && warnings >= r.Failed {
		w.needsOperator("end a warning")
		err := w.shell(w.nth("dismiss "+r.Host)).Forget(context.Background(), r.Host)
		w.log("an operator ends the warnings of %s: %v", r.Host, err)
	}
}

// unaskedGuest finds the command for an instance that runs although its user had stopped it.
var unaskedGuest = regexp.MustCompile(`Nothing to do; to stop it again: openstack server stop ([0-9a-f-]{36})`)

// stopUnasked has an operator run that command, if a record's text has it.
func (w *world) stopUnasked(text string) {
	if m := unaskedGuest.FindStringSubmatch(text); m != nil {
		w.needsOperator("stop an instance again")
		w.log("an operator stops %s again: %v", m[1][:8], w.cloud.Stop(m[1], "req-operator-"+m[1]))
	}
}
