package evacuate

import (
	"context"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Prediction is what would be done with one instance if its host died now.
type Prediction struct {
	// Verdict says what would become of the instance. Server is the instance as Nova shows it.
	Verdict
	Server nova.Server
	// Turn is its place in the order of sending, from 1; 0: it would not be sent.
	Turn int
	// To is the host that the request would name; empty: the scheduler chooses.
	To string
	// Rule says why the instance would be sent, or why not.
	Rule string
}

// Predict says what would be done with the instances of a host if the host died now. host is its name
// in Nova. Foresee takes a look at Nova, sets the host down in it, and asks Decide. It changes nothing.
func Predict(ctx context.Context, n Nova, host string, p Policy, now func() time.Time) ([]Prediction, error) {
	e := observer(n, host, record.NovaMarker{Since: now()}, p, now)
	look, err := e.poll(ctx)
	if err != nil {
		return nil, err
	}
	for i := range look.Services {
		if s := &look.Services[i]; s.Host == host {
			if s.Partial {
				return nil, fmt.Errorf("foresee the evacuation of host %s: its cell does not answer, and Nova tells nothing of its instances", host)
			}
			s.Up, s.ForcedDown = false, true
		}
	}
	s, err := e.observed(ctx, look)
	if err != nil {
		return nil, err
	}
	// The whole order is wanted, not only what is sent first.
	p.MaxInFlight = math.MaxInt32
	plan := Decide(s, p)
	plan.Tier, plan.TierBegins, plan.Send = math.MaxInt, time.Time{}, nil
	send(&plan, s, p.MaxInFlight)
	return predictions(plan, s), nil
}

// observer returns an evacuation that only looks.
func observer(n Nova, host string, fencing record.NovaMarker, p Policy, now func() time.Time) *Engine {
	silent := logrus.New()
	silent.SetOutput(io.Discard)
	return &Engine{Host: host, Nova: n, Policy: p, Now: now, Marker: fencing,
		Ledger: NewLedger(p), Log: logrus.NewEntry(silent), queryFailures: map[query]queryFailure{}}
}

// observed returns the situation after a look by a process that has sent nothing.
func (e *Engine) observed(ctx context.Context, look history.Snapshot) (Situation, error) {
	look.Now, look.Clock = e.Now(), e.clock()
	return e.runQueries(ctx, look, Situation{Now: look.Now, ForcedDownConfirmed: true, History: history.Read(look)})
}

// predictions returns the instances of a plan: first those that are sent, in order, and then the others.
func predictions(plan Plan, s Situation) []Prediction {
	var sent, others []Prediction
	for n, i := range plan.Instances {
		of := s.History.Instances[n]
		f := Prediction{Verdict: i, Server: of.Server}
		if turn := len(sent); turn < len(plan.Send) && plan.Send[turn].ID == i.ID {
			f.Turn, f.To, f.Rule = turn+1, plan.Send[turn].Dest, evacuateExplanation(i, of, s)
			sent = append(sent, f)
		} else {
			f.Rule = skipExplanation(i, of, s)
			others = append(others, f)
		}
	}
	return append(sent, others...)
}
