package config

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/nova-evac/nova-evac/pkg/pacemaker"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// Kind is how a parameter's text is read.
type Kind int

const (
	Text     Kind = iota
	Password      // a text whose spaces count, and that no command line may hold
	YesNo         // 1, yes, on, true, or 0, no, off, false, in any case
	Number        // a whole number from 1 up
	Seconds       // a time above zero: seconds, or a number with a unit
	OneOf         // one of Parameter.Values, in any case
	SomeOf        // some of Parameter.Values, with spaces or commas between
	Loopback      // an address of the loopback with a port, as 127.0.0.1:9817
	Web           // an address that begins with http:// or https://
	File          // the path of a file; ~ is the user's home directory
	Files         // paths of files, with spaces or commas between
	Rules         // rules about instances, see rules.Parse
	Tiers         // rules about their order, see rules.ParseTiers
	Command       // a program and its arguments, see pacemaker.ParseLine
)

// Duration reads the text of a parameter that is a time: a number of seconds ("60", "0.5") or a number with a unit
// ("60s", "2m"); empty is the default. The result is at most the parameter's MaxDuration. The error names the
// parameter. It panics if there is no such parameter.
func Duration(name, text string) (time.Duration, error) { return lookup(name).Duration(text) }

// Duration reads such a text for any parameter, even for one that is not in the table.
func (p Parameter) Duration(text string) (time.Duration, error) {
	if text = strings.TrimSpace(text); text == "" {
		text = p.Default
	}
	return p.duration(text)
}

// fill reads a text as the parameter's kind wants it, and puts the value into the
// field of the Config. An empty text gives the zero value: "", no, 0. If there is an
// error, it names the parameter and says what to give, and the field is unchanged.
func (p Parameter) fill(text string) error {
	switch into := p.into.(type) {
	case *string:
		return read(into, text, p.text)
	case *Secret:
		*into = Secret(text)
		return nil
	case *bool:
		return read(into, text, p.yesNo)
	case *int:
		return read(into, text, p.number)
	case *time.Duration:
		return read(into, text, p.duration)
	case *[]string:
		if p.Kind == Files {
			*into = words(text)
			return nil
		}
		return read(into, text, p.someOf)
	case *rules.List:
		return p.wrap(read(into, text, rules.Parse))
	case *rules.Tiers:
		return p.wrap(read(into, text, rules.ParseTiers))
	case *pacemaker.Line:
		return p.wrap(read(into, text, pacemaker.ParseLine))
	}
	panic(fmt.Sprintf("parameter %s fills a %T", p.Name, p.into))
}

func read[T any](into *T, text string, parse func(string) (T, error)) error {
	value, err := parse(text)
	if err == nil {
		*into = value
	}
	return err
}

// wrap names the parameter in an error of a parser that does not know it.
func (p Parameter) wrap(err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", p.Name, err)
	}
	return nil
}

func (p Parameter) text(text string) (string, error) {
	switch {
	case text == "":
	case p.Kind == OneOf:
		return p.oneOf(text)
	case p.Kind == Loopback:
		return text, p.loopback(text)
	case p.Kind == Web:
		return text, p.web(text)
	}
	return text, nil
}

func (p Parameter) yesNo(text string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "1", "yes", "on", "true":
		return true, nil
	case "", "0", "no", "off", "false":
		return false, nil
	}
	return false, fmt.Errorf("%s is %q: expected 1, yes, on, true, or 0, no, off, false", p.Name, text)
}

func (p Parameter) number(text string) (int, error) {
	if text == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	switch {
	case err == nil && n >= 1 && (n <= p.Max || !p.StrictMax):
		return min(n, p.Max), nil
	case p.StrictMax:
		return 0, fmt.Errorf("%s is %q: expected a whole number from 1 to %d", p.Name, text, p.Max)
	}
	return 0, fmt.Errorf("%s is %q: expected a whole number of 1 or more", p.Name, text)
}

// duration accepts zero and less only as the parameter's default, and zero also if it disables a feature.
func (p Parameter) duration(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := parseDuration(text)
	if err != nil || d < 0 || d == 0 && p.Default != "0" && !p.zeroDisables {
		return 0, fmt.Errorf("%s is %q: expected a positive duration in seconds, such as 60, or with a unit, "+
			"such as 60s or 2m",
			p.Name, text)
	}
	return min(d, p.MaxDuration), nil
}

func parseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	return time.ParseDuration(text + "s")
}

// Limit returns the upper limit of a Number or of Seconds, as an operator would write it. For other kinds it is empty.
func (p Parameter) Limit() string {
	switch p.Kind {
	case Number:
		return strconv.Itoa(p.Max)
	case Seconds:
		return fmt.Sprintf("%.0fh", p.MaxDuration.Hours())
	}
	return ""
}

// LimitWarning returns a warning if the value in text is lowered to the parameter's limit, and "" otherwise.
func (p Parameter) LimitWarning(text string) string {
	text = strings.TrimSpace(text)
	n, notNumber := strconv.Atoi(text)
	d, _ := parseDuration(text)
	if p.Kind == Number && !p.StrictMax && notNumber == nil && n > p.Max || p.Kind == Seconds && d > p.MaxDuration {
		return fmt.Sprintf("%s is %s, above its limit: %s is used", p.Name, text, p.Limit())
	}
	return ""
}

func (p Parameter) oneOf(text string) (string, error) {
	for _, value := range p.Values {
		if strings.EqualFold(value, strings.TrimSpace(text)) {
			return value, nil
		}
	}
	return "", fmt.Errorf("%s is %q: expected one of %s", p.Name, text, strings.Join(p.Values, ", "))
}

// loopback refuses any address outside the loopback: other machines could read what is shown there.
func (p Parameter) loopback(text string) error {
	host, port, err := net.SplitHostPort(text)
	number, bad := strconv.ParseUint(port, 10, 16)
	if ip := net.ParseIP(host); err != nil || bad != nil || number == 0 || ip == nil || !ip.IsLoopback() {
		return fmt.Errorf("%s: %q is not a loopback address with a port, such as 127.0.0.1:9817",
			p.Name, text)
	}
	return nil
}

// web refuses a text that is no web address. The error does not repeat the text, which may have a token in it.
func (p Parameter) web(text string) error {
	if at, err := url.Parse(text); err != nil || at.Scheme != "http" && at.Scheme != "https" || at.Hostname() == "" {
		return fmt.Errorf("%s is not a valid URL: expected one such as https://alerts.example.org/hook", p.Name)
	}
	return nil
}

func (p Parameter) someOf(text string) ([]string, error) {
	var some []string
	for _, word := range words(text) {
		value, err := p.oneOf(word)
		if err != nil {
			return nil, fmt.Errorf("%s: %q: expected one or more of %s", p.Name, word, strings.Join(p.Values, ", "))
		}
		some = append(some, value)
	}
	return some, nil
}

// words splits a list at commas and white space. An empty list is nil.
func words(text string) []string {
	return slices.Collect(strings.FieldsFuncSeq(text, func(c rune) bool { return unicode.IsSpace(c) || c == ',' }))
}
