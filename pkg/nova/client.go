// Package nova is nova-evac's client of OpenStack Nova, with the little that it needs of Keystone, placement,
// Glance, Neutron, Cinder and Masakari. It reads services, instances and evacuation records, tells Nova that a host is down, and
// asks for evacuations.
//
// It decides nothing. Package history says what an answer means for an evacuation, and package evacuate decides
// what to do. This package only tells apart whether Nova refused a request, never got it, or may still be at work
// on it.
//
// gophercloud logs in and sends the requests. Evacuations depend on two things that it does not promise: a request is
// sent exactly once (request.go), and an answer that lacks something is an error (answer.go).
package nova

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"sync"
	"sync/atomic"

	"github.com/sirupsen/logrus"
	"golang.org/x/sync/singleflight"
)

// Client is a client of one cloud's Nova, for one user. It is safe for concurrent use. The errors of its methods
// are of type *Error. Options.Timeout and the context bound each HTTP request. A request that changes something is
// sent once, and a second time only after a 401.
type Client struct {
	options  Options // with the defaults
	identity string
	allowed  microversion // the highest that the options allow
	log      logrus.FieldLogger

	shared  singleflight.Group // work that is done once for several callers
	access  atomic.Pointer[access]
	session atomic.Pointer[session]
	refusal atomic.Pointer[refusal]
	renewal renewal
	quiet   quiet
	relogin atomic.Int64 // when the catalogue was last read again because Nova seemed to have moved
	api     atomic.Pointer[api]
	skew    skews

	hypervisors sync.Map // each Hypervisor by its host
	providers   sync.Map // the host of each of placement's resource providers, by the provider's id
	pageSizes   sync.Map // the limit to ask for, by a list's address, if its pages were too long
}

// Connect makes a client. It sends nothing: the first call logs in. So a program can start while Nova is down. The
// error names the option that is wrong, or the option whose file cannot be read.
func Connect(o Options) (*Client, error) {
	identity, err := identityURL(o.AuthURL)
	if err != nil {
		return nil, err
	}
	if o.EndpointType, err = Endpoint(o.EndpointType); err != nil {
		return nil, err
	}
	allowed := stoppedVersion
	if o.MaxMicroversion != "" {
		if allowed, err = parseMicroversion(o.MaxMicroversion); err != nil {
			return nil, fmt.Errorf("max_microversion: %w", err)
		}
		if allowed < leastVersion {
			return nil, fmt.Errorf("max_microversion %s is too low: nova-evac needs at least %s", allowed, leastVersion)
		}
	}
	first, err := newAccess(o, identity)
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
	if c.log == nil {
		silent := logrus.New()
		silent.SetOutput(io.Discard)
		c.log = silent
	}
	return c, nil
}

// Microversion gives the microversion in use, such as "2.90".
func (c *Client) Microversion(ctx context.Context) (string, error) {
	_, a, err := c.ready(ctx, "negotiate the version")
	if err != nil {
		return "", err
	}
	return a.version.String(), nil
}

// Skew is how far Nova's clocks are ahead of this machine's, to about a second. It follows from Nova's answers of the
// last minutes, and is 0 before the first. Nova writes Migration.Created by the same clocks.
func (c *Client) Skew() Skew { return c.skew.now() }
