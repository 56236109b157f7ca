package check

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// strainKind is a limit that a fit may exceed although placement allows it.
type strainKind struct {
	subject string
	of      func(forecast.Loss) forecast.Strain
	// describe completes "the fit needs".
	describe func(forecast.Strain) string
	remedy   string
}

var strainKinds = []strainKind{
	{"memory", func(l forecast.Loss) forecast.Strain { return l.Overcommit },
		func(s forecast.Strain) string {
			return fmt.Sprintf("overcommitted memory: %s would have %.4g GiB allocated, and has %.4g GiB for guests. "+
				"If they use it, the host swaps or kills guests", s.Host, float64(s.Load)/1024, float64(s.Limit)/1024)
		},
		"add memory or a host; with ram_allocation_ratio = 1.0 in nova.conf, the check counts only real memory"},
	{"instances-per-host", func(l forecast.Loss) forecast.Strain { return l.Crowding },
		func(s forecast.Strain) string {
			return fmt.Sprintf("more than %d instances on a host: %s would have %d. "+
				"The scheduler may refuse that (max_instances_per_host), and no API shows its setting",
				s.Limit, s.Host, s.Load)
		},
		"declare the limit for the hosts, or a high one if there is none: " +
			"openstack aggregate set --property max_instances_per_host=LIMIT AGGREGATE"},
}

// checkStrains reports the limits that the fits exceed, each with its worst case. It returns whether there are any.
func (ck *checker) checkStrains(losses []forecast.Loss) (found bool) {
	for _, kind := range strainKinds {
		var hosts []string
		var worst forecast.Loss
		for _, loss := range losses {
			if kind.of(loss).Excess() > 0 {
				hosts = append(hosts, loss.Host)
			}
			if kind.of(loss).Excess() > kind.of(worst).Excess() {
				worst = loss
			}
		}
		if len(hosts) == 0 {
			continue
		}
		text := fmt.Sprintf("If %s fails, the fit needs %s", worst.Host, kind.describe(kind.of(worst)))
		if len(hosts) > 1 {
			text += fmt.Sprintf(". That concerns the failure of any of %s", abridged(hosts))
		}
		ck.add(Hint, NPlusOne, kind.subject, text, kind.remedy)
		found = true
	}
	return found
}

// StrainNotes returns a sentence for each limit that the fit of one host exceeds.
func StrainNotes(loss forecast.Loss) (notes []string) {
	for _, kind := range strainKinds {
		if s := kind.of(loss); s.Excess() > 0 {
			notes = append(notes, "The fit needs "+kind.describe(s)+".")
		}
	}
	return notes
}
