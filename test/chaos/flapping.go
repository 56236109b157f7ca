package chaos

import (
	"context"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// ---- hosts that are not returned to service immediately

// delayReturns has hosts wait before they return, in some worlds: for an operator if they were fenced
// again and again, or until they have been healthy for a while.
func (w *world) delayReturns(o *supervisor.Options) {
	if w.chance("flapping") < 0.1 {
		o.Flapping = settings.Flapping{Fencings: 2 + int(w.chance("fencings")*2), Within: 24 * time.Hour}
	}
	if w.chance("healthy") < 0.1 {
		o.HealthyDelay = time.Duration(w.chance("healthy delay") * float64(2*time.Minute))
	}
}

// admitFlapping has an operator admit a host that was fenced again and again.
func (w *world) admitFlapping(r record.Stored, host string, _ []string) {
	w.count("a host is fenced again and again")
	err := w.shell(w.nth("flapping "+host)).Admit(context.Background(), r.Host)
	w.log("an operator admits %s: %v", r.Host, err)
	if err != nil && strings.Contains(err.Error(), "nova-evac host --fence") {
		w.switchOff(w.nth("flapping "+host), host)
		w.evacuateManually(host)
	}
}
