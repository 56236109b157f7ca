package nova

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// microversion is a version of Nova's API, without the "2." before it: 90 is 2.90.
type microversion int

const (
	// sharedStorageVersion is the last in which an evacuation has onSharedStorage. Only EvacuateWithDisk uses it.
	sharedStorageVersion microversion = 13
	// minVersion is the lowest supported microversion (Pike): services have a UUID, and one request can both force
	// them down and disable them.
	minVersion microversion = 53
	// maxVersion is the highest microversion used, except by EvacuateStopped, HasShares and ServersWithPins.
	maxVersion = stoppedVersion - 1
	// stoppedVersion is the first with which Nova leaves evacuated instances stopped. It came with Nova 27.0
	// (2023.1).
	stoppedVersion microversion = 95
	// flamingoVersion is the highest of Nova 2025.2, and also of 2025.1.
	flamingoVersion microversion = 100
)

func parseMicroversion(text string) (microversion, error) {
	minor, found := strings.CutPrefix(text, "2.")
	n, err := strconv.Atoi(minor)
	if !found || err != nil {
		return 0, fmt.Errorf("%q is not a microversion like 2.90", text)
	}
	return microversion(n), nil
}

func (v microversion) String() string { return fmt.Sprintf("2.%d", int(v)) }

// api is the result of version discovery for one Nova endpoint.
type api struct {
	endpoint string       // in the catalogue
	root     string       // the address before the path of each request; ends with a slash
	version  microversion // for all requests that do not name their own
	highest  microversion // the highest that Nova offers
	stops    bool         // Nova can leave evacuated instances stopped
	shares   bool         // Nova can attach Manila shares
	askedAt  time.Time    // when Nova was last asked for it
}

// negotiate returns the API root and the microversion to use. It runs discovery once per endpoint.
func (c *Client) negotiate(ctx context.Context, s *session) (*api, error) {
	endpoint := s.endpoints[compute]
	if a := c.api.Load(); a != nil && a.endpoint == endpoint {
		return a, nil
	}
	return c.renegotiate(ctx, s)
}

// renegotiate runs discovery. If that fails, an earlier result stays in use.
func (c *Client) renegotiate(ctx context.Context, s *session) (*api, error) {
	return share(ctx, c, "version of "+s.endpoints[compute], func() (*api, error) {
		a, err := c.discover(context.Background(), s) // each of its requests has its own limit
		if err == nil {
			c.api.Store(a)
		}
		return a, err
	})
}

// renegotiationInterval is the least time between two questions whether Nova has been upgraded.
const renegotiationInterval = time.Minute

// versionFor returns the negotiated version. If it is lower than needed, Nova may have been upgraded since, and is asked
// again.
func (c *Client) versionFor(ctx context.Context, op string, needed microversion) (*api, error) {
	s, a, err := c.ready(ctx, op)
	if err != nil || a.highest >= needed || c.allowed < needed || time.Since(a.askedAt) < renegotiationInterval {
		return a, err
	}
	if renewed, err := c.renegotiate(ctx, s); err == nil {
		return renewed, nil
	}
	kept := *a // it still serves all other requests
	kept.askedAt = time.Now()
	c.api.CompareAndSwap(a, &kept)
	return a, nil
}

// IsNewerThanFlamingo reports whether Nova is of a release after 2025.2. It sends a request only if the version has
// not been negotiated yet.
func (c *Client) IsNewerThanFlamingo(ctx context.Context) (bool, error) {
	_, a, err := c.ready(ctx, "ask for Nova's version")
	return err == nil && a.highest > flamingoVersion, err
}

// versionPart matches the version in a compute endpoint. A catalogue may list http://HOST:8774/v2.1, the same
// followed by a project ID, or an address without a version.
var versionPart = regexp.MustCompile(`/v2(\.\d+)?(/|$)`)

// versions is Nova's version document.
type versions struct {
	Highest string `json:"version"` // microversion, "" for none
}

// discover fetches Nova's version document and selects the microversion.
func (c *Client) discover(ctx context.Context, s *session) (*api, error) {
	u, err := url.Parse(s.endpoints[compute])
	if err != nil {
		return nil, &Error{Op: "find Nova's version", Kind: ErrRefused,
			Message: "the catalogue's compute endpoint is not a URL"}
	}
	// Old catalogues have a project ID after the version. Nova has not required it since Mitaka but still accepts
	// it, so it is kept in the root. Clouds respond differently at an unversioned endpoint, so query v2.1 below it.
	a := &api{endpoint: s.endpoints[compute], root: s.endpoints[compute], askedAt: time.Now()}
	if at := versionPart.FindStringIndex(u.Path); at != nil {
		u.Path = strings.TrimRight(u.Path[:at[1]], "/") + "/"
	} else {
		u.Path = strings.TrimRight(u.Path, "/") + "/v2.1/"
		a.root = u.String()
	}
	r := request{op: "read Nova's version"}
	body, err := c.exchange(ctx, s, u.String(), "", r)
	if err != nil {
		return nil, err
	}
	r.op += " at " + shownAddress(u.String())
	doc, err := decode[versions](c, r.op, body, "version")
	if err != nil {
		return nil, err
	}
	refused := func(why string) (*api, error) {
		return nil, &Error{Op: r.op, Kind: ErrRefused, Code: 200, Message: why}
	}
	if doc.Highest == "" {
		return refused("it does not support microversions; the catalogue's compute endpoint must be that of v2.1")
	}
	highest, err := parseMicroversion(doc.Highest)
	if err != nil {
		return nil, badResponse(r.op, c.clean(err.Error()))
	}
	if highest < minVersion {
		return refused(fmt.Sprintf("its highest microversion is %s, nova-evac needs at least %s (Pike)",
			highest, minVersion))
	}
	a.version, a.stops = min(highest, c.allowed, maxVersion), min(highest, c.allowed) >= stoppedVersion
	a.shares, a.highest = min(highest, c.allowed) >= sharesVersion, highest
	c.log.WithField("microversion", a.version.String()).Debug("nova: version negotiated")
	return a, nil
}
