package nova

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
)

// session has a token and the addresses in the catalogue that came with it. It never changes. When the token
// expires, a new session takes its place.
type session struct {
	provider *gophercloud.ProviderClient
	access   *access
	// endpoints are the addresses of the APIs, by type of service. Nova's is always there, the others may be missing.
	endpoints map[string]string
}

// authenticateAs gets a token and the catalogue from Keystone. Its errors are ErrNotSent. ctx has the time limit.
func (c *Client) authenticateAs(ctx context.Context, a *access) (*session, error) {
	op := "authenticate at " + c.identity
	if err := c.quiet.check(op, c.identity, time.Now()); err != nil {
		return nil, err
	}
	provider := &gophercloud.ProviderClient{
		IdentityBase: c.identity, IdentityEndpoint: c.identity, HTTPClient: *a.logins,
	}
	provider.UseTokenLock()
	if c.options.UserAgent != "" {
		provider.UserAgent.Prepend(c.options.UserAgent)
	}
	keystone := &gophercloud.ServiceClient{ProviderClient: provider, Endpoint: c.identity, Type: "identity"}
	auth := a.auth // a copy, because tokens.Create may write to it
	token := tokens.Create(ctx, keystone, &auth)
	var refused gophercloud.ErrUnexpectedResponseCode
	switch {
	case errors.As(token.Err, &refused):
		message, _ := verdict(refused.Actual, refused.ResponseHeader, refused.Body)
		message = c.noteQuiet(c.identity, refused.Actual, refused.ResponseHeader, c.clean(message))
		return nil, (&Error{Op: op, Kind: ErrNotSent, Code: refused.Actual, Message: message}).via(c.identity, refused.Body)
	case isTooLong(token.Err):
		message := fmt.Sprintf("Keystone's answer has more than %d MB", maxLoginResponse>>20)
		return nil, &Error{Op: op, Kind: ErrNotSent, Message: message}
	case token.Err != nil:
		message := c.transportMessage(context.Background(), token.Err)
		return nil, (&Error{Op: op, Kind: ErrNotSent, Message: message, cause: token.Err}).via(c.identity, nil)
	}
	fail := func(message string) (*session, error) {
		return nil, &Error{Op: op, Kind: ErrNotSent, Message: c.clean(message)}
	}
	if err := provider.SetTokenAndAuthResult(token); err != nil {
		return fail("Keystone's answer holds no token: " + err.Error())
	}
	if c.refusal.Swap(nil) != nil {
		c.log.Info("Keystone lets the login pass again")
	}
	provider.HTTPClient = *a.http
	catalog, err := token.ExtractServiceCatalog()
	if err != nil {
		return fail("Keystone's answer holds no catalogue: " + err.Error())
	}
	s := &session{provider: provider, access: a, endpoints: map[string]string{}}
	if c.options.ComputeEndpoint != "" {
		s.endpoints[compute] = gophercloud.NormalizeURL(c.options.ComputeEndpoint)
	} else if s.endpoints[compute], err = computeEndpoint(catalog, c.options.EndpointType, c.options.Region); err != nil {
		return fail(err.Error())
	}
	// A catalogue may lack the others. Only rare questions and some rules need them.
	find := func(service string) string {
		address, _ := endpoint(catalog, service, c.options.EndpointType, c.options.Region)
		return address
	}
	s.endpoints[placement] = find(placement)
	s.endpoints[image] = trailingVersion.ReplaceAllString(find(image), "/")
	s.endpoints[network] = trailingVersion.ReplaceAllString(find(network), "/")
	s.endpoints[blockStorage] = cmp.Or(find("volumev3"), find(blockStorage))
	s.endpoints[instanceHA] = find(instanceHA)
	return s, nil
}

var (
	// legacy finds the version in the endpoint of Nova's old API, which has no microversions. Only old catalogues
	// have it. The same server has v2.1.
	legacy = regexp.MustCompile(`/v2(/[^/]*)?/?$`)
	// trailingVersion finds the version in Glance's or Neutron's endpoint. Only old catalogues have one.
	trailingVersion = regexp.MustCompile(`/v[\d.]+/$`)
)

// computeEndpoint picks Nova's endpoint. An old catalogue may have a legacy one of the type compute. Then it may
// also have the right one, of the type compute or computev21.
func computeEndpoint(catalog *tokens.ServiceCatalog, kind, region string) (string, error) {
	good := &tokens.ServiceCatalog{}
	for _, entry := range catalog.Entries {
		entry.Endpoints = slices.DeleteFunc(slices.Clone(entry.Endpoints), func(e tokens.Endpoint) bool {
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
	switch regions = slices.Compact(regions); {
	case len(regions) == 1:
		return address, nil
	case len(regions) > 1:
		return "", fmt.Errorf("the catalogue has a %s endpoint in the regions %s: name one with region_name",
			service, strings.Join(regions, ", "))
	case len(others) == 0:
		return "", fmt.Errorf("the catalogue has no %s endpoint at all for this project", service)
	}
	return "", fmt.Errorf("the catalogue has no %s endpoint %s, only: %s (see endpoint_type and region_name)",
		service, wanted, strings.Join(others, ", "))
}
