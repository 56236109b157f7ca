package nova

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sync/singleflight"
)

// Client is a client for one cloud's Nova, authenticated as one user. It is safe for concurrent use. Its methods
// return errors of type *Error. Options.Timeout and the context limit each HTTP request. A mutating request is sent
// once, and repeated only after a 401. A read that gets no response is hedged (http_hedge.go).
type Client struct {
	options  Options // with defaults applied
	identity string
	allowed  microversion // the highest that the options allow
	log      logrus.FieldLogger

	shared   singleflight.Group // deduplicates concurrent work, such as logins
	access   atomic.Pointer[access]
	session  atomic.Pointer[session]
	refusal  atomic.Pointer[refusal]
	renewal  renewal
	refresh  atomic.Pointer[time.Time] // before this time, refreshToken does not try again
	throttle throttle
	hedges   hedgeBudget
	relogin  atomic.Int64 // when endpointChanged last reloaded the catalogue, in Unix nanoseconds
	api      atomic.Pointer[api]
	skew     skewTracker
	faults   Faults

	loginProgress atomic.Pointer[progress] // of the latest login

	forbidden atomic.Pointer[session] // the last one with which Nova's policy has refused an evacuation

	hypervisors sync.Map // cache of Hypervisor by host
	providers   sync.Map // cache of host name by resource provider ID
	evacuated   sync.Map // the hosts that are known to have evacuation records
	pageSizes   sync.Map // reduced page size by list URL, for lists whose pages were too large
}

// Connect validates the options and returns a client. It sends no request, so a program can start while Nova is
// down; the first call logs in. The error names the option that is invalid or whose file cannot be read.
func Connect(o Options) (*Client, error) {
	identity, err := identityURL(o.AuthURL)
	if err != nil {
		return nil, err
	}
	if o.EndpointType, err = Endpoint(o.EndpointType); err != nil {
		return nil, err
	}
	allowed := sharesVersion
	if o.MaxMicroversion != "" {
		if allowed, err = parseMicroversion(o.MaxMicroversion); err != nil {
			return nil, fmt.Errorf("max_microversion: %w", err)
		}
		if allowed < minVersion {
			return nil, fmt.Errorf("max_microversion %s is too low: nova-evac needs at least %s", allowed, minVersion)
		}
	}
	first, err := newAccess(o, identity, nil)
	if err != nil {
		return nil, err
	}
	if o.ComputeEndpoint != "" {
		u, err := url.Parse(o.ComputeEndpoint)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return nil, errors.New("compute_endpoint_override must look like https://HOST:8774/v2.1")
		}
	}
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	c := &Client{options: o, identity: identity, allowed: allowed, log: o.Log}
	c.access.Store(first)
	c.hedges.refill()
	if c.log == nil {
		discard := logrus.New()
		discard.SetOutput(io.Discard)
		c.log = discard
	}
	return c, nil
}

// Microversion returns the negotiated microversion, such as "2.90".
func (c *Client) Microversion(ctx context.Context) (string, error) {
	_, a, err := c.ready(ctx, "negotiate the version")
	if err != nil {
		return "", err
	}
	return a.version.String(), nil
}

// Skew returns how far Nova's clocks are ahead of the local clock, to about a second. It is estimated from the
// responses of the last few minutes, and is zero before the first. Migration.Created is on the same clocks.
func (c *Client) Skew() Skew { return c.skew.now() }
