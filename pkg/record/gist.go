package record

import (
	"regexp"
	"strings"
)

// Gist returns a key that is equal for two instances' messages only if they differ in nothing but the instances' names
// and IDs. A name is not looked for in parentheses: they hold Nova's reason, of which it may be a word.
func Gist(text, name, id string) string {
	if id != "" {
		text = strings.ReplaceAll(text, id, "")
	}
	if name == "" {
		return text
	}
	word := `(?:^| )` + regexp.QuoteMeta(QuoteName(strings.ToValidUTF8(name, ""))) + `(?:[.,:;]? |\.?$)`
	return regexp.MustCompile(`(\([^()]*\))|`+word).ReplaceAllString(text, " $1")
}
