package hostname

import (
	"regexp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/suggest"
)

// Hint returns the end of a message that suggests which of the known hosts an operator has meant by name, or "". It
// suggests no host with another number: compute-1 is not a misspelling of compute-7, but another machine, and the
// operator may be about to power it off.
func Hint(name string, known []string) string {
	byShort := map[string][]string{}
	var shortNames []string
	for _, host := range known {
		if short := Short(host); slices.Equal(numbersIn(short), numbersIn(Short(name))) {
			byShort[short] = append(byShort[short], host)
			shortNames = append(shortNames, short)
		}
	}
	var similar []string
	for _, short := range suggest.Closest(Short(name), shortNames) {
		similar = append(similar, byShort[short]...)
	}
	return suggest.Hint(slices.Compact(slices.Sorted(slices.Values(similar))))
}

// RecordedHint is Hint for the hosts and nodes that have records.
func RecordedHint(name string, all []record.Stored) string {
	var known []string
	for _, r := range all {
		known = append(known, r.Host, r.NodeName())
	}
	return Hint(name, known)
}

var digits = regexp.MustCompile(`[0-9]+`)

// numbersIn returns the numbers in a name, without leading zeros.
func numbersIn(name string) []string {
	numbers := digits.FindAllString(name, -1)
	for n := range numbers {
		numbers[n] = strings.TrimLeft(numbers[n], "0")
	}
	return numbers
}
