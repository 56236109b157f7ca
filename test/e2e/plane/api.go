package plane

import (
	"context"
	"fmt"
	"net/http"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// api is Nova's API, as a user reaches it through the virtual IP.
type api struct{ *gophercloud.ServiceClient }

type object = map[string]any

func logIn(ctx context.Context, l *lab.Lab) (api, error) {
	provider, err := openstack.NewClient(l.CloudURL() + "/v3")
	if err != nil {
		return api{}, err
	}
	provider.HTTPClient = *l.HTTP()
	err = openstack.Authenticate(ctx, provider, gophercloud.AuthOptions{
		Username: lab.User, Password: lab.Password, TenantName: lab.Project, DomainID: "default"})
	if err != nil {
		return api{}, fmt.Errorf("log in: %w", err)
	}
	client, err := openstack.NewComputeV2(provider, gophercloud.EndpointOpts{})
	if err != nil {
		return api{}, err
	}
	client.Microversion = "2.74" // the first with which a new server can name its host
	return api{client}, nil
}

func (a api) post(ctx context.Context, path string, body object, answer any) error {
	_, err := a.Post(ctx, a.ServiceURL(path), body, answer,
		&gophercloud.RequestOpts{OkCodes: []int{http.StatusOK, http.StatusAccepted}})
	return err
}

// shareDisks declares that hosts have shared storage.
func (a api) shareDisks(ctx context.Context, hosts []string) error {
	var made struct{ Aggregate struct{ ID int } }
	if err := a.post(ctx, "os-aggregates", object{"aggregate": object{"name": "ceph"}}, &made); err != nil {
		return err
	}
	actions := []object{{"set_metadata": object{"metadata": object{"nova-evac:shared_disks": "true"}}}}
	for _, host := range hosts {
		actions = append(actions, object{"add_host": object{"host": host}})
	}
	for _, action := range actions {
		if err := a.post(ctx, fmt.Sprintf("os-aggregates/%d/action", made.Aggregate.ID), action, nil); err != nil {
			return err
		}
	}
	return nil
}

// bootProbe requests a server of the name probeName, and returns its ID.
func (a api) bootProbe(ctx context.Context, host string) (string, error) {
	const image = "11111111-1111-1111-1111-111111111111" // see nova/py/lab.py
	var made struct{ Server struct{ ID string } }
	err := a.post(ctx, "servers", object{"server": object{
		"name": probeName, "host": host, "flavorRef": "1", "imageRef": image, "networks": "none"}}, &made)
	return made.Server.ID, err
}
