package nova

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// The kinds of Error. Test for them with errors.Is.
var (
	// ErrNotFound means that Nova reports that the resource does not exist (404 with itemNotFound). A 404 from a
	// proxy or another server is ErrRefused.
	ErrNotFound = errors.New("not found")
	// ErrSourceInUse means that Nova refused an evacuation because it considers the source's nova-compute alive
	// (400, ComputeServiceInUse). The request had no effect.
	ErrSourceInUse = errors.New("nova still considers the source host up")
	// ErrRefused means that Nova rejected the request (any other 4xx). The request had no effect.
	ErrRefused = errors.New("nova refused")
	// ErrNotSent means that the request did not reach Nova (no endpoint, connection or token), or that Nova did not
	// process it (401, 406, 429). The request had no effect.
	ErrNotSent = errors.New("nova was not reached")
	// ErrAnswered means that Nova responded with a server error (500, 503) or an unusable body. The request is no
	// longer in flight, but the caller must check whether it took effect.
	ErrAnswered = errors.New("nova failed to process the request")
	// ErrUnknownOutcome means that the response was lost (timeout, broken connection, 502, 504). Nova may still be
	// processing the request.
	ErrUnknownOutcome = errors.New("the response was lost, the request may still be in progress")
)

// Error is the error type of all Client methods. It contains no secrets.
type Error struct {
	// Op describes the operation and the endpoint: "evacuate instance 6f0c… at http://nova:8774/v2.1".
	Op string
	// Kind is one of the errors above.
	Kind error
	// Step is the step that has failed. It is empty if the request was never begun, or its response was decoded.
	Step Step
	// Code is the HTTP status: 0 if there was no response, and Keystone's status if the login failed.
	Code int
	// Message is the server's error message, or why there was no response.
	Message string
	// Policy names the policy that hides the requested data from this user, if that is the cause.
	Policy string
	// Proxy is the address of the HTTP proxy from the environment, if the request went through one and no OpenStack
	// API responded. Code is then the proxy's status.
	Proxy string
	// DependencyFailure is set if a login has failed for Keystone, or if a list has failed while a service that it
	// needs is away.
	DependencyFailure DependencyFailure

	service string // the type of the service at which Step has failed; empty: compute
	cause   error  // the transport error; nil if there was a response
}

// Error returns the operation and its result on one line.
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

// Unwrap returns Kind, for errors.Is.
func (e *Error) Unwrap() error { return e.Kind }

// IsConflict reports whether Nova has refused a request because of the instance's state or task (409).
func IsConflict(err error) bool { return details(err).Code == http.StatusConflict }

// IsHostOfAnotherCell reports whether an evacuation has failed as one does whose destination is in another cell. The
// lookup of the destination switches the request to that cell, where Nova then does not find the source
// (nova/compute/api.py, target_host_cell).
func IsHostOfAnotherCell(err error) bool {
	e := details(err)
	return e.Code == http.StatusInternalServerError && strings.Contains(e.Message, "ComputeHostNotFound")
}

// HasLeftAPI reports whether the result of an evacuation request proves that nova-api will not publish it any more: it
// has done so, or RabbitMQ has refused the message. Any other error may be a proxy's.
func HasLeftAPI(err error) bool {
	e := details(err)
	return err == nil || e.Code == http.StatusInternalServerError && strings.Contains(e.Message, "MessageDeliveryFailure")
}

// IsUnreachable reports whether a request was not sent or got no response, so that the next one is likely to fail
// too.
func IsUnreachable(err error) bool {
	return errors.Is(err, ErrNotSent) || errors.Is(err, ErrUnknownOutcome)
}

// certificateError returns the error of crypto/x509 if a request has failed for the server's certificate, or else nil.
func certificateError(err error) error {
	if unverified, ok := errors.AsType[*tls.CertificateVerificationError](details(err).cause); ok {
		return unverified.Err
	}
	return nil
}

// errNoEndpoint is the cause of a request to a service that the catalogue lacks.
var errNoEndpoint = errors.New("no endpoint")

// errNoCompute is the cause of a login whose catalogue has no endpoint of Nova's that can be selected.
var errNoCompute = errors.New("no compute endpoint")

// LacksService reports whether a request has failed because the catalogue has no such service.
func LacksService(err error) bool { return details(err).cause == errNoEndpoint }

// IsDenied reports whether a read has failed for a lasting reason: the cloud lacks the service or the feature, or a
// policy forbids it.
func IsDenied(err error) bool {
	e := details(err)
	return e.Kind == ErrRefused || e.Code == http.StatusNotImplemented || LacksService(err)
}

// details returns the *Error in err's chain, or an empty one if there is none.
func details(err error) *Error {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e
	}
	return &Error{}
}

