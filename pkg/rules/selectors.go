package rules

import (
	"context"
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

// Dangling returns a warning for each selector that names what the cloud does not have.
func (s Selectors) Dangling(ctx context.Context, cloud Cloud) (warnings []string) {
	for _, d := range (Set{Instances: List(s)}).Dangling(ctx, cloud) {
		warnings = append(warnings, strings.Replace(d.Warning, Leave+" ", "", 1))
	}
	return warnings
}
