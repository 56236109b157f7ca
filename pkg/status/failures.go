package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// FailedWithin is for how long a failure is reported. The rule NovaEvacHostFailed has the same time.
const FailedWithin = 24 * time.Hour

// Failure is one failure of a compute host or a controller.
type Failure struct {
	// Host is record.AllHosts for a cold start, which is one failure however many hosts have booted.
	Host string    `json:"host"`
	At   time.Time `json:"at"`
	// Evacuated is how many instances have been evacuated from it since.
	Evacuated int `json:"evacuated,omitempty"`
	// HasBooted is true if the host was back before any fencing.
	HasBooted bool `json:"booted,omitempty"`
}

// Past is what is known of earlier failures.
type Past struct {
	// Evacuations are Nova's records, and Failures the times that they show.
	Evacuations []nova.Migration
	Failures    Failures
	// Seen has the last failure of each machine that a supervisor has seen itself. Nova has no trace of a controller's,
	// nor of one after which all instances have waited for their host.
	Seen map[string]time.Time
	// Booted is true for those of them that were a boot without a fencing.
	Booted map[string]bool
	// Acknowledged says which failures raise no warning.
	Acknowledged Acknowledged
}

// Warnings returns the recent failures, and the series among those within flappingTime. now is by Nova's clock.
func (p Past) Warnings(now time.Time, flappingTime time.Duration) Warnings {
	last := slices.DeleteFunc(p.lastFailures(), func(f Failure) bool { return p.Acknowledged.Covers(f.Host, f.At) })
	within := func(period time.Duration) []Failure {
		return lists.Without(last, func(f Failure) bool { return now.Sub(f.At) > period })
	}
	w := Warnings{Failed: within(FailedWithin), Acknowledged: p.Acknowledged}
	recent := slices.DeleteFunc(within(flappingTime), func(f Failure) bool { return f.Host == record.AllHosts })
	if len(recent) >= unstableAfter {
		w.Series = Series{Within: flappingTime}
		for _, f := range slices.Backward(recent) {
			w.Series.Hosts = append(w.Series.Hosts, f.Host)
		}
		w.Series.Suspects = p.suspects(recent)
	}
	return w
}

// lastFailures returns the last failure of each machine, newest first.
func (p Past) lastFailures() (all []Failure) {
	last := map[string]time.Time{}
	maps.Copy(last, p.Seen)
	// evacuatedFrom is when the first evacuation after the last failure began.
	evacuatedFrom := map[string]time.Time{}
	for host, times := range p.Failures {
		newest, seen := times[len(times)-1], p.Seen[host]
		isSeenOlder := seen.IsZero() || len(times) > 1 && seen.Before(times[len(times)-2])
		if isSeenOlder {
			last[host] = newest
		}
		if !last[host].After(newest.Add(timing.ClockMargin)) {
			evacuatedFrom[host] = newest
		}
	}
	evacuated := map[string]map[string]bool{}
	for _, m := range p.Evacuations {
		from, wasEvacuated := evacuatedFrom[m.Source]
		hasMoved := m.Status == nova.StatusDone || m.Status == nova.StatusCompleted
		if wasEvacuated && hasMoved && !m.Created.Before(from) {
			evacuated[m.Source] = withMember(evacuated[m.Source], m.Instance)
		}
	}
	for host, at := range last {
		hasBooted := p.Booted[host] && len(evacuated[host]) == 0
		all = append(all, Failure{Host: host, At: at, Evacuated: len(evacuated[host]), HasBooted: hasBooted})
	}
	slices.SortFunc(all, func(a, b Failure) int { return cmp.Or(b.At.Compare(a.At), hostname.Compare(a.Host, b.Host)) })
	return all
}

// withMember adds a member to a set, which may be nil.
func withMember(set map[string]bool, member string) map[string]bool {
	if set == nil {
		set = map[string]bool{}
	}
	set[member] = true
	return set
}

// suspects returns the instances that were on several of the hosts at these failures, most suspect first.
func (p Past) suspects(failures []Failure) (suspects []Suspect) {
	wasOn := map[string]map[string]bool{}
	for _, m := range p.Evacuations {
		isCause := func(f Failure) bool { return f.Host == m.Source && !m.Created.Before(f.At.Add(-timing.ClockMargin)) }
		if slices.ContainsFunc(failures, isCause) {
			wasOn[m.Instance] = withMember(wasOn[m.Instance], m.Source)
		}
	}
	for id, on := range wasOn {
		if len(on) >= unstableAfter {
			suspects = append(suspects, Suspect{ID: id, Hosts: len(on)})
		}
	}
	slices.SortFunc(suspects, func(a, b Suspect) int { return cmp.Or(b.Hosts-a.Hosts, cmp.Compare(a.ID, b.ID)) })
	return suspects
}

// Series is a series of failures across machines. The zero value means that there is none.
type Series struct {
	// Hosts have all failed within the period Within. They are in the order of their failures.
	Hosts  []string      `json:"hosts"`
	Within time.Duration `json:"within"`
	// Suspects were on three or more of them. A guest can crash each host that it is evacuated to.
	Suspects []Suspect `json:"suspects,omitempty"`
}

// Suspect is an instance, and the number of the failed hosts that it was on.
type Suspect struct {
	ID    string `json:"id"`
	Hosts int    `json:"hosts"`
	// Name and Project, which is an ID, are empty until Nova has told them.
	Name    string `json:"name,omitempty"`
	Project string `json:"project,omitempty"`
}

// Named returns the suspects that a warning lists.
func (s Series) Named() []Suspect { return s.Suspects[:min(len(s.Suspects), maxWarned)] }

// KeepFailedHostsOff is the advice for a series. A host that overheats would otherwise return, and fail again.
const KeepFailedHostsOff = "To keep failed hosts off meanwhile: nova-evac setup --apply --set power_on=never"

// String returns the problem and the advice as the lines of a status text.
func (s Series) String() string {
	return record.Steps(s.Problem(), "Check the hosts' event logs. "+KeepFailedHostsOff)
}

// Problem describes the series.
func (s Series) Problem() string {
	text := fmt.Sprintf("%d hosts have failed within %s: %s. They may share a cause, such as the cooling or the power.",
		len(s.Hosts), record.FormatDuration(s.Within), hostname.Abridged(s.Hosts, maxWarned))
	if len(s.Suspects) == 0 {
		return text
	}
	var suspects []string
	for _, suspect := range s.Suspects {
		on := "each"
		if suspect.Hosts < len(s.Hosts) {
			on = fmt.Sprint(suspect.Hosts)
		}
		who := suspect.ID
		if suspect.Name != "" {
			who = record.QuoteName(suspect.Name) + " " + who + " of project " + record.Foreign(suspect.Project)
		}
		suspects = append(suspects, who+" (on "+on+" of them)")
	}
	return text + " Some instances were on several of them: " + hostname.Abridged(suspects, maxWarned) +
		". Usually the evacuations have only carried them along, but a guest can crash its host."
}
