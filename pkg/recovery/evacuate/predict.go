package evacuate

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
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

// predictedCluster is the Cluster of a host that has not died yet.
type predictedCluster struct {
	NoCluster
	unhealthy []string
}

func (c predictedCluster) OnPoll([]nova.Service) FencedHosts {
	return FencedHosts{Unhealthy: c.unhealthy}
}

// Predict returns what would be done with each instance of a host if the host died now. host is its name in Nova.
// Predict polls Nova, marks the host as down in the snapshot, and calls Decide. It changes nothing.
func Predict(
	ctx context.Context, n Nova, host string, p settings.Policy, now func() time.Time, others Destinations,
) ([]Prediction, error) {
	cluster := predictedCluster{NoCluster{Died: now()}, others.Unhealthy}
	r := newObserver(subject{host: host, nova: n, cluster: cluster, policy: p, now: now}, DiskHistory{})
	r.cloud.Looks = map[string]rules.Looks{host: others.Looks}
	r.known = knownGroup{group: others.Looks.KnownGroup, isRead: true}
	snapshot, err := r.poll(ctx)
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
	s, err := r.observe(ctx, snapshot, Situation{Forecast: others.Forecast}, answerWait)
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
