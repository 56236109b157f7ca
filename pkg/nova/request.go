package nova

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gophercloud/gophercloud/v2"
)

// Every method of Client sends its requests in the same steps:
//
//	get, list   read the answer; it is an error if something is missing there (answer.go)
//	ask         gets a token, the address of the API and the microversion
//	exchange    sends the request; if the token is refused, it sends it once more with a new one
//	attempt     sends it exactly once; its error says whether the request can have had an effect

// The types of the services in Keystone's catalogue.
const (
	compute      = "compute"
	placement    = "placement"
	image        = "image"
	network      = "network"
	blockStorage = "block-storage" // or volumev3, its older name
	instanceHA   = "instance-ha"   // Masakari
)

// request is one request to an API.
type request struct {
	op      string // what is asked, for errors: "evacuate instance 6f0c…"
	service string // empty: compute
	method  string // empty: GET
	path    string // below the API's root
	query   url.Values
	body    any
	most    microversion // the highest that may be used; 0: any
	exactly microversion // the only one that may be used; 0: any
}

// ask sends a request, and gives the answer. If Nova seems to have moved, ask reads the catalogue again. Then
// it repeats a GET, but no request that changes something: the caller first has to see in Nova whether the
// change is still needed.
func (c *Client) ask(ctx context.Context, r request) ([]byte, error) {
	if r.service != "" {
		return c.askOther(ctx, r)
	}
	s, answer, err := c.askNova(ctx, r)
	if err != nil && s != nil && c.moved(ctx, s, err) && r.method == "" {
		_, answer, err = c.askNova(ctx, r)
	}
	return answer, err
}

// askOther sends a request to another service than Nova.
func (c *Client) askOther(ctx context.Context, r request) ([]byte, error) {
	s, err := c.login(ctx, nil)
	if err != nil {
		return nil, notSent(r.op, err)
	}
	root, version := s.endpoints[r.service], ""
	if root == "" {
		return nil, &Error{Op: r.op, Kind: ErrNotSent,
			Message: "the catalogue has no " + r.service + " endpoint of this type and region"}
	}
	if r.service == placement {
		version = "1.14" // of Queens, the first that names the root of a provider
	}
	return c.exchange(ctx, s, root, version, r)
}

// askNova sends a request to Nova, with the negotiated microversion or the request's own. The session is nil if the
// login failed.
func (c *Client) askNova(ctx context.Context, r request) (*session, []byte, error) {
	s, a, err := c.ready(ctx, r.op)
	if err != nil {
		return s, nil, err
	}
	version := cmp.Or(r.exactly, min(a.version, cmp.Or(r.most, a.version)))
	answer, err := c.exchange(ctx, s, a.root, version.String(), r)
	if details(err).Code == http.StatusNotAcceptable {
		// This nova-api is older than the one that told us its version: an upgrade goes on, or was taken back. Ask
		// for the version again before the next request.
		c.api.CompareAndSwap(a, nil)
	}
	return s, answer, err
}

// Ready gets a token and Nova's version, if they are not there yet, so that the next request is sent at once. Its
// errors are ErrNotSent.
func (c *Client) Ready(ctx context.Context) error {
	_, _, err := c.ready(ctx, "prepare a request")
	return err
}

func (c *Client) ready(ctx context.Context, op string) (*session, *api, error) {
	s, err := c.login(ctx, nil)
	if err != nil {
		return nil, nil, notSent(op, err)
	}
	a, err := c.negotiate(ctx, s)
	if err != nil {
		return s, nil, notSent(op, err)
	}
	return s, a, nil
}

// movedPause is the least time between two readings of the catalogue because Nova seems to have moved. Mostly it has
// not moved, and is only down.
const movedPause = 30 * time.Second

// moved reads the catalogue and the certificates again if err says that Nova is not at its address. It reports whether
// the address, the credentials or the certificates have changed.
func (c *Client) moved(ctx context.Context, s *session, err error) bool {
	e := details(err)
	unreached := e.Kind == ErrNotSent && isUnanswered(err)
	// A server refuses our certificate only after the request has begun. So unreached is false then, and isDistrust is
	// true.
	elsewhere := (e.Code == http.StatusNotFound || e.Code == http.StatusGone) && e.Kind != ErrNotFound
	if ctx.Err() != nil || !unreached && !isDistrust(err) && !elsewhere {
		return false
	}
	now, last := time.Now(), c.relogin.Load()
	if now.Sub(time.Unix(0, last)) < movedPause || !c.relogin.CompareAndSwap(last, now.UnixNano()) {
		return false
	}
	_, _ = c.renew(false) // its trouble is logged
	next, err := c.login(ctx, s)
	return err == nil && (next.endpoints[compute] != s.endpoints[compute] || next.access != s.access)
}

// exchange sends a request to the API at root. After a 401, which says that nothing has happened, it gets a new
// token and sends the request once more. After any other error it does not: only the caller can find out whether
// the request has had an effect.
func (c *Client) exchange(ctx context.Context, s *session, root, version string, r request) ([]byte, error) {
	answer, err := c.attempt(ctx, s, root, version, r)
	if !isRefused(err) {
		return answer, err
	}
	s, err = c.login(ctx, s)
	if err != nil {
		failed := notSent(r.op, err)
		failed.cause = nil // Keystone did not answer; with this cause it would look as if Nova had moved
		return nil, failed
	}
	return c.attempt(ctx, s, root, version, r)
}

