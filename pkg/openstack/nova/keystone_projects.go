package nova

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
)

// project is a project in Keystone's JSON.
type project struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

func (p project) id() string { return p.ID }

var projectID = regexp.MustCompile(`^[0-9a-f]{32}$`)

// LooksLikeProjectID reports whether a text has the form of the IDs that Keystone generates.
func LooksLikeProjectID(text string) bool { return projectID.MatchString(text) }

// HasProject reports whether Keystone has a project with this ID.
func (c *Client) HasProject(ctx context.Context, id string) (bool, error) {
	r := request{op: "look up project " + id, service: keystone, path: "projects/" + url.PathEscape(id)}
	_, err := get[project](ctx, c, r, "project")
	if details(err).Code == http.StatusNotFound { // not ErrNotFound, which needs Nova's wording
		return false, nil
	}
	return err == nil, err
}

// ProjectNames returns the names of all projects, by ID. Keystone's default policy allows that only to administrators.
func (c *Client) ProjectNames(ctx context.Context) (map[string]string, error) {
	r := request{op: "list the projects", service: keystone, path: "projects", query: url.Values{}}
	projects, err := list[project](ctx, c, r, "projects")
	names := make(map[string]string, len(projects))
	for _, p := range projects {
		names[p.ID] = p.Name
	}
	return names, err
}

// ProjectsNamed returns the IDs of the projects with this name. Each domain may have one.
func (c *Client) ProjectsNamed(ctx context.Context, name string) (ids []string, err error) {
	r := request{op: "find the projects named " + name, service: keystone, path: "projects", query: url.Values{"name": {name}}}
	projects, err := list[project](ctx, c, r, "projects")
	for _, p := range projects {
		ids = append(ids, p.ID)
	}
	return ids, err
}
