package record

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxTextLength is the longest text of a record, in characters. It keeps a record readable; the CIB would take far more.
const maxTextLength = 600

// normalize makes one line of at most maxTextLength characters of any text, also of one that escape has encoded. The
// line has no double quotes, because crmsh cannot read them back.
func normalize(text string) string {
	if isNormal(text) { // as nearly every stored text is, and each read of the records parses them all
		return text
	}
	text = strings.Map(func(c rune) rune {
		switch {
		case c == '"':
			return '\''
		case c == '\\':
			return '/'
		case unicode.IsControl(c):
			return ' '
		}
		return c
	}, escaped.ReplaceAllStringFunc(text, unescape))
	return abridge(strings.Join(strings.Fields(text), " "), maxTextLength)
}

// isNormal reports whether a text is plain ASCII that normalize would not change.
func isNormal(text string) bool {
	previous := byte(' ')
	for n := range len(text) {
		c := text[n]
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '%' || c == ' ' && previous == ' ' {
			return false
		}
		previous = c
	}
	return previous != ' ' && len(text) <= maxTextLength
}

// abridge shortens a text to at most limit characters, the last three of which are dots.
func abridge(text string, limit int) string {
	if utf8.RuneCountInString(text) <= limit {
		return text
	}
	return strings.TrimRight(string([]rune(text)[:limit-len("...")]), " ") + "..."
}

// escape returns a text in printable ASCII, with all else percent-encoded as in a URL. Pacemaker 2.1 prints other
// characters as octal escapes (crm_xml_escape): the value read would differ from the value written, and no
// compare-and-swap could match it.
func escape(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// escaped matches what may be percent-encoded characters beyond ASCII.
var escaped = regexp.MustCompile(`(?:%[89A-F][0-9A-F])+`)

// unescape decodes the characters that a text may have, and leaves the others encoded.
func unescape(text string) string {
	bytes, err := hex.DecodeString(strings.ReplaceAll(text, "%", ""))
	if err != nil {
		return text // cannot happen: the pattern has only hexadecimal digits
	}
	var b strings.Builder
	for len(bytes) > 0 {
		c, size := utf8.DecodeRune(bytes)
		if c == utf8.RuneError && size == 1 || unicode.IsControl(c) || unicode.IsSpace(c) {
			b.WriteString(text[:3*size])
		} else {
			b.WriteRune(c)
		}
		text, bytes = text[3*size:], bytes[size:]
	}
	return b.String()
}
