package nova

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
)

// Every request of a Client passes through the same layers:
//
//	get, list   decode the response, and fail if it is incomplete (http_response.go)
//	do          obtains a token, the API's endpoint and the microversion
//	exchange    sends the request, and resends it once with a new token after a 401
//	send        hedges a GET that gets no response (http_hedge.go); never a mutating request
//	attempt     sends it exactly once; its error kind shows whether the request may have taken effect

// The types of the services in Keystone's catalogue.
const (
	compute      = "compute"
	placement    = "placement"
	image        = "image"
	network      = "network"
	blockStorage = "block-storage" // or volumev3, its older name
	instanceHA   = "instance-ha"   // Masakari
	keystone     = "identity"      // always at auth_url, whatever the catalogue has
)

// request is one request to an API.
type request struct {
	op         string // the operation, for errors: "evacuate instance 6f0c…"
	service    string // empty: compute
	method     string // empty: GET
	path       string // below the API's root
	query      url.Values
	body       any
	maxVersion microversion // the highest that may be used; 0: any
	exactly    microversion // the only one that may be used; 0: any
	unhedged   bool         // a GET of which no copies may be sent

	serviceVersion string // the microversion of a service other than Nova; empty: its default
}

// do sends a request and returns the response body. If Nova's endpoint seems to have changed, it reloads the
// catalogue and retries a GET. It never retries a mutating request: the caller must first check in Nova whether the
// change is still needed.
func (c *Client) do(ctx context.Context, r request) ([]byte, error) {
	if r.service != "" {
		return c.doOther(ctx, r)
	}
	s, respBody, err := c.doNova(ctx, r)
	if err != nil && s != nil && c.endpointChanged(ctx, s, err) && r.method == "" {
		_, respBody, err = c.doNova(ctx, r)
	}
	return respBody, err
}

// doOther sends a request to a service other than Nova. If a certificate is not trusted, it reloads the certificates for
// the next request.
func (c *Client) doOther(ctx context.Context, r request) ([]byte, error) {
	s, err := c.login(ctx, nil)
	if err != nil {
		return nil, notSent(r.op, err)
	}
	root, version := s.endpoints[r.service], r.serviceVersion
	if root == "" {
		return nil, &Error{Op: r.op, Kind: ErrNotSent, service: r.service, cause: errNoEndpoint,
			Message: "the catalogue has no " + r.service + " endpoint of this type and region"}
	}
	if r.service == placement {
		version = "1.16" // Queens; it has root_provider_uuid, and a limit for allocation candidates
	}
	respBody, err := c.exchange(ctx, s, root, version, r)
	if isDistrust(err) { // this service may get its new certificate long before Nova and Keystone do
		c.endpointChanged(ctx, s, err)
	}
	return respBody, err
}

// doNova sends a request to Nova, with the negotiated microversion or the request's own. The returned session is nil
// if the login failed.
func (c *Client) doNova(ctx context.Context, r request) (*session, []byte, error) {
	s, a, err := c.ready(ctx, r.op)
	if err != nil {
		return s, nil, err
	}
	version := cmp.Or(r.exactly, min(a.version, cmp.Or(r.maxVersion, a.version)))
	respBody, err := c.exchange(ctx, s, a.root, version.String(), r)
	if details(err).Code == http.StatusNotAcceptable {
		// This nova-api is older than the one we negotiated with: an upgrade is in progress or was rolled back.
		// Renegotiate before the next request.
		c.api.CompareAndSwap(a, nil)
	}
	return s, respBody, err
}

