package check

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	reports "github.com/nova-evac/nova-evac/pkg/report"
)

// Forecast is what would become of the instances of a host that died now.
type Forecast struct {
	// Host is Nova's name of the host. Node is the cluster's name, if that is another one.
	Host string    `json:"host"`
	Node string    `json:"node,omitempty"`
	Made time.Time `json:"made"`
	// Evacuated is how many instances would be evacuated, and Left how many would stay.
	// AtOnce is how many are under way at once.
	Evacuated int `json:"evacuated"`
	Left      int `json:"left"`
	AtOnce    int `json:"at_once"`
	// Instances are those that would be evacuated, in the order of sending, and then those that
	// would not.
	Instances []Prospect `json:"instances"`
	// Room says whether the evacuated instances find room. It is nil if placement does not tell.
	Room *Loss `json:"room"`
	// Time is how long it would take. It is nil if Nova shows no evacuation to judge by.
	Time *Estimate `json:"time"`
	// Notes say what is special about the host now, and which facts are missing.
	Notes []string `json:"notes"`
}

// Prospect is what would become of one instance.
type Prospect struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// State is its vm_state.
	State string `json:"vm_state"`
	// Turn is its place in the order of sending, from 1 on. It is 0 for an instance that is not sent. Tier
	// is its tier: the next tier waits until all instances of this one are back.
	Turn int `json:"turn"`
	Tier int `json:"tier"`
	// To is the host that a rule sends it to. It is empty if Nova's scheduler chooses.
	To string `json:"to,omitempty"`
	// Hosts are those that have room for it today, null if that is not known.
	Hosts []string `json:"hosts"`
	// Rule says in words by which rule it is sent, or not.
	Rule string `json:"rule"`
	// Outcome is the expected result. Obstacle is its cause, unless it is Recovered or Skipped. It is also nil if other
	// hosts lack capacity, and if the result is unknown only because placement did not answer.
	Outcome  Outcome   `json:"outcome"`
	Obstacle *Obstacle `json:"obstacle,omitempty"`
}

// Estimate is how long an evacuation would take, from the fencing to the last instance's return.
type Estimate struct {
	Whole reports.Seconds `json:"seconds"`
	// Median and Worst are the times of the Counted evacuations on which the estimate rests.
	Median  reports.Seconds `json:"median_seconds"`
	Worst   reports.Seconds `json:"worst_seconds"`
	Counted int             `json:"evacuations"`
}

// NewForecast makes the forecast for a host. foreseen are the engine's verdicts. took is how long each of the
// cloud's latest evacuations took, the last one first.
func NewForecast(f Facts, host string, foreseen []evacuate.Prediction, took []time.Duration) Forecast {
	policy := f.Supervisor.Policy
	c := Forecast{Host: host, Made: f.Now, AtOnce: policy.MaxInFlight, Instances: []Prospect{}, Notes: []string{}}
	if f.Cloud.Services.Err == nil {
		c.AtOnce = min(c.AtOnce, policy.Limit(len(history.Destinations(f.Cloud.Services.Answer, host))))
	}
	obstacleOf := Obstacles(f.Cloud, host)
	var sent []string
	for _, i := range foreseen {
		if i.Turn > 0 && !obstacleOf[i.ID].prevents() {
			sent = append(sent, i.ID)
		}
	}
	c.Evacuated, c.Left = len(sent), len(foreseen)-len(sent)
	room, hosts, told := Room(f, host, sent)
	var remaining []Prospect
	for _, i := range foreseen {
		p := Prospect{ID: i.ID, Name: i.Name, State: i.Server.VMState, Tier: i.Tier, Rule: i.Rule, Outcome: Skipped}
		switch o := obstacleOf[i.ID]; {
		case o.prevents() && (i.Turn > 0 || i.Reason == evacuate.UnsupportedHypervisor):
			p.Outcome, p.Obstacle, p.Rule = o.Outcome, o, "not recovered: "+o.explanation()
			remaining = append(remaining, p)
		case i.Turn == 0:
			remaining = append(remaining, p)
		default:
			p.Turn, p.To, p.Hosts = len(c.Instances)+1, i.To, hosts[i.ID]
			p.expect(room, o)
			c.Instances = append(c.Instances, p)
		}
	}
	c.Instances = append(c.Instances, remaining...)
	c.Notes = append(c.Notes, Caveats(f, host)...)
	if told {
		c.Room = &room
	}
	if c.Time = estimate(c.tiers(c.Evacuated-room.Left), c.AtOnce, policy.TierDelay, took); c.Time != nil {
		c.Time.Whole += reports.Seconds(max(begin, f.Supervisor.EvacuateDelay))
	}
	return c
}

// expect sets the outcome of an instance whose evacuation Nova would accept. o is its obstacle, or nil.
func (p *Prospect) expect(room Loss, o *Obstacle) {
	switch missing, homeless := room.homeless[p.ID]; {
	case homeless:
		p.Outcome, p.Rule = NoHost, "down until a host accepts it. Missing: "+listed(missing)
	case o != nil && o.Outcome == Delayed:
		p.Outcome, p.Obstacle, p.Rule = Delayed, o, "evacuated late: "+o.explanation()
	case o != nil:
		p.Outcome, p.Obstacle, p.Rule = Unknown, o, "evacuated, but the result is unknown ("+o.ID+")"
	case p.Hosts == nil:
		p.Outcome = Unknown
	default:
		p.Outcome = Recovered
	}
}

const (
	// begin is the time from a fencing to the first request: the record has to be seen and
	// claimed, and Nova to be told that the host is down.
	begin = 3 * time.Second
	// between is the time from the end of an evacuation until the next one is under way in its slot.
	between = time.Second
)

// tiers returns how many instances each tier has, in order. It counts only the first instances, up to most.
func (c Forecast) tiers(most int) []int {
	var sizes []int
	for n, i := range c.Instances {
		if i.Turn == 0 || n >= most {
			break
		}
		if n == 0 || i.Tier != c.Instances[n-1].Tier {
			sizes = append(sizes, 0)
		}
		sizes[len(sizes)-1]++
	}
	return sizes
}

// estimate returns how long the evacuations of some tiers take, from the first request on. It lets them take as long
// as the past evacuations took, in turn. It returns nil if there is nothing to do, or no past evacuation.
func estimate(tiers []int, atOnce int, delay time.Duration, took []time.Duration) *Estimate {
	if len(tiers) == 0 || len(took) == 0 {
		return nil
	}
	slots := make([]time.Duration, max(min(atOnce, slices.Max(tiers)), 1)) // until when each is taken
	sent := 0
	for n, instances := range tiers {
		if ready := slices.Max(slots); n > 0 {
			for slot := range slots {
				slots[slot] = ready + delay
			}
		}
		for range instances {
			first := slices.Index(slots, slices.Min(slots))
			slots[first] += took[sent%len(took)] + between
			sent++
		}
	}
	sorted := slices.Sorted(slices.Values(took))
	return &Estimate{Whole: reports.Seconds(slices.Max(slots)), Counted: len(took),
		Median: reports.Seconds(sorted[len(sorted)/2]), Worst: reports.Seconds(sorted[len(sorted)-1])}
}
