package rules

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Selectors are the selectors of instance rules, without actions. They select the instances that match any of them.
type Selectors List

// ParseSelectors parses comma-separated selectors, such as "name:test-*, tag:gpu". The error quotes the invalid one.
func ParseSelectors(text string) (Selectors, error) {
	return parseAll(text, func(one string) (Rule, error) { return parse(Leave + " " + one) })
}

// Select reports whether an instance of the given host is selected. A selector that lacks a fact selects nothing.
func (s Selectors) Select(server nova.Server, hostFacts HostFacts) bool {
	for _, r := range s {
		known := facts{host: hostFacts}
		if r.matches(server, &known) && known.missing == Nothing {
			return true
		}
	}
	return false
}

// Warnings returns a line for each selector that selects none of the servers, with the likely mistake if there is one.
func (s Selectors) Warnings(
	ctx context.Context, cloud Cloud, servers []nova.Server, factsOf func(host string) HostFacts,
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
