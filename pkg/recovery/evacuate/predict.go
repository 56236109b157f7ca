package evacuate

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Prediction is what would be done with one instance if its host died now.
type Prediction struct {
	// Verdict is the decision about the instance. Server is the instance as Nova shows it.
	Verdict
	Server nova.Server
	// Turn is its position in the order of submission, starting at 1, or 0 if it would not be submitted.
	Turn int
	// To is the destination that the request would name, or empty if the scheduler would choose.
	To string
	// MayRunOn is the host on which a live migration may have left a running guest of it, or empty.
	MayRunOn string
	// Rule explains why the instance would be evacuated, or why not.
	Rule string
}

// Destinations is what is known of the other hosts, besides what Nova's lists show. The fields are as in Situation.
type Destinations struct {
	Unhealthy []string
	Forecast  Forecast
	// Looks is what the monitors say about the host's disks.
	Looks rules.Looks
}

// Predict returns what would be done with each instance of a host if the host died now. host is its name in Nova.
// Predict polls Nova, marks the host as down in the snapshot, and calls Decide. It changes nothing.
func Predict(
	ctx context.Context, n Nova, host string, p settings.Policy, now func() time.Time, others Destinations,
) ([]Prediction, error) {
	e := observer(n, host, record.NovaMarker{Since: now()}, p, now)
	e.unhealthy, e.forecast = others.Unhealthy, others.Forecast
	e.cloud.Looks = map[string]rules.Looks{host: others.Looks}
	snapshot, err := e.poll(ctx)
	if err != nil {
		return nil, err
	}
	snapshot.Services = slices.Clone(snapshot.Services)
	for i := range snapshot.Services {
		if s := &snapshot.Services[i]; s.Host == host {
			if s.Partial {
				return nil, fmt.Errorf(
					"plan the evacuation of host %s: its cell is unreachable, so Nova does not list its instances", host)
			}
			s.Up, s.ForcedDown = false, true
		}
	}
	s, err := e.observed(ctx, snapshot, answerWait)
	if err != nil {
		return nil, err
	}
	// Compute the whole order, not only the first batch.
	p.MaxInFlight = math.MaxInt32
	plan := Decide(s, p)
	plan.Tier, plan.TierBegins, plan.Send = math.MaxInt, time.Time{}, nil
	send(&plan, s, p, p.MaxInFlight)
	return predictions(plan, s), nil
}

// observer returns an Engine for read-only use.
func observer(n Nova, host string, fencing record.NovaMarker, p settings.Policy, now func() time.Time) *Engine {
	discard := logrus.New()
	discard.SetOutput(io.Discard)
	return &Engine{Host: host, Nova: n, Policy: p, Now: now, Marker: fencing,
		Ledger: NewLedger(p), Log: logrus.NewEntry(discard), queryFailures: map[query]queryFailure{}}
}

// observed returns the situation for a snapshot, as seen by a process that has submitted nothing. patience is how
// long the monitors may look.
func (e *Engine) observed(ctx context.Context, snapshot history.Snapshot, patience time.Duration) (Situation, error) {
	e.addClusterFacts(&snapshot)
	looking, cancel := context.WithTimeoutCause(ctx, patience, errLate)
	defer cancel()
	defer e.beginLooks(looking)()
	defer e.beginDomainQuestions(ctx)()
	e.renewLooks(snapshot.Services, snapshot.Servers)
	snapshot.Now, snapshot.Clock = e.Now(), e.clock()
	if err := e.fetchDetails(ctx, &snapshot); err != nil {
		return Situation{}, err
	}
	s := Situation{Now: snapshot.Now, ForcedDownConfirmed: true, History: history.Read(snapshot), Forecast: e.forecast}
	e.addHostFacts(snapshot, &s)
	if e.looker != nil {
		e.looker.awaitAll(ctx)
	}
	e.addLooks(ctx, &s)
	return e.runQueries(ctx, snapshot, s)
}

// predictions converts a plan: first the instances to be submitted, in order, and then the others.
func predictions(plan Plan, s Situation) []Prediction {
	var sent, others []Prediction
	for n, i := range plan.Instances {
		inst := s.History.Instances[n]
		f := Prediction{Verdict: i, Server: inst.Server}
		if guest := s.guest(inst); guest.Host == inst.MigratedTo && guest.MayRun() {
			f.MayRunOn = guest.Host
		}
		if turn := len(sent); turn < len(plan.Send) && plan.Send[turn].ID == i.ID {
			f.Turn, f.To, f.Rule = turn+1, plan.Send[turn].Dest, evacuateExplanation(i, inst, s)
			sent = append(sent, f)
		} else {
			f.Rule = skipExplanation(i, inst, s)
			others = append(others, f)
		}
	}
	return append(sent, others...)
}