// attempt sends a request exactly once, and reads the whole answer. Its error is an *Error, whose kind says whether
// the request can have had an effect.
//
// "Exactly once" rests on two facts about the libraries. gophercloud sends a request again only through RetryFunc,
// RetryBackoffFunc and ReauthFunc, which are nil here. net/http sends a request again on another connection if the
// one that it has kept is dead (shouldRetryRequest). But it does so with a PUT or a POST only if not a byte of it
// was written, as long as the request has no Idempotency-Key header.
func (c *Client) attempt(ctx context.Context, s *session, root, version string, r request) ([]byte, error) {
	began, requestID := time.Now(), requestIDOf(ctx)
	*requestID = ""
	op, service := r.op+" at "+shownAddress(root), s.endpoints[cmp.Or(r.service, compute)]
	if err := c.quiet.check(op, service, began); err != nil {
		return nil, err
	}
	address := root + r.path
	if len(r.query) > 0 {
		address += "?" + r.query.Encode()
	}
	// Before GotConn, net/http looks up the address, connects, and talks to the proxy and to TLS. No byte of the
	// request has left this machine. From GotConn on, the request counts as sent. If net/http changes to another
	// connection, it calls GetConn again. Then it has written no byte of a PUT or a POST.
	var mayBeSent atomic.Bool
	limited, cancel := context.WithTimeout(ctx, c.options.Timeout)
	defer cancel()
	limited = httptrace.WithClientTrace(limited, &httptrace.ClientTrace{
		GetConn: func(string) { mayBeSent.Store(false) },
		GotConn: func(httptrace.GotConnInfo) { mayBeSent.Store(true) },
	})
	client := gophercloud.ServiceClient{
		ProviderClient: s.provider, Type: cmp.Or(r.service, compute), Microversion: version,
	}
	resp, err := client.Request(limited, cmp.Or(r.method, http.MethodGet), address, &gophercloud.RequestOpts{
		JSONBody: r.body, OkCodes: []int{200, 201, 202, 203, 204}, KeepResponseBody: true,
	})

	log := c.log.WithField("op", r.op).WithField("took", time.Since(began).Round(time.Millisecond).String())
	var refused gophercloud.ErrUnexpectedResponseCode
	if err != nil && !errors.As(err, &refused) {
		kind := ErrNotSent
		if mayBeSent.Load() {
			kind = ErrUnknownOutcome
		}
		message := c.transportMessage(ctx, err)
		log.Debug("nova: no answer: " + message)
		return nil, (&Error{Op: op, Kind: kind, Message: message, cause: err}).via(root, nil)
	}
	header := refused.ResponseHeader
	if err == nil {
		header = resp.Header
	}
	*requestID = header.Get("X-Openstack-Request-Id")
	if date, wrong := http.ParseTime(header.Get("Date")); wrong == nil && r.service == "" {
		c.skew.date(date, time.Now())
	}
	log = log.WithField("request_id", *requestID)
	if err != nil {
		message, kind := verdict(refused.Actual, header, refused.Body)
		message = c.noteQuiet(service, refused.Actual, header, c.clean(message, s.provider.Token()))
		log.WithField("code", refused.Actual).Debug("nova: " + message)
		return nil, (&Error{Op: op, Kind: kind, Code: refused.Actual, Message: message}).via(root, refused.Body)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	log.WithField("code", resp.StatusCode).WithField("bytes", len(answer)).Debug("nova: answered")
	switch {
	case err == nil, r.method != "": // of the answer to a PUT or a POST, only the status matters
		return answer, nil
	case isTooLong(err):
		failed := badAnswer(op, fmt.Sprintf("it has more than %d MB", mostOfAnswer>>20))
		failed.cause = err
		return nil, failed
	}
	message := "the answer broke off: " + c.transportMessage(ctx, err)
	return nil, &Error{Op: op, Kind: ErrUnknownOutcome, Message: message}
}

// shownAddress is the address of an API as errors have it, without a password.
func shownAddress(root string) string {
	u, err := url.Parse(root)
	if err != nil {
		return "its address"
	}
	return strings.TrimRight(u.Redacted(), "/")
}

type requestIDKey struct{}

// WithRequestID gives a context for one call of a Client. The call sets id to the id under which Nova's log has the
// request. The id stays empty if there was no answer.
func WithRequestID(ctx context.Context, id *string) context.Context {
	return context.WithValue(ctx, requestIDKey{}, id)
}

// requestIDOf gives the variable that WithRequestID has put into the context, or one that nobody reads.
func requestIDOf(ctx context.Context) *string {
	if id, wanted := ctx.Value(requestIDKey{}).(*string); wanted {
		return id
	}
	return new(string)
}

// transportMessage says in plain words why there was no answer.
func (c *Client) transportMessage(ctx context.Context, err error) string {
	var wrapped *url.Error
	if errors.As(err, &wrapped) {
		err = wrapped.Err // without the address, which Op has
	}
	var netErr net.Error
	switch {
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return "no answer in the time that it had"
	case ctx.Err() != nil:
		return "interrupted: " + context.Cause(ctx).Error()
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &netErr) && netErr.Timeout():
		return fmt.Sprintf("no answer within %s", c.options.Timeout)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection was cut before the answer"
	}
	return c.clean(err.Error())
}
