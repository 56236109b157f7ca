package nova

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// The kinds of errors. Test them with errors.Is.
var (
	// ErrNotFound: Nova says that the thing does not exist (404 with itemNotFound). The 404 of a proxy or of another
	// server is ErrRefused.
	ErrNotFound = errors.New("not found")
	// ErrSourceInUse: Nova refuses an evacuation because it believes that the source's nova-compute is alive (400,
	// ComputeServiceInUse). Nothing has happened.
	ErrSourceInUse = errors.New("nova still takes the source host for alive")
	// ErrRefused: Nova refuses the request (other 4xx). Nothing has happened.
	ErrRefused = errors.New("nova refused")
	// ErrNotSent: the request did not reach Nova (no address, no connection, no token), or Nova did not look at it
	// (401, 406, 429). Nothing has happened.
	ErrNotSent = errors.New("nova was not reached")
	// ErrAnswered: Nova failed (500, 503), or its answer is of no use. The request is over. The caller has to look
	// whether it has had an effect.
	ErrAnswered = errors.New("nova failed to carry it out")
	// ErrUnknownOutcome: the answer was lost (timeout, connection cut, 502, 504). Nova may still be at work on the
	// request.
	ErrUnknownOutcome = errors.New("the answer was lost, the request may still be under way")
)

// Error is the error of every method of Client. It has no secrets in it.
type Error struct {
	// Op says what was asked of whom: "evacuate instance 6f0c… at http://nova:8774/v2.1".
	Op string
	// Kind is one of the errors above.
	Kind error
	// Code is the HTTP status. It is 0 if there was no answer, and Keystone's if the login failed.
	Code int
	// Message is what the server said, or why there was no answer.
	Message string
	// Policy is the policy of Nova that hides what was asked for. It is empty if none does.
	Policy string
	// Proxy is the address of the HTTP proxy that the environment has put in the request's way, if no OpenStack API has
	// answered. Code is the proxy's then.
	Proxy string

	cause error // why there was no answer; nil if there was one
}

// Error gives one line: what was asked of whom, and what came of it.
func (e *Error) Error() string {
	op := e.Op
	if e.Proxy != "" {
		op += ", through the proxy " + e.Proxy
	}
	if e.Code != 0 {
		return fmt.Sprintf("%s: HTTP %d: %s", op, e.Code, e.Message)
	}
	return fmt.Sprintf("%s: %s", op, e.Message)
}

// Unwrap makes errors.Is find the kind.
func (e *Error) Unwrap() error { return e.Kind }

// IsConflict reports whether Nova has refused a request because of the instance's state or task (409).
func IsConflict(err error) bool { return details(err).Code == http.StatusConflict }

// IsUnreachable reports whether a request got no answer, so that the next one would hardly get one either.
func IsUnreachable(err error) bool {
	return errors.Is(err, ErrNotSent) || errors.Is(err, ErrUnknownOutcome)
}

// details gives the Error that err is or wraps. It is empty if there is none.
func details(err error) *Error {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e
	}
	return &Error{}
}

// notSent is the error of a request that was not sent because there is no token, or because Nova's version is not
// known.
func notSent(op string, err error) *Error {
	e := details(err)
	message := e.Message
	if e.Op != op {
		message = e.Op + ": " + message
	}
	return &Error{Op: op, Kind: ErrNotSent, Code: e.Code, Message: message, Proxy: e.Proxy, cause: e.cause}
}

// badAnswer is the error of an answer that does not have what was asked for.
func badAnswer(op, why string) *Error {
	return &Error{Op: op, Kind: ErrAnswered, Code: http.StatusOK, Message: "the answer is not what Nova sends: " + why}
}

// hidden is the error of an answer in which a policy of Nova hides something.
func hidden(op, what, policy string) error {
	return &Error{Op: op, Kind: ErrRefused, Policy: policy,
		Message: "Nova does not tell this user " + what + ": its role lacks the policy " + policy}
}

// Refusal is the error for an HTTP status other than success.
func Refusal(op string, code int, body []byte) error {
	message, kind := verdict(code, nil, body)
	return &Error{Op: op, Kind: kind, Code: code, Message: message}
}

// unexpected finds the line in which Nova asks for a bug report. Nova sends it with each error that it did not expect,
// even if only its database is down (nova/api/openstack/wsgi.py).
var unexpected = regexp.MustCompile(`^(Unexpected API Error\.) .*\n`)

