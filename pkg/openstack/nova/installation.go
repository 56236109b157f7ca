package nova

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
)

// The requests in this file are needed only by the Ansible playbooks.

// numberedAggregate is an aggregate with the ID by which Nova changes it.
type numberedAggregate struct {
	Aggregate
	ID int `json:"id"`
}

// ExtendAggregate gives the aggregate of a name those of want's hosts and metadata that it lacks, in that order. It
// creates the aggregate if there is none, and removes nothing.
func (c *Client) ExtendAggregate(ctx context.Context, want Aggregate) error {
	r := request{op: "extend the aggregate " + want.Name, path: "os-aggregates"}
	all, err := list[numberedAggregate](ctx, c, r, "aggregates")
	if err != nil {
		return err
	}
	var has numberedAggregate
	r.method, r.body = http.MethodPost, map[string]any{"aggregate": map[string]string{"name": want.Name}}
	if n := slices.IndexFunc(all, func(a numberedAggregate) bool { return a.Name == want.Name }); n >= 0 {
		has = all[n]
	} else if has, err = get[numberedAggregate](ctx, c, r, "aggregate"); err != nil {
		return err
	}
	r.path = fmt.Sprintf("os-aggregates/%d/action", has.ID)
	for _, host := range want.Hosts {
		if slices.Contains(has.Hosts, host) {
			continue
		}
		r.body = map[string]any{"add_host": map[string]string{"host": host}}
		if _, err := c.do(ctx, r); err != nil {
			return err
		}
	}
	r.body = map[string]any{"set_metadata": map[string]any{"metadata": want.Metadata}}
	_, err = c.do(ctx, r)
	return err
}

// Schedulers lists the nova-schedulers. Only their IDs, hosts and heartbeats mean anything.
func (c *Client) Schedulers(ctx context.Context) ([]Service, error) {
	return c.services(ctx, "list Nova's schedulers", "nova-scheduler")
}

// HasMasakari reports whether the catalogue lists Masakari, in any region and with any interface.
func (c *Client) HasMasakari(ctx context.Context) (bool, error) {
	s, err := c.login(ctx, nil)
	return err == nil && s.hasMasakari, err
}

// role is a role in Keystone's JSON.
type role struct {
	ID string `json:"id"`
}

func (r role) id() string { return r.ID }

// GrantRole gives our user a role in its project, and creates the role if Keystone lacks it. It then logs in again, so
// that Roles shows the result.
func (c *Client) GrantRole(ctx context.Context, name string) error {
	r := request{op: "grant the role " + name, service: keystone, path: "roles", query: url.Values{"name": {name}}}
	found, err := list[role](ctx, c, r, "roles")
	if err == nil && len(found) == 0 {
		r.method, r.query, r.body = http.MethodPost, nil, map[string]any{"role": map[string]string{"name": name}}
		found = make([]role, 1)
		found[0], err = get[role](ctx, c, r, "role")
	}
	if err != nil {
		return err
	}
	project, err := c.Project(ctx)
	if err != nil {
		return err
	}
	s := c.session.Load()
	r.method, r.query, r.body = http.MethodPut, nil, nil
	r.path = "projects/" + url.PathEscape(project) + "/users/" + url.PathEscape(s.userID) + "/roles/" +
		url.PathEscape(found[0].ID)
	if _, err = c.do(ctx, r); err == nil {
		_, err = c.login(ctx, s)
	}
	return err
}
