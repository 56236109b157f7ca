package evacuate

import (
	"hash/crc32"
	"slices"
)

// Candidate is a host that a request to move an instance may name.
type Candidate struct {
	Host string
	// IsInOtherZone is true if the source is in another availability zone.
	IsInOtherZone bool
	// Tries counts this instance's requests to the host. Sent counts those of all instances, and Failed their failures.
	Tries, Sent, Failed int
}

// failureWeight is the weight of a failed request, relative to an arrival, when instances are spread over hosts. A host
// on which a request failed may be full.
const failureWeight = 4

// BestHost returns the host that an evacuation or a live migration tries next, or "" if there are no candidates.
// outlook is nil without a forecast.
//
// Every host is tried once before any is retried, and those that the scheduler is expected to refuse come last. Those
// in the source's zone come first, because they most likely reach its volumes and networks. Then the instance's server
// group decides, and the free room, as they would in the scheduler. The hash keeps the instances of small hosts from
// all filling the same destinations.
func BestHost(instance string, candidates []Candidate, outlook Outlook) string {
	if len(candidates) == 0 {
		return ""
	}
	ranks := map[string][]int{}
	for _, c := range candidates {
		var fit Fit
		failed := 0
		if outlook != nil { // a host on which all requests fail stays the emptiest
			fit, failed = outlook.Fit(instance, c.Host), c.Failed
		}
		ranks[c.Host] = []int{c.Tries, lastIf(fit.Refused), lastIf(c.IsInOtherZone), fit.Crowding, failed,
			-int(fit.Free * 100), c.Sent + failureWeight*c.Failed, int(crc32.ChecksumIEEE([]byte(instance+c.Host)) >> 1)}
	}
	return slices.MinFunc(candidates, func(a, b Candidate) int { return slices.Compare(ranks[a.Host], ranks[b.Host]) }).Host
}

func lastIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}
