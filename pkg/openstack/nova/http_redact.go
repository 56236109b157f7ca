package nova

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxMessage is how much of a server's message is kept, in bytes.
const maxMessage = 300

// clean turns a server's text into one line of at most maxMessage bytes, without control characters. Because a
// server may echo the request, it redacts our credentials, and the token if one is given.
func (c *Client) clean(text string, token ...string) string {
	for _, secret := range slices.Concat(c.access.Load().secrets, spellings(strings.Join(token, ""))) {
		text = strings.ReplaceAll(text, secret, "***")
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) })
	text = strings.Join(words, " ")
	if len(text) <= maxMessage {
		return text
	}
	cut := maxMessage - len("…")
	for cut > 0 && !utf8.RuneStart(text[cut]) {
		cut--
	}
	return text[:cut] + "…"
}

// spellings returns the encodings in which a server may echo a secret, longest first: verbatim, percent-encoded,
// base64 and JSON-escaped.
func spellings(secret string) []string {
	if secret == "" {
		return nil
	}
	escaped, _ := json.Marshal(secret) // this cannot fail for a string
	plain, query, path := []byte(secret), url.QueryEscape(secret), url.PathEscape(secret)
	all := []string{
		secret, query, path, lowerEscapes(query), lowerEscapes(path),
		string(escaped[1 : len(escaped)-1]), strings.ReplaceAll(secret, "/", `\/`),
		base64.RawStdEncoding.EncodeToString(plain), base64.RawURLEncoding.EncodeToString(plain),
	}
	slices.SortFunc(all, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	return slices.Compact(all)
}

// lowerEscapes converts the hexadecimal digits of percent-encoded text to lower case.
func lowerEscapes(text string) string {
	parts := strings.Split(text, "%")
	for i := 1; i < len(parts); i++ {
		parts[i] = strings.ToLower(parts[i][:2]) + parts[i][2:]
	}
	return strings.Join(parts, "%")
}
