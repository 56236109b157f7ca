// Package hostname says which host a name means. Nova, the cluster, the fence device, the machine
// itself and people have different names for one host: short or full, in capitals or not, mapped
// by a host map, or from before a renaming. Such names are compared here, and nowhere else.
//
// The package is pure, and does not guess. If it cannot tell,
// it returns a State that says so, with all hosts that fit.
package hostname

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// fit is how well two names fit; a lower value is better.
type fit int

const (
	same       fit = iota // the very name
	inDomain              // the very name, with the domain that Nova's names have
	sameFold              // the same except for capitals
	foldDomain            // the same except for capitals, with that domain
	shortFull             // one is the other without its domain
	noFit
)

// compare returns how well a name fits another one. domain is
// the DNS domain of Nova's names; empty: it is not known.
func compare(name, of, domain string) fit {
	full := name
	if domain != "" {
		full += "." + strings.TrimPrefix(domain, ".")
	}
	switch {
	case name == of:
		return same
	case full == of:
		return inDomain
	case strings.EqualFold(name, of):
		return sameFold
	case strings.EqualFold(full, of):
		return foldDomain
	}
	a, b := Short(name), Short(of)
	if strings.EqualFold(a, b) && (len(a) == len(name) || len(b) == len(of)) {
		return shortFull
	}
	return noFit
}

// Matches reports whether two names can mean one host.
func Matches(a, b string) bool { return compare(a, b, "") != noFit }

// Short returns a name without its domain.
func Short(name string) string {
	short, _, _ := strings.Cut(name, ".")
	return short
}

// longSilent is how long a nova-compute has to be silent before the fencing for
// its service to count as outdated. A host that dies is fenced within minutes.
const longSilent = time.Hour

// MatchState says what Nova has under a name.
type MatchState int

const (
	// Unknown: Nova knows no host of this name.
	Unknown MatchState = iota
	// Unique: the name means one host in Nova.
	Unique
	// Ambiguous: several hosts fit, and nothing tells which one is meant.
	Ambiguous
	// Stale: the host that fits best was silent long before the fencing,
	// and another one that fits was not. The host may have been renamed.
	Stale
)

// Match is what Nova has under a name.
type Match struct {
	State MatchState
	// Name is the name that was looked for.
	Name string
	// Service is the host that is meant if State is One, and the one that fits best if it is Stale.
	Service nova.Service
	// Candidates are all hosts that fit, the best first.
	Candidates []nova.Service
	// Silent is true if Service was silent long before the fencing.
	Silent bool

	all []nova.Service
}

// Directory is what Nova says of its hosts. NewDirectory makes it.
type Directory struct {
	// Services are Nova's nova-computes, one for each host.
	Services []nova.Service
	// Clock converts this machine's time to Nova's.
	Clock history.Clock

	domain string
	// byShort has the services by their short names in lower case. Names that fit one another have the same key.
	byShort map[string][]nova.Service
}

// NewDirectory makes a Cloud of Nova's services. domain is the DNS
// domain of Nova's host names, if the cluster's names have none.
func NewDirectory(services []nova.Service, domain string, clock history.Clock) Directory {
	c := Directory{Services: Distinct(services), Clock: clock, domain: domain, byShort: map[string][]nova.Service{}}
	for _, s := range c.Services {
		key := strings.ToLower(Short(s.Host))
		c.byShort[key] = append(c.byShort[key], s)
	}
	return c
}

// Named returns what Nova has under a name, if nothing but the name is known.
func (c Directory) Named(name string) Match { return c.Fenced(name, time.Time{}) }

// Of returns what Nova has for the host of a record. It looks for the plug: only the fence device's host
// map leads from the node's name to Nova's. If Nova was told of this very fencing of this very node,
// that decides. (The time alone is no proof: in a storm, several hosts are fenced within one second.)
func (c Directory) Of(r record.Record) Match {
	m := c.Fenced(r.Host, r.Since)
	if r.NameConfirmed && (m.State == Stale || m.State == Unique) {
		m.State, m.Silent = Unique, false
	}
	for _, s := range m.Candidates {
		told, ours := record.ParseMarker(s.DisabledReason)
		if ours && s.ForcedDown && r.Node != "" && told.Node == r.Node && told.SameFencing(r.NovaMarker()) {
			m.State, m.Service, m.Silent = Unique, s, false
			break
		}
	}
	return m
}

