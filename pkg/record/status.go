package record

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Status is a text that says what an evacuation waits for, or why instances stay. The zero Wait says
// nothing. Two equal Waits are written alike, which shows whether a record has to be written anew.
type Status struct{ text string }

// WaitFor makes a Wait of any text, also of one that stands in a record. A Wait is one line of
// at most maxStatusLength characters. It has no double quotes, because crmsh cannot read them back.
func WaitFor(text string) Status {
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
	text = strings.Join(strings.Fields(text), " ")
	if all := []rune(text); len(all) > maxStatusLength {
		text = strings.TrimRight(string(all[:maxStatusLength-len("...")]), " ") + "..."
	}
	return Status{text}
}

// Encode returns the text as it stands in a record, in printable ASCII. Pacemaker 2.1 prints
// any other character as octal escapes (crm_xml_escape): the value read would differ from the
// value written, and no compare-and-swap could match it. Other characters are percent-encoded
// by their bytes, as in an address. An older version keeps the encoding, and shows it.
func (w Status) Encode() string { return escape(w.text) }

// escape percent-encodes the characters that the CIB or crmsh would change.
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

// unescape decodes the characters that a Wait may have, and leaves the others encoded.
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

// String returns the text.
func (w Status) String() string { return w.text }

// maxStatusLength is the longest Wait, in characters. It keeps a record to one readable line; the CIB would take far more.
const maxStatusLength = 600

// AwaitingOwner is the Wait of a record without an owner.
var AwaitingOwner = Join(NoActionNeeded("No controller evacuates the host yet.", "One begins within seconds.").
	Unless(2*time.Minute, "see whether nova-evacuate runs: crm_mon -1"))
