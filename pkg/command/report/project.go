package report

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// plainEntries has the host's entries of a timeline that a project may see. The text replaces one that counts other
// instances, or quotes an operator.
var plainEntries = map[event.Name]string{
	HostFailed: "", LastHeartbeat: "", EarlierFencing: "", Takeover: "", event.Detected: "", event.Waited: "",
	event.Fenced: "", event.Claimed: "", event.Released: "", event.Resumed: "", event.Returning: "",
	event.RecordDeleted: "", event.Held: "held", event.Evacuated: "the evacuation has ended",
}

// withheld replaces an explanation.
const withheld = "the operators have the details"

// ofProject returns the report as it can be sent to one project's users. It has no explanation from Nova, a rule or an
// operator, because any of those may mention another project or its instances.
func (r Report) ofProject(id string) Report {
	var own []Instance
	for _, i := range r.Instances {
		if i.Project != id {
			continue
		}
		if i.Why != "" {
			i.Why = withheld
		}
		i.cause, i.Attempts = "", slices.Clone(i.Attempts)
		for n := range i.Attempts {
			if i.Attempts[n].Why != "" {
				i.Attempts[n].Why = withheld
			}
		}
		own = append(own, i)
	}
	var entries []TimelineEntry
	for _, e := range r.Events {
		text, isPlain := plainEntries[e.Name]
		if !isPlain {
			continue
		}
		if text != "" {
			e.What = text
		}
		entries = append(entries, e)
	}
	entries = append(entries, inCausalOrder(attemptEntries(own), entries)...)
	slices.SortStableFunc(entries, earliestFirst)
	gaps := []string{}
	if slices.ContainsFunc(r.Gaps, func(gap string) bool { return gap != r.earlierFencingGap() }) {
		gaps = append(gaps, gapWithheld)
	}
	if r.Gen > 1 {
		gaps = append(gaps, r.earlierFencingGap())
	}
	r.Instances, r.Events, r.Gaps, r.BMCLog = own, entries, gaps, nil
	r.summarize()
	return r
}
