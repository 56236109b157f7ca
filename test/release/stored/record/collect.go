package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// The files of which the recorder keeps single lines.
const (
	records       = "records"
	windows       = "records.disarmed"
	verifications = "records.verifications"
	reasons       = "disabled_reasons"
)

// collect returns the files to save, by name.
func collect(sites []*site) map[string]string {
	files := map[string]string{}
	for _, name := range []string{records, windows, verifications, reasons} {
		var lines []string
		for _, s := range sites {
			lines = append(lines, s.seen[name]...)
		}
		files[name] = strings.Join(cover(lines), "")
	}
	for _, s := range sites {
		maps.Copy(files, s.kept)
	}
	return files
}

// cover returns a few of the lines, in their order, that together have all traits of the lines.
func cover(lines []string) []string {
	covered, chosen := map[string]bool{}, map[string]bool{}
	gain := func(line string) int {
		return len(slices.DeleteFunc(traits(line), func(trait string) bool { return covered[trait] }))
	}
	for len(lines) > 0 {
		best := slices.MaxFunc(lines, func(a, b string) int { return gain(a) - gain(b) })
		if gain(best) == 0 {
			break
		}
		chosen[best] = true
		for _, trait := range traits(best) {
			covered[trait] = true
		}
	}
	return slices.DeleteFunc(lines, func(line string) bool { return !chosen[line] })
}

var (
	// varying matches what differs between two runs: names, IDs, times and counts.
	varying = regexp.MustCompile(`[\w:.@/-]*\d[\w:.@/-]*`)
	// opaque are the keys whose values may be random letters.
	opaque = []string{"id", "claim", "purged", "text_crc", "refused", "refusals", "broker"}
)

// traits returns what tells the form of a line from others: its keys, their values without what varies, and the start
// of a text that has no typed reason.
func traits(line string) []string {
	host, value, _ := strings.Cut(strings.TrimSpace(line), " ")
	fields, text, _ := strings.Cut(value, " waiting_for=")
	all := []string{"host " + varying.ReplaceAllString(host, "")}
	for field := range strings.FieldsSeq(fields) {
		key, _, _ := strings.Cut(field, "=")
		switch {
		case key == "doubt":
			all = append(all, field)
		case key == "wish":
			all = append(all, strings.TrimRight(field, "0123456789"))
		case slices.Contains(opaque, key):
			all = append(all, key)
		default:
			all = append(all, varying.ReplaceAllString(field, ""))
		}
	}
	if words := strings.Fields(varying.ReplaceAllString(text, "")); !strings.Contains(fields, "text_crc=") {
		all = append(all, "text "+strings.Join(words[:min(len(words), 3)], " "))
	}
	return all
}
