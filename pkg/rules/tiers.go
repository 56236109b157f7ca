package rules

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Tiers are an operator's rules about the order in which instances are evacuated. The first rule that fits
// an instance gives its tier. An instance that no rule fits is in DefaultTier. The lowest tier goes first.
type Tiers []TierRule

// The tiers. The default is in the middle, so that instances can be put before and behind all others.
const (
	firstTier   = 0
	DefaultTier = 500
	lastTier    = 1000
)

// TierRule puts the instances that have a mark into a tier.
type TierRule struct {
	// Tier is their tier, if By is empty.
	Tier int
	// By says how the value of the mark tells the tier: ByTier or ByPriority.
	By string
	// Selector is the mark. It has no Do, and no Value if By is set.
	Selector Rule
}

// How the value of a mark tells a tier.
const (
	// ByTier: the value is the tier.
	ByTier = "tier"
	// ByPriority: the highest value goes first, as with instanceha:restart_priority of
	// OpenStack's InstanceHA, from 1 to 1000. Its default, 500, is the default tier.
	ByPriority = "priority"
)

// Of returns the tier of an instance.
func (t Tiers) Of(s nova.Server) int {
	for _, r := range t {
		if tier, fits := r.of(s); fits {
			return tier
		}
	}
	return DefaultTier
}

func (r TierRule) of(s nova.Server) (tier int, fits bool) {
	if r.By == "" {
		return r.Tier, r.Selector.fits(s, nil) // parseTier allows only subjects that need no facts
	}
	marks := s.Metadata
	if r.Selector.What == "flavor" {
		marks = s.ExtraSpecs
	}
	n, err := strconv.Atoi(strings.TrimSpace(marks[r.Selector.Name]))
	if err != nil {
		return 0, false // a value that is no number changes nothing
	}
	if r.By == ByPriority {
		n = lastTier - n
	}
	return min(max(n, firstTier), lastTier), true
}

// ParseTiers reads rules with commas between them, as "1 tag:database, tier flavor:ha:tier, 900 all".
// The error names the rule that cannot be read.
func ParseTiers(text string) (Tiers, error) { return parseAll(text, parseTier) }

func parseTier(text string) (TierRule, error) {
	which, mark, _ := strings.Cut(text, " ")
	mark = strings.TrimSpace(mark)
	if by := strings.ToLower(which); by == ByTier || by == ByPriority {
		what, name, _ := strings.Cut(mark, ":")
		what = strings.ToLower(what)
		if what != "metadata" && what != "flavor" || name == "" || strings.Contains(name, "=") {
			return TierRule{}, fmt.Errorf("give metadata:KEY or flavor:SPEC, whose value is the %s", by)
		}
		return TierRule{By: by, Selector: Rule{What: what, Name: name}}, nil
	}
	tier, err := strconv.Atoi(which)
	if err != nil || tier < firstTier || tier > lastTier {
		return TierRule{}, fmt.Errorf("begin it with a tier from %d to %d, or with %s or %s", firstTier,
			lastTier, ByTier, ByPriority)
	}
	r, err := parse(Evacuate + " " + mark)
	byHost := func(s subject) bool { return s.on != nil }
	if subject, _ := about(r.What); err == nil && byHost(subject) {
		err = fmt.Errorf("%s tells no order: give one of %s", r.What,
			written(slices.DeleteFunc(slices.Clone(subjects), byHost)))
	}
	r.Action = ""
	return TierRule{Tier: tier, Selector: r}, err
}
