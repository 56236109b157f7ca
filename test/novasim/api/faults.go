package api

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// Fault is trouble for requests. Of several faults that match a request the oldest strikes.
type Fault struct {
	// Match selects the requests that the fault may strike.
	Match Match `json:"match"`
	// Status is the code of the answer. The request has no effect.
	Status int `json:"status,omitempty"`
	// Cut closes the connection "before" or "after" the effect, without an answer.
	Cut string `json:"cut,omitempty"`
	// Latency delays the request before its effect. Hang holds the request until the client gives up, and there is no
	// effect.
	Latency string `json:"latency,omitempty"`
	Hang    bool   `json:"hang,omitempty"`
	// LostQuery loses the query to the cell's database that the request makes. Nova leaves a cell that does not answer
	// out of a list: the list, or its page, comes with 200 and is empty (nova/compute/multi_cell_list.py,
	// query_wrapper and get_records_sorted). A list of services keeps their names. A question to one cell, such as for
	// a single server, gets a 500.
	LostQuery bool `json:"lost_query,omitempty"`
	// Count is how many requests the fault strikes, 0 for any number. For is how long the fault lasts. Probability is
	// that with which it strikes a request, 0 for always.
	Count       int     `json:"count,omitempty"`
	For         string  `json:"for,omitempty"`
	Probability float64 `json:"probability,omitempty"`
}

// Match selects requests.
type Match struct {
	// Kind is the kind of a request (see Kinds), or "*" or nothing for all.
	Kind string `json:"kind,omitempty"`
	// Path is a regular expression that the URL's path must match.
	Path string `json:"path,omitempty"`
	// Query is a regular expression for the URL's query: "marker=" selects the later pages of lists.
	Query string `json:"query,omitempty"`
}

// Kinds are the kinds of requests that are told apart and counted.
var Kinds = []string{
	"keystone", "version", "services", "service", "servers", "server", "delete", "evacuate", "action", "actions",
	"migrations", "hypervisors", "aggregates", "groups", "flavors", "images", "placement", "ports", "volumes",
	"agents", "diagnostics", "projects", "probe", "unknown",
}

// answers reports whether the client of a request gets an answer.
func (f Fault) answers() bool { return f.Cut == "" && !f.Hang }

// check refuses a fault that would never strike, or do nothing.
func (f Fault) check() error {
	switch {
	case f.Match.Kind != "" && f.Match.Kind != "*" && !slices.Contains(Kinds, f.Match.Kind):
		return fmt.Errorf("kind %s: there are %v and *", f.Match.Kind, Kinds)
	case !slices.Contains([]string{"", "before", "after"}, f.Cut):
		return fmt.Errorf("cut: %q is neither before nor after", f.Cut)
	case f.Status != 0 && (f.Status < 200 || f.Status > 599):
		return fmt.Errorf("status: %d is none", f.Status)
	case f.Status == 0 && f.Cut == "" && f.Latency == "" && !f.Hang && !f.LostQuery:
		return fmt.Errorf("a fault needs a status, cut, latency, hang or lost query")
	}
	return nil
}

// fault is a Fault that AddFault has added.
type fault struct {
	Fault
	id          int
	path, query *regexp.Regexp
	latency     time.Duration
	left        int
	until       time.Time
}

// AddFault adds a fault. RemoveFault removes it by its id.
func (s *Server) AddFault(f Fault) (id int, err error) {
	made := &fault{Fault: f, left: f.Count}
	if made.path, err = regexp.Compile(f.Match.Path); err != nil {
		return 0, fmt.Errorf("path: %w", err)
	}
	if made.query, err = regexp.Compile(f.Match.Query); err != nil {
		return 0, fmt.Errorf("query: %w", err)
	}
	if made.latency, err = novasim.ParseDuration(f.Latency, 0); err != nil {
		return 0, fmt.Errorf("latency: %w", err)
	}
	lasts, err := novasim.ParseDuration(f.For, 0)
	if err != nil {
		return 0, fmt.Errorf("for: %w", err)
	}
	if err := f.check(); err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faultID++
	made.id = s.faultID
	if f.For != "" {
		made.until = s.cloud.Now().Add(lasts)
	}
	s.faults = append(s.faults, made)
	return made.id, nil
}

// RemoveFault removes a fault; an unknown id is no error.
func (s *Server) RemoveFault(id int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = slices.DeleteFunc(s.faults, func(f *fault) bool { return f.id == id })
}

// ClearFaults removes all faults.
func (s *Server) ClearFaults() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = nil
}

// SetLatency is how long every request takes from now on.
func (s *Server) SetLatency(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latency = d
}

// strike finds the fault that strikes a request, an empty one for none, and the request's latency.
func (s *Server) strike(kind string, at *url.URL) (Fault, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.cloud.Now()
	for _, f := range s.faults {
		if f.matches(kind, at, now) && (f.Probability <= 0 || s.noise.Float64() < f.Probability) {
			f.left--
			return f.Fault, s.latency + f.latency
		}
	}
	return Fault{}, s.latency
}

// matches reports whether a fault may strike a request.
func (f *fault) matches(kind string, at *url.URL, now time.Time) bool {
	return (f.Match.Kind == "" || f.Match.Kind == "*" || f.Match.Kind == kind) &&
		f.path.MatchString(at.Path) && f.query.MatchString(at.RawQuery) &&
		(f.Count <= 0 || f.left != 0) && (f.until.IsZero() || now.Before(f.until))
}
