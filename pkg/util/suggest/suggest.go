// Package suggest finds the names that a user may have meant by a misspelt one. Its results are for messages only: no
// command acts on a guess.
package suggest

import (
	"slices"
	"strings"

	"github.com/xrash/smetrics"
)

// maxSuggestions is the most names that are suggested. If more are equally similar, none of them is likely.
const maxSuggestions = 3

// Closest returns the known names that are most similar to name, sorted, or nil if none is similar. A name is similar
// if it differs by a typing mistake or, failing that, if name is a part of it. Case, dashes and underscores are
// ignored.
func Closest(name string, known []string) []string {
	name = normalize(name)
	best := min(len(name)/2, 2) // two edits swap two letters
	var misspelt, containing []string
	for _, k := range known {
		switch distance := smetrics.WagnerFischer(name, normalize(k), 1, 1, 1); {
		case distance < best:
			misspelt, best = []string{k}, distance
		case distance == best:
			misspelt = append(misspelt, k)
		case len(name) >= 3 && strings.Contains(normalize(k), name):
			containing = append(containing, k)
		}
	}
	closest := misspelt
	if closest == nil {
		closest = containing
	}
	closest = slices.Compact(slices.Sorted(slices.Values(closest)))
	if len(closest) > maxSuggestions {
		return nil
	}
	return closest
}

var separators = strings.NewReplacer("-", "", "_", "")

func normalize(name string) string { return separators.Replace(strings.ToLower(name)) }

// Hint returns the end of a message that suggests names, such as ": did you mean hold or host?", or "" if there are
// none.
func Hint(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return ": did you mean " + strings.Join(names, " or ") + "?"
}
