package verify

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The limits of a stored value, in bytes. cibadmin receives it as one argument, which Linux limits to 128 KiB.
const (
	// maxDetails is the room for findings with their instance, host and subject: about 200.
	maxDetails = 32 << 10
	// MaxEncoded is the room for everything: about 2,500 more instances.
	MaxEncoded = 100 << 10
	// maxName limits an instance's name.
	maxName = 64
)

// Encode returns the value to store: one line of key=value pairs, without quotes or spaces in a value.
//
//	source=compute-1 since=2026-03-01T03:00:08Z 19=needs_look,port_down,,,INSTANCE,NAME,HOST,PORT 17=working,,21,31 18=starting
//
// A numeric key is an evacuation. Its value has the state, the cause, SilentAt and AliveAt in seconds after since, and the
// details of a finding. Findings come first, so that a value which reaches its limit loses other results.
func (v Verification) Encode() string {
	var b strings.Builder
	fmt.Fprintf(&b, "source=%s since=%s", url.QueryEscape(v.Source), v.Since.UTC().Format(time.RFC3339))
	seconds := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return strconv.FormatInt(t.Unix()-v.Since.Unix(), 10)
	}
	others := slices.DeleteFunc(slices.Clone(v.Results), func(r Result) bool { return r.State == NeedsLook })
	for _, r := range append(v.Findings(), others...) {
		fields := []string{string(r.State), string(r.Cause), "", ""}
		if !r.AliveAt.IsZero() { // until then SilentAt changes with every probe
			fields[2], fields[3] = seconds(r.SilentAt), seconds(r.AliveAt)
		}
		if r.State == NeedsLook && b.Len() < maxDetails {
			fields = append(fields, r.Instance, strings.ToValidUTF8(r.Name[:min(len(r.Name), maxName)], ""), r.Host, r.Subject)
		}
		for n, field := range fields {
			fields[n] = url.QueryEscape(field)
		}
		pair := fmt.Sprintf(" %d=%s", r.Evacuation, strings.TrimRight(strings.Join(fields, ","), ","))
		if b.Len()+len(pair) > MaxEncoded {
			break
		}
		b.WriteString(pair)
	}
	return b.String()
}

// ErrMalformed is the error of Parse.
var ErrMalformed = errors.New("malformed verification")

// Parse parses a value that Encode wrote. It skips the keys and states that it does not know: their instances are
// verified again. It fails if the value lacks its source or its time.
func Parse(host, value string) (Verification, error) {
	v := Verification{Host: host}
	pairs := map[string]string{}
	for pair := range strings.FieldsSeq(value) {
		key, text, _ := strings.Cut(pair, "=")
		pairs[key] = text
	}
	v.Source, _ = url.QueryUnescape(pairs["source"])
	v.Since, _ = time.Parse(time.RFC3339, pairs["since"])
	if v.Source == "" || v.Since.IsZero() {
		return Verification{}, fmt.Errorf("%w of host %s", ErrMalformed, host)
	}
	at := func(seconds string) time.Time {
		n, err := strconv.ParseInt(seconds, 10, 32)
		if err != nil {
			return time.Time{}
		}
		return v.Since.Add(time.Duration(n) * time.Second)
	}
	var results []Result
	for key, text := range pairs {
		var f [8]string
		for n, field := range strings.Split(text, ",") {
			if n < len(f) {
				f[n], _ = url.QueryUnescape(field)
			}
		}
		id, err := strconv.Atoi(key)
		if err == nil && slices.Contains([]State{Starting, Working, NeedsLook, Unverified, Exempt}, State(f[0])) {
			results = append(results, Result{Evacuation: id, State: State(f[0]), Cause: Cause(f[1]),
				SilentAt: at(f[2]), AliveAt: at(f[3]), Instance: f[4], Name: f[5], Host: f[6], Subject: f[7]})
		}
	}
	return v.with(results), nil
}
