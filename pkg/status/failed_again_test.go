package status

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

func TestNoNetworkIsBlamedOnAHostThatIsFenced(t *testing.T) {
	twice := broken
	twice.Cause = verify.SecondGuest
	fenced := func(host string, power record.PowerSeen) []record.Stored {
		r := record.NewlyFenced(host, "", record.Stamp{At: now.Add(-time.Minute)})
		r.Power = power
		return []record.Stored{{Record: r}}
	}
	const earlier = "Evacuated instances: 1 worked on arrival (other hosts have failed since), "
	for name, c := range map[string]struct {
		records  []record.Stored
		results  []verify.Result
		want     string // about compute-1; empty if it is not listed
		isUrgent bool
	}{
		"its host runs": {nil, []verify.Result{working, broken}, "Evacuated instances: 1 working, 1 needs a look.", true},
		"its host is off": {fenced("compute-3", record.PowerOff), []verify.Result{working, broken, suspect},
			earlier + "1 on a host that has failed since, 1 needs a look.", false},
		"nothing else is open": {fenced("compute-3", record.PowerOff), []verify.Result{working, broken}, "", false},
		"another host is off": {fenced("compute-4", record.PowerOff), []verify.Result{working, broken},
			earlier + "1 needs a look.", true},
		"its host is on again": {fenced("compute-3", record.PowerOn), []verify.Result{broken},
			"Evacuated instances: 1 needs a look.", true},
		"it has a second guest": {fenced("compute-3", record.PowerOff), []verify.Result{twice},
			"Evacuated instances: 1 needs a look.", true},
	} {
		h, isListed := find(Build(Sources{Records: c.records, Verifications: verified(c.results...)}).Hosts, "compute-1")
		if got, isUrgent := h.Arrivals.String(), isListed && h.NeedsOperator(now); got != c.want || isUrgent != c.isUrgent {
			t.Errorf("%s: got %q, urgent: %v; want %q, %v", name, got, isUrgent, c.want, c.isUrgent)
		}
	}
}
