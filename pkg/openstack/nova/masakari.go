package nova

import (
	"context"
	"net/url"
	"regexp"
	"slices"
	"time"
)

// MasakariHost is a compute host in an enabled Masakari failover segment. No API shows whether a host monitor is
// watching it.
type MasakariHost struct {
	Name string
	// Maintenance is true if the host is on maintenance, so that Masakari rejects notifications about it.
	Maintenance bool
	// Reported is true if a host monitor recently sent a notification about the host.
	Reported bool
}

type segment struct {
	UUID    string `json:"uuid"`
	Enabled *bool  `json:"enabled"` // since Wallaby
}

func (s segment) id() string { return s.UUID }

type segmentHost struct {
	UUID        string `json:"uuid"`
	Name        string `json:"name"`
	Maintenance bool   `json:"on_maintenance"`
}

func (h segmentHost) id() string { return h.UUID }

type notification struct {
	UUID string `json:"notification_uuid"`
	Host string `json:"source_host_uuid"`
}

func (n notification) id() string { return n.UUID }

// masakariVersion matches the version in Masakari's endpoint. Some catalogues include one, followed by a project ID.
var masakariVersion = regexp.MustCompile(`/v1(\.\d+)?/`)

// MasakariHosts lists the hosts that Masakari may evacuate. Reported reflects the notifications generated after
// since. It returns nil if the catalogue has no Masakari endpoint.
func (c *Client) MasakariHosts(ctx context.Context, since time.Time) ([]MasakariHost, error) {
	const op = "list the hosts of Masakari"
	s, err := c.login(ctx, nil)
	if err != nil {
		return nil, notSent(op, err)
	}
	if s.endpoints[instanceHA] == "" {
		return nil, nil
	}
	at := func(path string, query url.Values) request {
		if !masakariVersion.MatchString(s.endpoints[instanceHA]) {
			path = "v1/" + path
		}
		return request{op: op, service: instanceHA, path: path, query: query}
	}
	segments, err := list[segment](ctx, c, at("segments", nil), "segments")
	if err != nil {
		return nil, err
	}
	recent := url.Values{"type": {"COMPUTE_HOST"}, "generated-since": {since.UTC().Format(time.RFC3339)}}
	reports, err := list[notification](ctx, c, at("notifications", recent), "notifications")
	if err != nil {
		return nil, err
	}
	var all []MasakariHost
	for _, segment := range segments {
		if segment.Enabled != nil && !*segment.Enabled {
			continue
		}
		hosts, err := list[segmentHost](ctx, c, at("segments/"+url.PathEscape(segment.UUID)+"/hosts", nil), "hosts")
		if err != nil {
			return nil, err
		}
		for _, h := range hosts {
			reported := slices.ContainsFunc(reports, func(n notification) bool { return n.Host == h.UUID })
			all = append(all, MasakariHost{Name: h.Name, Maintenance: h.Maintenance, Reported: reported})
		}
	}
	return all, nil
}

// MasakariOverlap returns the hosts among services that Masakari may evacuate too. It has recently reported or disabled
// the active ones. The others are in a segment, and not on maintenance.
func MasakariOverlap(services []Service, hosts []MasakariHost) (active, maybeActive []string) {
	for _, s := range services {
		i := slices.IndexFunc(hosts, func(m MasakariHost) bool { return m.Name == s.Host })
		switch {
		case s.DisabledReason == MasakariReason, i >= 0 && hosts[i].Reported:
			active = append(active, s.Host)
		case i >= 0 && !hosts[i].Maintenance:
			maybeActive = append(maybeActive, s.Host)
		}
	}
	return active, maybeActive
}
