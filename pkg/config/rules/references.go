package rules

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/suggest"
)

// This file finds the rules that name a project, an aggregate or a zone which the cloud does not have.

// API is the part of the OpenStack APIs that has those.
type API interface {
	Services(ctx context.Context) ([]nova.Service, error)
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	HasProject(ctx context.Context, id string) (bool, error)
	ProjectsNamed(ctx context.Context, name string) ([]string, error)
}

// Dangling is a rule that matches no instance, because what it names does not exist.
type Dangling struct {
	// Parameter is instance_rules, instance_tiers, restart_rules or hang_rules.
	Parameter string
	// Warning quotes the rule, and says what is missing.
	Warning string
}

// String returns the warning after its parameter.
func (d Dangling) String() string { return d.Parameter + ": " + d.Warning }

// Dangling returns the set's dangling rules. It queries only what a rule names. A query that fails proves nothing.
func (s Set) Dangling(ctx context.Context, cloud API) (found []Dangling) {
	l := lookup{
		cloud:      cloud,
		services:   sync.OnceValues(func() ([]nova.Service, error) { return cloud.Services(ctx) }),
		aggregates: sync.OnceValues(func() ([]nova.Aggregate, error) { return cloud.Aggregates(ctx) }),
	}
	check := func(parameter, text string, selector Rule) {
		if missing := l.missing(ctx, selector); missing != "" {
			found = append(found, Dangling{parameter, fmt.Sprintf("%q matches nothing: %s", text, missing)})
		}
	}
	for _, r := range s.Instances {
		check("instance_rules", r.String(), r)
	}
	for _, r := range s.Tiers {
		check("instance_tiers", r.String(), r.Selector)
	}
	for _, r := range s.Restarts {
		check("restart_rules", r.String(), r)
	}
	for _, r := range s.Hangs {
		check("hang_rules", r.String(), r)
	}
	return found
}

type lookup struct {
	cloud      API
	services   func() ([]nova.Service, error)
	aggregates func() ([]nova.Aggregate, error)
}

// missing says what the cloud lacks of a selector, or returns "".
func (l lookup) missing(ctx context.Context, selector Rule) string {
	switch selector.What {
	case "project":
		return l.missingProject(ctx, selector.Name)
	case "aggregate":
		return l.missingAggregate(selector)
	case "zone":
		return l.missingZone(selector.Name)
	}
	return ""
}

func (l lookup) missingProject(ctx context.Context, id string) string {
	const takesID = "project: takes an ID, and "
	exists, err := l.cloud.HasProject(ctx, id)
	switch {
	case exists, err != nil && nova.LooksLikeProjectID(id):
		return ""
	case err != nil: // Keystone's policy may deny the query
		return takesID + "this does not look like one"
	}
	ids, _ := l.cloud.ProjectsNamed(ctx, id) // without them, the rule still gets its warning
	if len(ids) == 0 {
		return takesID + "no project has this one"
	}
	return takesID + "that of this project is " + strings.Join(ids, " or ")
}

func (l lookup) missingAggregate(selector Rule) string {
	aggregates, err := l.aggregates()
	if err != nil || slices.ContainsFunc(aggregates, func(a nova.Aggregate) bool { return selector.named(a.Name, a.Metadata) }) {
		return ""
	}
	if selector.Value != "" {
		return "no aggregate has this property"
	}
	var names []string
	for _, a := range aggregates {
		names = append(names, a.Name)
	}
	return "Nova has no such aggregate" + suggest.Hint(suggest.Closest(selector.Name, names))
}

func (l lookup) missingZone(name string) string {
	services, err := l.services()
	var zones []string
	for _, s := range services {
		if s.Partial { // its zone is unknown
			return ""
		}
		zones = append(zones, s.Zone)
	}
	if err != nil || slices.Contains(zones, name) {
		return ""
	}
	slices.Sort(zones)
	return "no compute host is in such a zone" + suggest.Hint(suggest.Closest(name, slices.Compact(zones)))
}
