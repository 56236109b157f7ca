package rules

import (
	"regexp"
	"strings"
)

// ruleStart matches the beginning of a rule or a tier rule after white space or a semicolon. Its groups are that
// beginning and its subject.
var ruleStart = regexp.MustCompile(`(?i)[\s;]((?:` +
	strings.Join([]string{Evacuate, Leave, Stopped, ByTier, ByPriority}, "|") + `|\d+)\s+(\w+)[^\s;]*)`)

// RunOn returns the first rule in the text of a List or of Tiers that seems to lack the comma before it, or "". Names
// may contain spaces, so the parsers take such a rule for a part of the previous one, and then neither matches.
func RunOn(text string) string {
	for rule := range strings.SplitSeq(text, ",") {
		for _, match := range ruleStart.FindAllStringSubmatch(strings.TrimSpace(rule), -1) {
			if _, known := findSubject(strings.ToLower(match[2])); known {
				return match[1]
			}
		}
	}
	return ""
}
