package nova

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// The queries in this file are needed only by 'nova-evac check' and by the instance rules.

// Roles returns the sorted names of the user's roles in its project.
func (c *Client) Roles(ctx context.Context) ([]string, error) {
	const op = "read the roles of the token"
	s, err := c.login(ctx, nil)
	if err != nil {
		return nil, notSent(op, err)
	}
	token, _ := s.provider.GetAuthResult().(tokens.CreateResult)
	roles, err := token.ExtractRoles()
	if err != nil {
		return nil, badResponse(op, c.clean(err.Error()))
	}
	names := make([]string, 0, len(roles))
	for _, r := range roles {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return names, nil
}

// maxProbes is how many instances MayShowOtherProjects and MayEvacuate try. They need more than one only if an instance
// was just deleted or moved.
const maxProbes = 3

// MayShowOtherProjects returns an error if our user cannot fetch an instance of another project by its id. It tries
// the first such instance in listed, and returns nil if there is none. The error is ErrNotFound only if Nova still
// lists the instance afterwards.
//
// A user who gets that error cannot evacuate the instance either, whatever the policies allow. Nova fetches the
// instance before it checks the policy (nova/api/openstack/compute/evacuate.py), and searches only the user's own
// project unless the user passes the rule context_is_admin (nova/db/main/api.py, model_query; seen on Nova 26.2).
func (c *Client) MayShowOtherProjects(ctx context.Context, listed []Server) error {
	own, err := c.Project(ctx)
	if err != nil {
		return err
	}
	others := lists.Without(listed, func(s Server) bool { return s.Partial || s.Project == own })
	for _, probe := range others[:min(len(others), maxProbes)] {
		_, showErr := c.Server(ctx, probe.ID)
		if !errors.Is(showErr, ErrNotFound) {
			return showErr
		}
		now, err := c.Servers(ctx, probe.Host)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(now, func(s Server) bool { return s.ID == probe.ID }) {
			return showErr
		}
	}
	return nil
}

// Project returns the ID of the token's project, or "" if the token has none.
func (c *Client) Project(ctx context.Context) (string, error) {
	const op = "read the project of the token"
	s, err := c.login(ctx, nil)
	if err != nil {
		return "", notSent(op, err)
	}
	token, _ := s.provider.GetAuthResult().(tokens.CreateResult)
	project, err := token.ExtractProject()
	if err != nil {
		return "", badResponse(op, c.clean(err.Error()))
	}
	if project == nil {
		return "", nil
	}
	return project.ID, nil
}

// Aggregate is a host aggregate.
type Aggregate struct {
	Name     string            `json:"name"`
	Hosts    []string          `json:"hosts"`
	Metadata map[string]string `json:"metadata"`
}

func (a Aggregate) id() string { return a.Name }

// Aggregates lists all host aggregates.
func (c *Client) Aggregates(ctx context.Context) ([]Aggregate, error) {
	return list[Aggregate](ctx, c, request{op: "list host aggregates", path: "os-aggregates"}, "aggregates")
}

// Group is a server group.
type Group struct {
	ID      string
	Members []string
	// Policy is affinity, anti-affinity, soft-affinity or soft-anti-affinity.
	Policy string
	// PerHost is the maximum number of members per host under anti-affinity.
	PerHost int
}

// group is a server group in Nova's JSON.
type group struct {
	ID       string   `json:"id"`
	Members  []string `json:"members"`
	Policy   string   `json:"policy"`   // since 2.64
	Policies []string `json:"policies"` // before 2.64
	Rules    struct {
		PerHost int `json:"max_server_per_host"`
	} `json:"rules"`
}

func (g group) id() string { return g.ID }

// Groups lists the server groups of all projects.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	all, err := list[group](ctx, c, request{
		op: "list server groups", path: "os-server-groups",
		query: url.Values{"all_projects": {"true"}, "limit": {pageSize}, "offset": {"0"}},
	}, "server_groups")
	var groups []Group
	for _, g := range all {
		policy := cmp.Or(g.Policy, strings.Join(g.Policies, "")) // there is one at most
		groups = append(groups, Group{ID: g.ID, Members: g.Members, Policy: policy, PerHost: max(g.Rules.PerHost, 1)})
	}
	return groups, err
}

// Image holds the tags and properties of a Glance image, which its owner can change.
type Image struct {
	Tags       []string
	Properties map[string]string
	// Deleted is true if Glance no longer has the image. It then has no tags and no properties.
	Deleted bool
}

// Image returns the image with the given ID. If the image was deleted, which is possible while instances use it, the
// result is marked as Deleted and there is no error.
func (c *Client) Image(ctx context.Context, id string) (Image, error) {
	r := request{op: "show image " + id, service: image, path: "v2/images/" + url.PathEscape(id)}
	fields, err := c.fields(ctx, r)
	// Glance responds "No image found with ID …" (glance/db/sqlalchemy/api.py, _image_get). A 404 without the id comes
	// from another server at this address.
	if e := details(err); e.Code == http.StatusNotFound && strings.Contains(e.Message, id) {
		return Image{Deleted: true}, nil
	}
	if err != nil {
		return Image{}, err
	}
	one := Image{Properties: map[string]string{}}
	for name, raw := range fields { // the properties are among all the other fields
		var text *string
		if json.Unmarshal(raw, &text) == nil && text != nil {
			one.Properties[name] = *text
		}
	}
	if one.Properties["id"] != id {
		return Image{}, badResponse(r.op, errLacking.Error())
	}
	_ = json.Unmarshal(fields["tags"], &one.Tags)
	return one, nil
}
