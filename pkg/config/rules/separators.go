package rules

import (
	"fmt"
	"regexp"
	"strings"
)

// This file divides a text into rules. A comma separates them, and so does a line break.

// firstWord matches the first word of a rule of any kind.
var firstWord = `(?:` +
	strings.Join([]string{Evacuate, Leave, Stopped, Restart, Watch, ByTier, ByPriority, `\d+`}, "|") + `)`

var (
	lineBreak = regexp.MustCompile(`[\s,]*[\r\n][\s,]*`)
	// storedBreak matches a line break as Pacemaker 2.1.5 stores it: a backslash and a letter (crm_xml_escape). A name
	// may contain those too, so they show several lines only before a rule, and at the end.
	storedBreak    = regexp.MustCompile(`\\[rn]\s*((?i:` + firstWord + `) |$)`)
	restoredBreaks = strings.NewReplacer(`\r`, "\r", `\n`, "\n")
	// runOnRule matches a rule after white space or a semicolon. Its groups are that rule's beginning, and its subject
	// unless that is All.
	runOnRule = regexp.MustCompile(`(?i)[\s;](` + firstWord + `\s+(?:(\w+):[^\s;]*|` + All + `\b))`)
)

// withCommas returns a text with a comma in the place of each line break.
func withCommas(text string) string {
	parts := strings.Split(text, ",")
	for n, part := range parts {
		if storedBreak.MatchString(part) {
			parts[n] = restoredBreaks.Replace(part)
		}
	}
	return lineBreak.ReplaceAllString(strings.TrimSpace(strings.Join(parts, ",")), ", ")
}

// parseAll parses each rule of a text. Lines that are not all rules count as one rule if they parse so: up to 0.9.0
// only a comma ended a rule, and no stored value may stop the supervisors. Such a rule gets a warning.
func parseAll[Rule any](text string, parse func(string) (Rule, error)) ([]Rule, error) {
	var all []Rule
	for lines := range strings.SplitSeq(text, ",") {
		found, err := parseSeparated(withCommas(lines), parse)
		if err != nil {
			whole, wholeErr := parse(strings.TrimSpace(lines))
			if wholeErr != nil {
				return nil, err
			}
			found = []Rule{whole}
		}
		all = append(all, found...)
	}
	return all, nil
}

// parseSeparated parses rules that commas separate. The error quotes the invalid rule.
func parseSeparated[Rule any](text string, parse func(string) (Rule, error)) ([]Rule, error) {
	var all []Rule
	for one := range strings.SplitSeq(text, ",") {
		if one = strings.TrimSpace(one); one == "" {
			continue
		}
		r, err := parse(one)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", one, err)
		}
		all = append(all, r)
	}
	return all, nil
}

// ForStorage returns rules of any kind on one line, with commas. XML turns a line break in an attribute into a space,
// so two rules would run together. It fails if two already do, because neither of them would match.
func ForStorage(text string) (string, error) {
	text = withCommas(text)
	for one := range strings.SplitSeq(text, ",") {
		if next := runOn(strings.TrimSpace(one)); next != "" {
			return "", fmt.Errorf(runsTogether, next)
		}
	}
	return text, nil
}

// runsTogether is the format of a message about the result of runOn. The collection's preflight looks for its words.
const runsTogether = "%q is read as a part of the rule before it: separate rules with commas"

// runOn returns the first rule within the text of another one, or "".
func runOn(text string) string {
	for _, match := range runOnRule.FindAllStringSubmatch(text, -1) {
		if _, isKnown := findSubject(strings.ToLower(match[2])); isKnown || match[2] == "" {
			return match[1]
		}
	}
	return ""
}
