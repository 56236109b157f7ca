package nova

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// session holds a token and the endpoints from its catalogue. It is immutable, and is replaced when the token
// expires.
type session struct {
	provider *gophercloud.ProviderClient
	access   *access
	// endpoints are the API addresses by service type. Nova's is always present; the others may be empty.
	endpoints map[string]string
	// halfLife is when half of the token's lifetime has passed, on the local clock. It is zero if that is unknown.
	halfLife time.Time
	// userID is the ID of the token's user. It is empty if Keystone's response lacks it.
	userID string
	// hasMasakari is true if the catalogue has that service, even without an endpoint for us.
	hasMasakari bool
}

// unpooled returns the session with a transport that opens a new connection for each request.
func (s session) unpooled() *session {
	s.provider = &gophercloud.ProviderClient{
		HTTPClient: *s.access.unpooled, UserAgent: s.provider.UserAgent, TokenID: s.provider.Token(),
	}
	return &s
}

// authenticateAs obtains a token and the catalogue from Keystone. Its errors are of kind ErrNotSent. The caller sets
// the timeout in ctx.
//
// A login is hedged like a read, since a spare token does no harm. But while Keystone refuses our logins, each copy
// would count towards the lockout of the account.
func (c *Client) authenticateAs(ctx context.Context, a *access) (*session, error) {
	if c.refusal.Load() != nil {
		return c.requestToken(ctx, a)
	}
	return hedge(ctx, &c.hedges, func(ctx context.Context, _ bool) (*session, error) { return c.requestToken(ctx, a) })
}

// requestToken sends one login, on a new connection.
func (c *Client) requestToken(ctx context.Context, a *access) (*session, error) {
	op := "authenticate at " + c.identity
	if err := c.throttle.check(op, c.identity, time.Now()); err != nil {
		return nil, err.ofKeystone()
	}
	provider := &gophercloud.ProviderClient{
		IdentityBase: c.identity, IdentityEndpoint: c.identity, HTTPClient: *a.logins,
	}
	provider.UseTokenLock()
	if c.options.UserAgent != "" {
		provider.UserAgent.Prepend(c.options.UserAgent)
	}
	identity := &gophercloud.ServiceClient{ProviderClient: provider, Endpoint: c.identity, Type: keystone}
	auth := a.auth // a copy, because tokens.Create may write to it
	requested := time.Now()
	progress := &progress{last: StepLogin}
	c.loginProgress.Store(progress)
	token := tokens.Create(progress.trace(ctx), identity, &auth)
	var refused gophercloud.ErrUnexpectedResponseCode
	switch {
	case errors.As(token.Err, &refused):
		message, _ := classify(refused.Actual, refused.ResponseHeader, refused.Body)
		message = c.recordRetryAfter(c.identity, refused.Actual, refused.ResponseHeader, c.clean(message))
		if refused.Actual == http.StatusUnauthorized {
			message += a.whiteSpaceHint()
		}
		failure := &Error{Op: op, Kind: ErrNotSent, Code: refused.Actual, Message: message}
		return nil, failure.via(c.identity, refused.Body).ofKeystone()
	case isTooLong(token.Err):
		message := fmt.Sprintf("Keystone's response is larger than %d MB", maxLoginResponse>>20)
		return nil, (&Error{Op: op, Kind: ErrNotSent, Message: message}).ofKeystone()
	case token.Err != nil:
		return nil, c.noResponse(context.Background(), op, c.identity, progress, token.Err).ofKeystone()
	}
	fail := func(message string) (*session, error) {
		return nil, (&Error{Op: op, Kind: ErrNotSent, Message: c.clean(message)}).ofKeystone()
	}
	if err := provider.SetTokenAndAuthResult(token); err != nil {
		return fail("Keystone's response contains no token: " + err.Error())
	}
	if c.refusal.Swap(nil) != nil {
		c.log.Info("Keystone accepts the credentials again")
	}
	provider.HTTPClient = *a.http
	catalog, err := token.ExtractServiceCatalog()
	if err != nil {
		return fail("Keystone's response contains no catalogue: " + err.Error())
	}
	s := &session{provider: provider, access: a, endpoints: map[string]string{}, halfLife: halfLife(token, requested)}
	if user, err := token.ExtractUser(); err == nil && user != nil {
		s.userID = user.ID
	}
	if c.options.ComputeEndpoint != "" {
		s.endpoints[compute] = gophercloud.NormalizeURL(c.options.ComputeEndpoint)
	} else if s.endpoints[compute], err = computeEndpoint(catalog, c.options.EndpointType, c.options.Region); err != nil {
		return nil, &Error{Op: op, Kind: ErrNotSent, Step: StepLogin, Message: c.clean(err.Error()), cause: errNoCompute}
	}
	// The other services are optional. Only infrequent queries and some rules need them.
	find := func(service string) string {
		address, _ := endpoint(catalog, service, c.options.EndpointType, c.options.Region)
		return address
	}
	s.endpoints[keystone] = c.identity
	s.endpoints[placement] = find(placement)
	s.endpoints[image] = trailingVersion.ReplaceAllString(find(image), "/")
	s.endpoints[network] = trailingVersion.ReplaceAllString(find(network), "/")
	s.endpoints[blockStorage] = cmp.Or(find("volumev3"), find(blockStorage))
	s.endpoints[instanceHA] = find(instanceHA)
	s.hasMasakari = slices.ContainsFunc(catalog.Entries, func(e tokens.CatalogEntry) bool { return e.Type == instanceHA })
	return s, nil
}

