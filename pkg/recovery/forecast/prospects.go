package forecast

import "github.com/nova-evac/nova-evac/pkg/recovery/evacuate"

// Failure is what the failure of a host would do to its instances.
type Failure struct {
	// Prospects are in the order of the predictions.
	Prospects []Prospect
	// Loss shows whether the instances that move fit elsewhere. It is zero unless HasLoss, which needs placement.
	Loss    Loss
	HasLoss bool
}

// Prospect is what would become of one instance.
type Prospect struct {
	evacuate.Prediction
	// Moves is true if the engine would request its evacuation, and no obstacle prevents that.
	Moves bool
	// Hosts currently have capacity for it. They are nil if that is unknown, or if it does not move.
	Hosts []string
	// Outcome is the expected result. Obstacle is its cause, unless it is Recovered or Skipped. It is also nil if other
	// hosts lack capacity, and if the result is unknown only because placement did not answer.
	Outcome  Outcome
	Obstacle *Obstacle
}

// FailureOf adds to the engine's predictions for a host what Nova would do with each request. f.Cloud must not be nil.
func FailureOf(f Facts, host string, predictions []evacuate.Prediction) (failure Failure) {
	f.Unhealthy = f.AvoidedHosts(host)
	obstacleOf := Obstacles(f.Cloud, host)
	var moving []string
	for _, i := range predictions {
		if i.Turn > 0 && !obstacleOf[i.ID].Prevents() {
			moving = append(moving, i.ID)
		}
	}
	var hosts map[string][]string
	failure.Loss, hosts, failure.HasLoss = LossOf(f, host, moving)
	for _, i := range predictions {
		p := Prospect{Prediction: i, Outcome: Skipped}
		switch o := obstacleOf[i.ID]; {
		case o.Prevents() && (i.Turn > 0 || i.Reason == evacuate.UnsupportedHypervisor):
			p.Outcome, p.Obstacle = o.Outcome, o
		case i.Turn > 0:
			p.Moves, p.Hosts = true, hosts[i.ID]
			p.Outcome, p.Obstacle = p.outcomeOfMove(failure.Loss, o)
		}
		failure.Prospects = append(failure.Prospects, p)
	}
	return failure
}

// outcomeOfMove judges an instance whose evacuation Nova would accept. o is its obstacle, or nil.
func (p Prospect) outcomeOfMove(loss Loss, o *Obstacle) (Outcome, *Obstacle) {
	switch _, isUnplaced := loss.ShortagesByID[p.ID]; {
	case p.MayRunOn != "":
		return Unknown, GuestElsewhere(p.MayRunOn, p.ID)
	case isUnplaced:
		return NoHost, nil
	case o != nil && o.Outcome == Delayed:
		return Delayed, o
	case o != nil, p.Hosts == nil:
		return Unknown, o
	}
	return Recovered, nil
}

// GuestElsewhere returns the obstacle of an instance whose guest a live migration may have left on dest.
func GuestElsewhere(dest, id string) *Obstacle {
	return &Obstacle{ID: "guest-elsewhere", Outcome: Unknown, Evidence: []string{dest},
		Cause: "a live migration may have moved its guest to " + dest + " without Nova's knowledge",
		Remedy: "do not start or reboot it, and follow 'Live migrations' in the manual. To look for the guest, on " +
			dest + ": virsh domstate " + id}
}
