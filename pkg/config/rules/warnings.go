package rules

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Names, tags and metadata in Nova may contain spaces, quotes and #, so the parsers take them literally. To strip them
// would change which instances a rule protects, and supervisors of two versions would disagree about that. A rule
// that was probably meant otherwise therefore gets a warning.

// pitfall is a way to write a selector that parses, but rarely matches what its author means.
type pitfall struct {
	// sign matches the Name or the Value of such a selector.
	sign *regexp.Regexp
	// appliesTo tells the selectors in which the sign is suspect. If it is nil, they all are.
	appliesTo func(Rule) bool
	advice    string
}

const quotes = "[\"'`\\p{Pi}\\p{Pf}„‚]"

// severalLines matches a line break, also as Pacemaker 2.1.5 stores it.
var severalLines = regexp.MustCompile(`[\r\n]|(^|[^\\])\\n`)

// pitfalls are in the order in which to correct them.
var pitfalls = []pitfall{
	{sign: regexp.MustCompile(`(^|[\s*]|\\n)#|\s(//|/\*|;)`),
		advice: "a comment is read as a part of the rule: remove it"},
	{sign: severalLines, advice: "one of its lines is no rule, so they are all read as one: correct that line"},
	{sign: regexp.MustCompile(`^\s|\s$`), advice: "a space next to : or = is significant: remove it"},
	{sign: regexp.MustCompile(`^` + quotes + `|` + quotes + `$`), advice: "quotes are matched literally: remove them"},
	{sign: regexp.MustCompile(`;$`), advice: "a semicolon is matched literally: separate rules with commas"},
	{sign: regexp.MustCompile(`[^\pL\pM\pN\pP\pS ]`), advice: "it contains an invisible character"},
	{sign: regexp.MustCompile(`^=`), advice: "this = is matched literally: remove it"},
	{sign: regexp.MustCompile(`\*`), appliesTo: func(r Rule) bool { return !r.hasPattern() },
		advice: "* is a wildcard only after name:"},
	{sign: regexp.MustCompile(`^\^|\$$|(^|[-_])\.[*+]|\S\|\S`), appliesTo: Rule.hasPattern,
		advice: "a pattern is not a regular expression: * matches any text, and ? one character"},
	{sign: regexp.MustCompile(`\[!`), appliesTo: Rule.hasPattern, advice: "[!a] matches ! and a: write [^a]"},
}

func (r Rule) hasPattern() bool { return r.What == "name" }

// Warnings returns a line for each rule that probably does not match what its author means.
func (l List) Warnings() (warnings []string) {
	for _, r := range l {
		warnings = appendWarning(warnings, r.String(), r)
	}
	return append(warnings, shadowed(l, Rule.covers)...)
}

// Warnings is like List.Warnings.
func (t Tiers) Warnings() (warnings []string) {
	for _, r := range t {
		warnings = appendWarning(warnings, r.String(), r.Selector)
	}
	return append(warnings, shadowed(t, TierRule.covers)...)
}

// shadowed returns a warning for each rule that an earlier one leaves no instance.
func shadowed[R fmt.Stringer](all []R, covers func(earlier, later R) bool) (warnings []string) {
	for n, later := range all {
		if at := slices.IndexFunc(all[:n], func(earlier R) bool { return covers(earlier, later) }); at >= 0 {
			warnings = append(warnings,
				fmt.Sprintf("%q never applies, because %q matches first: change their order, or remove one", later, all[at]))
		}
	}
	return warnings
}

func (r Rule) matchesAll() bool { return r.What == All || r.hasPattern() && r.Name == "*" }

// covers reports whether r certainly matches every instance that another rule matches, in any cloud.
func (r Rule) covers(other Rule) bool {
	switch {
	case r.matchesAll():
		return true
	case r.What != other.What:
		return false
	case r.Name == other.Name:
		return strings.EqualFold(r.Value, other.Value)
	}
	return r.hasPattern() && coversPattern(r.Name, other.Name)
}

// coversPattern reports whether the pattern wide certainly matches every name that narrow matches. It takes narrow for
// a name, which is sound if only a * of wide can match its wildcards.
func coversPattern(wide, narrow string) bool {
	isName := !strings.ContainsAny(narrow, `*?[\`)
	areSimple := !strings.ContainsAny(wide, `?[\`) && !strings.ContainsAny(narrow, `[\`)
	return (isName || areSimple) && matchGlob(wide, narrow)
}

// covers is like Rule.covers. In a rule that derives its tier, flavor:X names an extra spec, and not a flavor.
func (r TierRule) covers(other TierRule) bool {
	isSameKind := (r.By == "") == (other.By == "")
	return r.Selector.matchesAll() || isSameKind && r.Selector.covers(other.Selector)
}

// appendWarning appends the first warning about a rule, if there is one. text is the whole rule.
func appendWarning(warnings []string, text string, selector Rule) []string {
	if next := runOn(text); next != "" && !severalLines.MatchString(text) {
		return append(warnings, fmt.Sprintf(runsTogether, next))
	}
	for _, p := range pitfalls {
		applies := p.appliesTo == nil || p.appliesTo(selector)
		if applies && slices.ContainsFunc([]string{selector.Name, selector.Value}, p.sign.MatchString) {
			return append(warnings, fmt.Sprintf("%q may match nothing: %s", text, p.advice))
		}
	}
	return warnings
}