// notSent returns the error for a request that was not sent because the login or the version negotiation failed.
func notSent(op string, err error) *Error {
	e := details(err)
	message := e.Message
	if e.Op != op {
		message = e.Op + ": " + message
	}
	return &Error{Op: op, Kind: ErrNotSent, Step: e.Step, Code: e.Code, Message: message, Proxy: e.Proxy,
		DependencyFailure: e.DependencyFailure, service: e.service, cause: e.cause}
}

// badResponse returns the error for a response that lacks the requested data.
func badResponse(op, why string) *Error {
	return &Error{Op: op, Kind: ErrAnswered, Code: http.StatusOK, Message: "unexpected response from Nova: " + why}
}

// hidden returns the error for a response from which a policy has removed required data.
func hidden(op, what, policy string) error {
	return &Error{Op: op, Kind: ErrRefused, Policy: policy,
		Message: "Nova does not show this user " + what + ": its role lacks the policy " + policy}
}

// Refusal returns the *Error for an unsuccessful HTTP status and its response body.
func Refusal(op string, code int, body []byte) error {
	message, kind := classify(code, nil, body)
	return &Error{Op: op, Kind: kind, Code: code, Message: message}
}

// unexpected matches the line in which Nova requests a bug report. Nova adds it to every unexpected error, even if
// its database is merely down (nova/api/openstack/wsgi.py).
var unexpected = regexp.MustCompile(`^(Unexpected API Error\.) .*\n`)

// classify returns the message and the error kind for an unsuccessful HTTP response.
func classify(code int, header http.Header, body []byte) (message string, kind error) {
	fault, message := faultOf(body)
	if message == "" {
		message = describeForeign(code, header, body)
	}
	message = unexpected.ReplaceAllString(message, "$1 ")
	switch {
	case code == http.StatusUnauthorized, code == http.StatusTooManyRequests, code == http.StatusNotAcceptable:
		// Nova did not process the request. 406 means an unsupported microversion; the next request renegotiates it.
		return message, ErrNotSent
	case code == http.StatusNotFound && (fault == "itemNotFound" || fault == "errors"):
		return message, ErrNotFound
	case code == http.StatusNotFound:
		// Another server is responding at Nova's address. Its 404 implies nothing about the instance.
		return "the response is not from OpenStack, is the address correct? " + message, ErrRefused
	case code == http.StatusBadRequest && strings.Contains(strings.ToLower(message), "still in use"):
		// ComputeServiceInUse: "Compute service of H is still in use."
		return message, ErrSourceInUse
	case code == http.StatusRequestTimeout:
		// A proxy closed the connection. Nova may have received the request.
		return message, ErrUnknownOutcome
	case code < 500:
		return message, ErrRefused
	case code == http.StatusInternalServerError, code == http.StatusNotImplemented,
		code == http.StatusServiceUnavailable:
		return message, ErrAnswered
	default: // 502, 504: a proxy gave up, and Nova may still be processing the request
		return message, ErrUnknownOutcome
	}
}

// faultOf returns the top-level key and the message of an OpenStack error body. Nova sends {"badRequest": {"code":
// 400, "message": "…"}}, Keystone {"error": {…}} and placement {"errors": [{"detail": "…"}]}. Both results are empty
// for anything else, such as a proxy's error page.
func faultOf(body []byte) (name, message string) {
	var faults map[string]json.RawMessage
	if json.Unmarshal(body, &faults) != nil {
		return "", ""
	}
	// Glance sends the message without an enclosing key (webob/exc.py, json_formatter).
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

// describeForeign describes a response that is not from an OpenStack API: a redirect, or a page from a proxy or
// Horizon.
func describeForeign(code int, header http.Header, body []byte) string {
	status := http.StatusText(code)
	if where := header.Get("Location"); where != "" && code >= 300 && code < 400 {
		if u, err := url.Parse(where); err == nil {
			u.RawQuery, u.Fragment = "", ""
			where = u.Redacted()
		}
		return fmt.Sprintf("%s: it redirects to %s, is the address correct?", status, where)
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

// pageOf describes an HTML page by its title or heading. It returns "" for anything else.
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

// IsRefusal reports whether Nova has rejected a request permanently, or its driver does not implement it.
func IsRefusal(err error) bool {
	return errors.Is(err, ErrRefused) || details(err).Code == http.StatusNotImplemented
}

// MessageOf returns Nova's own message if err has one, and otherwise err's text, for embedding in a sentence.
func MessageOf(err error) string {
	text := err.Error()
	if e := (*Error)(nil); errors.As(err, &e) {
		text = e.Message
	}
	return record.Foreign(text)
}
