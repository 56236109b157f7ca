// Package hostname resolves a name to the host it refers to. Nova, the cluster, the fence device, the machine itself
// and operators may each use a different name for one host: short or fully qualified, in a different case, mapped by
// pcmk_host_map, or from before a rename. Only this package decides which host a name means. Others
// compare names that are already resolved, or shortlist candidates that Nova then confirms, as package nova does.
//
// The package does no I/O and never guesses. If a name does not identify one host, it returns a MatchState that
// gives the cause, together with all candidates.
package hostname

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// matchRank is how closely two names match; lower is better.
type matchRank int

const (
	same       matchRank = iota // identical
	inDomain                    // identical once Nova's domain is appended
	sameFold                    // identical except for case
	foldDomain                  // identical except for case, once Nova's domain is appended
	shortFull                   // one is the short form of the other
	noMatch
)

// compare returns how closely name matches target. domain is the DNS domain of Nova's host names, or empty if
// unknown.
func compare(name, target, domain string) matchRank {
	full := name
	if domain != "" {
		full += "." + strings.TrimPrefix(domain, ".")
	}
	switch {
	case name == target:
		return same
	case full == target:
		return inDomain
	case strings.EqualFold(name, target):
		return sameFold
	case strings.EqualFold(full, target):
		return foldDomain
	}
	a, b := Short(name), Short(target)
	if strings.EqualFold(a, b) && (len(a) == len(name) || len(b) == len(target)) {
		return shortFull
	}
	return noMatch
}

// Matches reports whether two names can refer to the same host: they differ at most in case, and in that one of them
// has no domain.
func Matches(a, b string) bool { return compare(a, b, "") != noMatch }

// Short returns a name without its domain.
func Short(name string) string {
	short, _, _ := strings.Cut(name, ".")
	return short
}

// MatchState is the outcome of resolving a name to a Nova host.
type MatchState int

const (
	// Unknown: Nova knows no host of this name.
	Unknown MatchState = iota
	// Unique: the name identifies exactly one Nova host.
	Unique
	// Ambiguous: several hosts match equally well.
	Ambiguous
	// Stale: the best match stopped sending heartbeats long before the fencing, and another candidate did not. The
	// host may have been renamed.
	Stale
)

// Match is the result of resolving a name to a Nova host.
type Match struct {
	State MatchState
	// Name is the name that was resolved.
	Name string
	// Service is the host's nova-compute if State is Unique, the best match if State is Stale, and zero otherwise.
	Service nova.Service
	// Candidates are all matching services, best first.
	Candidates []nova.Service
	// LongDown is true if Service stopped sending heartbeats long before the fencing.
	LongDown bool

	all []nova.Service
}

// Directory resolves names against Nova's compute services. Use NewDirectory to create one.
type Directory struct {
	// Services are Nova's nova-computes, one for each host.
	Services []nova.Service
	// Clock converts this machine's time to Nova's.
	Clock history.Clock

	domain string
	// byShort has the positions in Services, by lower-case short name. Names that match each other have the same key.
	byShort map[string][]int
}

// NewDirectory returns a Directory of the given services. domain is the DNS domain of Nova's host names, for
// clusters whose node names have none.
func NewDirectory(services []nova.Service, domain string, clock history.Clock) Directory {
	c := Directory{Services: Distinct(services), Clock: clock, domain: domain}
	c.byShort = make(map[string][]int, len(c.Services))
	for n := range c.Services {
		key := strings.ToLower(Short(c.Services[n].Host))
		c.byShort[key] = append(c.byShort[key], n)
	}
	return c
}

// Named resolves the name of a host that may have been off for any time, so the result is never Stale.
func (c Directory) Named(name string) Match { return c.RanAt(name, time.Time{}) }

// Of resolves the host of a record. It matches the plug, because only the fence device's host map translates a node
// name to Nova's name. A candidate whose Nova marker names the same node and the same fencing takes precedence. The
// fencing time alone would not do: in a storm, several hosts are fenced within a second.
func (c Directory) Of(r record.Record) Match {
	m := c.RanAt(r.Host, r.Since)
	if r.NameConfirmed && (m.State == Stale || m.State == Unique) {
		m.State, m.LongDown = Unique, false
	}
	if r.Node == "" {
		return m
	}
	for _, s := range m.Candidates {
		marker, ours := record.ParseMarker(s.DisabledReason)
		if ours && s.ForcedDown && marker.Node == r.Node && marker.SameFencing(r.NovaMarker()) {
			m.State, m.Service, m.LongDown = Unique, s, false
			break
		}
	}
	return m
}

// RanAt resolves the name of a host that ran at about the given time: it was fenced then, or runs now. The zero time
// disables the check for stale services.
func (c Directory) RanAt(name string, at time.Time) Match {
	m := Match{Name: name, all: c.Services}
	rankOf := func(s nova.Service) matchRank { return compare(name, s.Host, c.domain) }
	for _, n := range c.byShort[strings.ToLower(Short(name))] {
		if s := c.Services[n]; rankOf(s) != noMatch {
			m.Candidates = append(m.Candidates, s)
		}
	}
	slices.SortStableFunc(m.Candidates, func(a, b nova.Service) int {
		return cmp.Or(cmp.Compare(rankOf(a), rankOf(b)), cmp.Compare(a.Host, b.Host))
	})
	if len(m.Candidates) == 0 {
		return m
	}
	m.Service, m.State = m.Candidates[0], Unique
	m.LongDown = c.longDown(m.Service, at)
	for _, other := range m.Candidates[1:] {
		switch {
		case rankOf(other) == rankOf(m.Service):
			m.State = Ambiguous
		case m.State == Unique && m.LongDown && !c.longDown(other, at):
			m.State = Stale
		}
	}
	if m.State == Ambiguous {
		m.Service, m.LongDown = nova.Service{}, false
	}
	return m
}

