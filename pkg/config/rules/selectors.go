package rules

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Selectors are the selectors of instance rules, without actions. They select the instances that match any of them.
type Selectors List

// byID is the subject of a selector that is an instance's ID. Rules lack it: a supervisor of 0.9.0 would not start with
// one.
const byID = "id"

// ParseSelectors parses comma-separated selectors, such as "name:test-*, tag:gpu", and IDs of instances. The error quotes
// the invalid one.
func ParseSelectors(text string) (Selectors, error) {
	return parseAll(text, func(one string) (Rule, error) {
		if id := strings.TrimPrefix(strings.ToLower(one), byID+":"); nova.IsUUID(id) {
			return Rule{Action: Leave, What: byID, Name: id}, nil
		}
		return parse(Leave + " " + one)
	})
}

// Select reports whether an instance of the given host is selected. A selector that lacks a fact selects nothing.
func (s Selectors) Select(server nova.Server, hostFacts HostFacts) bool {
	return slices.ContainsFunc(s, func(r Rule) bool {
		if r.What == byID {
			return server.ID == r.Name
		}
		known := facts{host: hostFacts}
		return r.matches(server, &known) && known.missing == Nothing
	})
}

// Warnings returns a line for each selector that selects none of the servers, with the likely mistake if there is one.
func (s Selectors) Warnings(
	ctx context.Context, cloud API, servers []nova.Server, factsOf func(host string) HostFacts,
) (warnings []string) {
	for _, r := range s {
		if slices.ContainsFunc(servers, func(i nova.Server) bool { return Selectors{r}.Select(i, factsOf(i.Host)) }) {
			continue
		}
		found := List{r}.Warnings()
		for _, d := range (Set{Instances: List{r}}).Dangling(ctx, cloud) {
			found = append(found, d.Warning)
		}
		found = append(found, fmt.Sprintf("%q matches no instance", r))
		warnings = append(warnings, strings.Replace(found[0], Leave+" ", "", 1))
	}
	return warnings
}