// Fenced returns what Nova has under the name of a host that was fenced at a moment.
func (c Directory) Fenced(name string, at time.Time) Match {
	m := Match{Name: name, all: c.Services}
	fits := func(s nova.Service) fit { return compare(name, s.Host, c.domain) }
	for _, s := range c.byShort[strings.ToLower(Short(name))] {
		if fits(s) != noFit {
			m.Candidates = append(m.Candidates, s)
		}
	}
	slices.SortStableFunc(m.Candidates, func(a, b nova.Service) int {
		return cmp.Or(cmp.Compare(fits(a), fits(b)), cmp.Compare(a.Host, b.Host))
	})
	if len(m.Candidates) == 0 {
		return m
	}
	m.Service, m.State = m.Candidates[0], Unique
	m.Silent = c.silent(m.Service, at)
	for _, other := range m.Candidates[1:] {
		switch {
		case fits(other) == fits(m.Service):
			m.State = Ambiguous
		case m.State == Unique && m.Silent && !c.silent(other, at):
			m.State = Stale
		}
	}
	if m.State == Ambiguous {
		m.Service, m.Silent = nova.Service{}, false
	}
	return m
}

// silent reports whether a nova-compute was silent long before a fencing. It does not say so of a service that
// nova-evac has disabled: nova-evac has handled the host under this name, and its request has set the stamp.
func (c Directory) silent(s nova.Service, fenced time.Time) bool {
	if fenced.IsZero() || s.Partial || s.Up || s.DisabledByUs() || s.Updated.IsZero() {
		return false
	}
	return c.Clock.Time(fenced).Sub(history.Stamp(s.Updated)) > longSilent
}

// Distinct returns the services, one for each host. A host that was moved to another cell
// leaves a service in the old one. Of two with one name, the one counts that Nova heard last.
func Distinct(services []nova.Service) []nova.Service {
	at := map[string]int{}
	var distinct []nova.Service
	for _, s := range services {
		n, known := at[s.Host]
		switch {
		case !known:
			at[s.Host] = len(distinct)
			distinct = append(distinct, s)
		case distinct[n].Partial || !s.Partial && s.Updated.After(distinct[n].Updated):
			distinct[n] = s
		}
	}
	return distinct
}

// Err returns nil if one host is meant. Otherwise its text lists
// what Nova knows, so that an operator can correct a host map.
func (m Match) Err() error {
	e := &nova.Error{Op: "find the nova-compute of host " + m.Name, Kind: nova.ErrNotFound}
	switch {
	case m.State == Unique:
		return nil
	case m.State == Ambiguous:
		e.Message = fmt.Sprintf("the name fits %s: give the full one in the fence device's pcmk_host_map",
			strings.Join(m.Names(), ", "))
	case m.State == Stale:
		e.Message = fmt.Sprintf("the name fits %s, which is silent since %s, and %s: give the full one in the fence device's pcmk_host_map, or delete the service that is of the past ('openstack compute service delete ID')",
			m.Service.Host, m.Service.Updated.UTC().Format(time.RFC3339), strings.Join(m.Names()[1:], ", "))
	case len(m.all) == 0:
		e.Message = "Nova knows no nova-compute at all"
	default:
		var known []string
		for _, s := range m.all {
			known = append(known, s.Host)
		}
		slices.Sort(known)
		e.Message = fmt.Sprintf("Nova knows no such nova-compute, only %s: check the fence device's pcmk_host_map",
			Abridged(known, 8))
	}
	return e
}

// Names returns the names of all hosts that fit, the best first.
func (m Match) Names() []string {
	var names []string
	for _, s := range m.Candidates {
		names = append(names, s.Host)
	}
	return names
}

// Abridged lists at most so many names, and says how many more there are.
func Abridged(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