// longDown reports whether a nova-compute stopped sending heartbeats more than timing.StaleService before a fencing. It is
// false for a service that nova-evac disabled: nova-evac has handled the host under this name, and that request set
// updated_at.
func (c Directory) longDown(s nova.Service, fenced time.Time) bool {
	if fenced.IsZero() || s.Partial || s.Up || s.DisabledByUs() || s.Updated.IsZero() {
		return false
	}
	return c.Clock.Time(fenced).Sub(history.Stamp(s.Updated)) > timing.StaleService
}

// Distinct returns one service per host name, preferring the most recently updated. Duplicates arise when a host is
// moved to another cell and its service remains in the old one. Without duplicates, the result is services itself.
func Distinct(services []nova.Service) []nova.Service {
	if len(history.IndexServices(services)) == len(services) {
		return services
	}
	index := map[string]int{}
	var distinct []nova.Service
	for _, s := range services {
		n, known := index[s.Host]
		switch {
		case !known:
			index[s.Host] = len(distinct)
			distinct = append(distinct, s)
		case distinct[n].Partial || !s.Partial && s.Updated.After(distinct[n].Updated):
			distinct[n] = s
		}
	}
	return distinct
}

// Current returns the service that has the host's heartbeats: that of a Unique match, or the only other candidate of a
// Stale one. The latter may be another machine's, so it is for watching, sparing and avoiding a host. A caller that
// changes a service or moves its instances needs a Unique match.
func (m Match) Current() (_ nova.Service, found bool) {
	switch {
	case m.State == Unique:
		return m.Service, true
	case m.State == Stale && len(m.Candidates) == 2:
		return m.Candidates[1], true
	}
	return nova.Service{}, false
}

// Err returns nil if the match is Unique. Otherwise it returns an error that wraps nova.ErrNotFound and lists the
// names that Nova knows, so that an operator can correct the host map.
func (m Match) Err() error {
	e := &nova.Error{Op: "find the nova-compute of host " + m.Name, Kind: nova.ErrNotFound}
	switch {
	case m.State == Unique:
		return nil
	case m.State == Ambiguous:
		e.Message = fmt.Sprintf("the name matches %s: use the full name in the hook's pcmk_host_map",
			strings.Join(m.Names(), ", "))
	case m.State == Stale:
		e.Message = fmt.Sprintf("the name matches %s, which has sent no heartbeat since %s, and %s: "+
			"use the full name in the hook's pcmk_host_map, "+
			"or delete the stale service ('openstack compute service delete ID')",
			m.Service.Host, m.Service.Updated.UTC().Format(time.RFC3339), strings.Join(m.Names()[1:], ", "))
	case len(m.all) == 0:
		e.Message = "Nova has no nova-compute service at all"
	default:
		e.Message = m.noSuchHost() + ": check the hook's pcmk_host_map"
	}
	return e
}

// ArgumentErr is Err for a name that an operator has typed, which the host map has no part in.
func (m Match) ArgumentErr() error {
	e := &nova.Error{Op: "host " + m.Name, Kind: nova.ErrNotFound}
	switch {
	case m.State == Ambiguous:
		e.Message = fmt.Sprintf("the name matches %s: use the full name", strings.Join(m.Names(), ", "))
	case m.State == Unknown && len(m.all) > 0:
		e.Message = m.noSuchHost() + Hint(m.Name, m.allHosts())
	default:
		return m.Err()
	}
	return e
}

func (m Match) noSuchHost() string {
	return "Nova has no such nova-compute, only " + Abridged(m.allHosts(), 8)
}

// allHosts returns the names of all of Nova's hosts, sorted.
func (m Match) allHosts() []string {
	var hosts []string
	for _, s := range m.all {
		hosts = append(hosts, s.Host)
	}
	slices.Sort(hosts)
	return hosts
}

// Names returns the host names of all candidates, best first.
func (m Match) Names() []string {
	var names []string
	for _, s := range m.Candidates {
		names = append(names, s.Host)
	}
	return names
}

// MaxNamed is how many hosts or instances a status message lists by name.
const MaxNamed = 3

// Abridged joins up to limit names with commas, and appends "and N more" for the rest.
func Abridged(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}

// Few is Abridged with the usual limit, and in the order of Compare.
func Few(names []string) string {
	return Abridged(slices.SortedFunc(slices.Values(names), Compare), MaxNamed)
}

// AbridgedInstances is Abridged for instances, whose whole list an operator may have to work through. If it omits any,
// it says which command lists them.
func AbridgedInstances(names []string, limit int, command string) string {
	if len(names) <= limit {
		return Abridged(names, limit)
	}
	return fmt.Sprintf("%s, which '%s' lists", Abridged(names, limit), command)
}