var (
	// legacy matches the version in the endpoint of Nova's old API, which has no microversions. Only old catalogues
	// list it, and the same server also serves v2.1.
	legacy = regexp.MustCompile(`/v2(/[^/]*)?/?$`)
	// trailingVersion matches the version in Glance's or Neutron's endpoint. Only old catalogues include one.
	trailingVersion = regexp.MustCompile(`/v[\d.]+/$`)
)

// computeEndpoint selects Nova's endpoint. An old catalogue may list the legacy API under the type compute, possibly
// next to the current one under compute or computev21.
func computeEndpoint(catalog *tokens.ServiceCatalog, kind, region string) (string, error) {
	good := &tokens.ServiceCatalog{}
	for _, entry := range catalog.Entries {
		entry.Endpoints = lists.Without(entry.Endpoints, func(e tokens.Endpoint) bool {
			return legacy.MatchString(e.URL)
		})
		good.Entries = append(good.Entries, entry)
	}
	for _, service := range []string{compute, "computev21"} {
		if address, err := endpoint(good, service, kind, region); err == nil {
			return address, nil
		}
	}
	address, err := endpoint(catalog, compute, kind, region)
	return gophercloud.NormalizeURL(legacy.ReplaceAllString(address, "")), err
}

// endpoint picks the endpoint of a service. If the catalogue has several regions, an operator has to name one: two
// regions may have hosts of the same name, and the wrong one must not be forced down.
func endpoint(catalog *tokens.ServiceCatalog, service, kind, region string) (string, error) {
	address := ""
	var regions, others []string
	for _, entry := range catalog.Entries {
		if entry.Type != service {
			continue
		}
		for _, e := range entry.Endpoints {
			in := cmp.Or(e.Region, e.RegionID)
			if e.Interface != kind || region != "" && region != e.Region && region != e.RegionID {
				others = append(others, e.Interface+" in "+in)
				continue
			}
			if address == "" {
				address = gophercloud.NormalizeURL(e.URL)
			}
			regions = append(regions, in)
		}
	}
	slices.Sort(regions)
	wanted := kind
	if region != "" {
		wanted += " in " + region
	}
	regions = slices.Compact(regions)
	switch {
	case len(regions) == 1:
		return address, nil
	case len(regions) > 1:
		return "", fmt.Errorf("the catalogue has a %s endpoint in the regions %s: select one with region_name",
			service, strings.Join(regions, ", "))
	case len(others) == 0:
		return "", fmt.Errorf("the catalogue has no %s endpoint at all for this project", service)
	}
	return "", fmt.Errorf("the catalogue has no %s endpoint %s, only: %s (see endpoint_type and region_name)",
		service, wanted, strings.Join(others, ", "))
}