// Ready logs in and negotiates the microversion if necessary, so that the next request is sent immediately. It
// replaces a token that could expire during an evacuation or a migration. Its errors are of kind ErrNotSent.
func (c *Client) Ready(ctx context.Context) error {
	c.refreshToken(ctx)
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

// minCatalogueReloadInterval is the minimum time between two reloads of the catalogue by endpointChanged. Usually
// Nova has not moved, and is merely down.
const minCatalogueReloadInterval = 30 * time.Second

// endpointChanged reloads the catalogue and the certificates if err suggests that Nova is no longer at its endpoint.
// It reports whether the endpoint, the credentials or the certificates changed.
func (c *Client) endpointChanged(ctx context.Context, s *session, err error) bool {
	e := details(err)
	unreached := e.Kind == ErrNotSent && isUnanswered(err)
	// A server rejects our certificate only after the request has begun, so that case is detected by isDistrust, not
	// by unreached.
	elsewhere := (e.Code == http.StatusNotFound || e.Code == http.StatusGone) && e.Kind != ErrNotFound
	if ctx.Err() != nil || !unreached && !isDistrust(err) && !elsewhere {
		return false
	}
	now, last := time.Now(), c.relogin.Load()
	if now.Sub(time.Unix(0, last)) < minCatalogueReloadInterval || !c.relogin.CompareAndSwap(last, now.UnixNano()) {
		return false
	}
	_, _ = c.renew(false) // renew logs its errors
	next, err := c.login(ctx, s)
	return err == nil && (next.endpoints[compute] != s.endpoints[compute] || next.access != s.access)
}

// exchange sends a request to the API at root. After a 401, which guarantees that the request had no effect, it gets
// a new token and resends the request once. It retries no other error: only the caller can determine whether the
// request took effect.
func (c *Client) exchange(ctx context.Context, s *session, root, version string, r request) ([]byte, error) {
	respBody, err := c.send(ctx, s, root, version, r)
	if !isRefused(err) {
		return respBody, err
	}
	s, err = c.login(ctx, s)
	if err != nil {
		failed := notSent(r.op, err)
		failed.cause = nil // Keystone's transport error must not look like a change of Nova's endpoint
		return nil, failed
	}
	respBody, err = c.send(ctx, s, root, version, r)
	if refused := details(err); isRefused(err) {
		refused.Step, refused.Message = StepToken, "a token that Keystone has just issued is refused: "+refused.Message
	}
	return respBody, err
}

// send makes one attempt at a mutating request, and hedges a GET.
func (c *Client) send(ctx context.Context, s *session, root, version string, r request) ([]byte, error) {
	if r.method != "" || r.unhedged {
		return c.attempt(ctx, s, root, version, r)
	}
	type response struct {
		body      []byte
		requestID string
	}
	first, err := hedge(ctx, &c.hedges, func(ctx context.Context, isCopy bool) (resp response, err error) {
		via := s
		if isCopy {
			via = s.unpooled()
		}
		resp.body, err = c.attempt(WithRequestID(ctx, &resp.requestID), via, root, version, r)
		return resp, err
	})
	*requestIDOf(ctx) = first.requestID
	return first.body, err
}

// attempt sends a request exactly once, and reads the whole response. Its error is an *Error, whose kind shows
// whether the request may have taken effect.
//
// "Exactly once" rests on two facts about the libraries. gophercloud sends a request again only through RetryFunc,
// RetryBackoffFunc and ReauthFunc, which are nil here. net/http sends a request again on another connection if the
// one that it has kept is dead (shouldRetryRequest). But it does so with a PUT or a POST only if not a byte of it
// was written, as long as the request has no Idempotency-Key header.
func (c *Client) attempt(ctx context.Context, s *session, root, version string, r request) ([]byte, error) {
	began, requestID := time.Now(), requestIDOf(ctx)
	*requestID = ""
	op, service := r.op+" at "+shownAddress(root), s.endpoints[cmp.Or(r.service, compute)]
	if err := c.throttle.check(op, service, began); err != nil {
		err.Step, err.service = StepRequest, r.service
		return nil, err
	}
	address := root + r.path
	if len(r.query) > 0 {
		address += "?" + r.query.Encode()
	}
	limited, cancel := context.WithTimeout(ctx, c.options.Timeout)
	defer cancel()
	progress := &progress{last: StepRequest}
	limited = progress.trace(limited)
	client := gophercloud.ServiceClient{
		ProviderClient: s.provider, Type: cmp.Or(r.service, compute), Microversion: version,
	}
	resp, err := client.Request(limited, cmp.Or(r.method, http.MethodGet), address, &gophercloud.RequestOpts{
		JSONBody: r.body, OkCodes: []int{200, 201, 202, 203, 204}, KeepResponseBody: true,
	})

	log := c.log.WithField("op", r.op).WithField("took", time.Since(began).Round(time.Millisecond).String())
	var refused gophercloud.ErrUnexpectedResponseCode
	if err != nil && !errors.As(err, &refused) {
		failed := c.noResponse(ctx, op, root, progress, err)
		failed.service = r.service
		if progress.mayBeSent.Load() {
			failed.Kind = ErrUnknownOutcome
		}
		log.Debug("nova: no answer: " + failed.Message)
		return nil, failed
	}
	header := refused.ResponseHeader
	if err == nil {
		header = resp.Header
	}
	*requestID = header.Get("X-Openstack-Request-Id")
	if date, parseErr := http.ParseTime(header.Get("Date")); parseErr == nil && r.service == "" {
		c.skew.date(date, time.Now())
	}
	log = log.WithField("request_id", *requestID)
	if err != nil {
		message, kind := classify(refused.Actual, header, refused.Body)
		message = c.recordRetryAfter(service, refused.Actual, header, c.clean(message, s.provider.Token()))
		log.WithField("code", refused.Actual).Debug("nova: " + message)
		failed := &Error{Op: op, Kind: kind, Step: StepRequest, Code: refused.Actual, Message: message, service: r.service}
		return nil, failed.via(root, refused.Body)
	}
	defer resp.Body.Close()
	respBody, err := io.ReadAll(resp.Body)
	log.WithField("code", resp.StatusCode).WithField("bytes", len(respBody)).Debug("nova: answered")
	switch {
	case err == nil, r.method != "": // for a PUT or a POST, only the status matters
		return respBody, nil
	case isTooLong(err):
		failed := badResponse(op, fmt.Sprintf("it is larger than %d MB", maxResponse>>20))
		failed.cause = err
		return nil, failed
	}
	message := "the response was truncated: " + c.transportMessage(ctx, StepRequest, err)
	return nil, &Error{Op: op, Kind: ErrUnknownOutcome, Step: StepRequest, Message: message, service: r.service}
}

// shownAddress returns an API's address for error messages, with any password redacted.
func shownAddress(root string) string {
	u, err := url.Parse(root)
	if err != nil {
		return "its address"
	}
	return strings.TrimRight(u.Redacted(), "/")
}

type requestIDKey struct{}

// WithRequestID returns a context for a single Client call, which stores in id the request ID that appears in Nova's
// logs. id is empty if there was no response.
func WithRequestID(ctx context.Context, id *string) context.Context {
	return context.WithValue(ctx, requestIDKey{}, id)
}

// requestIDOf returns the variable set by WithRequestID, or a throwaway one.
func requestIDOf(ctx context.Context) *string {
	if id, ok := ctx.Value(requestIDKey{}).(*string); ok {
		return id
	}
	return new(string)
}
