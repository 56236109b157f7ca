package hostname

import (
	"cmp"
	"regexp"
	"strings"
)

var number = regexp.MustCompile(`[0-9]+`)

// Compare orders names for people: compute-2 comes before compute-10.
func Compare(a, b string) int {
	pad := func(digits string) string { return strings.Repeat("0", max(10-len(digits), 0)) + digits }
	return cmp.Compare(number.ReplaceAllStringFunc(a, pad), number.ReplaceAllStringFunc(b, pad))
}
