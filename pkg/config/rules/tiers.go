package rules

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Tiers is an ordered list of rules that define the evacuation order, lowest tier first. The first matching rule
// gives an instance its tier; an instance that matches no rule is in DefaultTier.
type Tiers []TierRule

// The range of tiers. The default is in the middle, so that instances can be ordered before or after all others.
const (
	firstTier   = 0
	DefaultTier = 500
	lastTier    = 1000
)

// TierRule assigns a tier to the instances that match a selector.
type TierRule struct {
	// Tier is the assigned tier, if By is empty.
	Tier int
	// By is ByTier or ByPriority if the tier is derived from the value of the selector's key.
	By string
	// Selector selects the instances. It has no Action, and no Value if By is set.
	Selector Rule
}

// Ways to derive a tier from the value of a metadata key or extra spec.
const (
	// ByTier: the value is the tier.
	ByTier = "tier"
	// ByPriority: the highest value goes first, as with instanceha:restart_priority of
	// OpenStack's InstanceHA, from 1 to 1000. Its default, 500, is the default tier.
	ByPriority = "priority"
)

// String returns the rule as it is written.
func (r TierRule) String() string {
	written := r.Selector
	written.Action = cmp.Or(r.By, strconv.Itoa(r.Tier))
	return written.String()
}

// Of returns the tier of an instance.
func (t Tiers) Of(s nova.Server) int {
	for _, r := range t {
		if tier, ok := r.of(s); ok {
			return tier
		}
	}
	return DefaultTier
}

func (r TierRule) of(s nova.Server) (tier int, ok bool) {
	if r.By == "" {
		return r.Tier, r.Selector.matches(s, nil) // parseTier allows only subjects that need no facts
	}
	metadata := s.Metadata
	if r.Selector.What == "flavor" {
		metadata = s.ExtraSpecs
	}
	n, err := strconv.Atoi(strings.TrimSpace(metadata[r.Selector.Name]))
	if err != nil {
		return 0, false // a non-numeric value does not match
	}
	if r.By == ByPriority {
		n = lastTier - n
	}
	return min(max(n, firstTier), lastTier), true
}

// ParseTiers is like Parse for tier rules, such as "1 tag:database, tier flavor:ha:tier, 900 all".
func ParseTiers(text string) (Tiers, error) { return parseAll(text, parseTier) }

func parseTier(text string) (TierRule, error) {
	first, selector, _ := strings.Cut(text, " ")
	selector = strings.TrimSpace(selector)
	if by := strings.ToLower(first); by == ByTier || by == ByPriority {
		what, name, _ := strings.Cut(selector, ":")
		what = strings.ToLower(what)
		if what != "metadata" && what != "flavor" || name == "" || strings.Contains(name, "=") {
			return TierRule{}, fmt.Errorf("give metadata:KEY or flavor:SPEC, whose value is the %s", by)
		}
		return TierRule{By: by, Selector: Rule{What: what, Name: name}}, nil
	}
	tier, err := strconv.Atoi(first)
	if err != nil || tier < firstTier || tier > lastTier {
		return TierRule{}, fmt.Errorf("begin it with a tier from %d to %d, or with %s or %s", firstTier,
			lastTier, ByTier, ByPriority)
	}
	r, err := parse(Evacuate + " " + selector)
	needsFacts := func(s subject) bool { return s.byFacts != nil }
	if subject, _ := findSubject(r.What); err == nil && needsFacts(subject) {
		err = fmt.Errorf("%s tells no order: give one of %s", r.What,
			formatForms(lists.Without(subjects, needsFacts)))
	}
	r.Action = ""
	return TierRule{Tier: tier, Selector: r}, err
}
