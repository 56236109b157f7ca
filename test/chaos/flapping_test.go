package chaos

import (
	"context"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/operator"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// ---- hosts that are not let in at once

// delayReturns has hosts wait before they return, in some worlds: for an operator if they were fenced
// again and again, or until they have been healthy for a while.
func (w *world) delayReturns(o *supervisor.Options) {
	if w.chance("flapping") < 0.1 {
		o.Flapping = supervisor.Flapping{Fencings: 2 + int(w.chance("fencings")*2), Within: 24 * time.Hour}
	}
	if w.chance("healthy") < 0.1 {
		o.HealthyDelay = time.Duration(w.chance("healthy delay") * float64(2*time.Minute))
	}
}

// admitFlapping does what the record of a host asks for that was fenced again and again.
func (w *world) admitFlapping(r cib.Stored) {
	if !strings.Contains(r.Status.String(), "(flapping)") || time.Since(w.actedAt["flapping "+r.Host]) < time.Minute {
		return
	}
	w.actedAt["flapping "+r.Host] = time.Now()
	w.count("a host is fenced again and again")
	at := w.nodeNames()[0]
	o := operator.Commands{Records: w.records, Nova: w.nova(at), Now: w.clock(at), Node: w.nodeOf}
	err := o.Admit(context.Background(), r.Host)
	w.log("%s is admitted, as its record asks: %v", r.Host, err)
	if host := w.host(r.Host); err != nil && strings.Contains(err.Error(), "nova-evac host --fence") {
		w.switchOff(w.nth("flapping "+host), host)
		w.evacuateManually(host)
	}
}