// verdict gives the kind of error for an HTTP status other than success, and the message in the answer.
func verdict(code int, header http.Header, body []byte) (message string, kind error) {
	fault, message := faultOf(body)
	if message == "" {
		message = stranger(code, header, body)
	}
	message = unexpected.ReplaceAllString(message, "$1 ")
	switch {
	case code == http.StatusUnauthorized, code == http.StatusTooManyRequests, code == http.StatusNotAcceptable:
		// Nova did not look at the request. 406 is for an unknown microversion; the next request uses another one.
		return message, ErrNotSent
	case code == http.StatusNotFound && (fault == "itemNotFound" || fault == "errors"):
		return message, ErrNotFound
	case code == http.StatusNotFound:
		// Another server answers at Nova's address. Its 404 says nothing about the instance.
		return "the answer is not OpenStack's own, is the address right? " + message, ErrRefused
	case code == http.StatusBadRequest && strings.Contains(strings.ToLower(message), "still in use"):
		// ComputeServiceInUse: "Compute service of H is still in use."
		return message, ErrSourceInUse
	case code == http.StatusRequestTimeout:
		// A proxy has closed the connection. Nova may have the request.
		return message, ErrUnknownOutcome
	case code < 500:
		return message, ErrRefused
	case code == http.StatusInternalServerError, code == http.StatusNotImplemented,
		code == http.StatusServiceUnavailable:
		return message, ErrAnswered
	default: // 502, 504: a proxy no longer waits, and Nova may still be at work
		return message, ErrUnknownOutcome
	}
}

// faultOf gives the message in the body of an error, and the name that it stands under. Nova sends
// {"badRequest": {"code": 400, "message": "…"}}, Keystone {"error": {…}} and placement {"errors": [{"detail": "…"}]}.
// Both are empty for anything else, such as a proxy's page.
func faultOf(body []byte) (name, message string) {
	var faults map[string]json.RawMessage
	if json.Unmarshal(body, &faults) != nil {
		return "", ""
	}
	// Glance sends the message without a name above it (webob/exc.py, json_formatter).
	var flat struct{ Message, Title string }
	if json.Unmarshal(body, &flat) == nil && flat.Message != "" && flat.Title != "" {
		text, _, _ := strings.Cut(flat.Message, "<br")
		return "title", strings.TrimSpace(text)
	}
	for name, raw := range faults {
		type fault struct{ Message, Detail string }
		list := make([]fault, 1)
		if json.Unmarshal(raw, &list[0]) != nil && json.Unmarshal(raw, &list) != nil || len(list) == 0 {
			continue
		}
		if text := strings.TrimSpace(list[0].Message + list[0].Detail); text != "" {
			return name, text
		}
	}
	return "", ""
}

// stranger describes an answer that does not come from an OpenStack API: a redirect, or a page of a proxy or of
// Horizon.
func stranger(code int, header http.Header, body []byte) string {
	status := http.StatusText(code)
	if where := header.Get("Location"); where != "" && code >= 300 && code < 400 {
		if u, err := url.Parse(where); err == nil {
			u.RawQuery, u.Fragment = "", ""
			where = u.Redacted()
		}
		return fmt.Sprintf("%s: it redirects to %s, is the address right?", status, where)
	}
	page := pageOf(body)
	switch {
	case page == "" && status == "":
		return "no explanation was given"
	case page == "" || status == "":
		return status + page
	}
	return status + ", " + page
}

var (
	heading = regexp.MustCompile(`(?is)<(title|h1)[^>]*>(.*?)</(?:title|h1)>`)
	tag     = regexp.MustCompile(`(?s)<[^>]*>`)
)

// pageOf describes a page of HTML by its heading. It is empty for anything else.
func pageOf(body []byte) string {
	body = bytes.TrimSpace(body[:min(len(body), 4096)])
	start := bytes.ToLower(body)
	if !bytes.HasPrefix(start, []byte("<!doctype html")) && !bytes.HasPrefix(start, []byte("<html")) {
		return ""
	}
	found := heading.FindSubmatch(body)
	if found == nil {
		return "an HTML page"
	}
	title := strings.Fields(html.UnescapeString(string(tag.ReplaceAll(found[2], nil))))
	return fmt.Sprintf("an HTML page (%s)", strings.Join(title, " "))
}
