package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// Client speaks to a simulated cloud's control API, for tests.
type Client struct {
	// URL is the cloud's, without a path.
	URL string
	// HTTP sends the requests; nil is http.DefaultClient.
	HTTP *http.Client
}

// State gives the state of the cloud.
func (c Client) State(ctx context.Context) (novasim.State, error) {
	return call[novasim.State](ctx, c, http.MethodGet, "state", nil)
}

// Requests gives the requests to the cloud so far.
func (c Client) Requests(ctx context.Context) (Requests, error) {
	return call[Requests](ctx, c, http.MethodGet, "requests", nil)
}

// Check gives the report about the cloud.
func (c Client) Check(ctx context.Context) (novasim.Report, error) {
	return call[novasim.Report](ctx, c, http.MethodGet, "check", nil)
}

// WaitEvacuated waits until n instances have been evacuated and run. After the timeout it fails, and gives the report
// all the same.
func (c Client) WaitEvacuated(ctx context.Context, n int, timeout time.Duration) (novasim.Report, error) {
	path := fmt.Sprintf("wait?evacuated_at_least=%d&timeout=%s", n, timeout)
	return call[novasim.Report](ctx, c, http.MethodGet, path, nil)
}

// AddInstances makes instances and returns their ids.
func (c Client) AddInstances(ctx context.Context, batch novasim.Batch) ([]string, error) {
	made, err := call[struct{ IDs []string }](ctx, c, http.MethodPost, "instances", batch)
	return made.IDs, err
}

// SetDefect gives an instance a defect. The empty one mends the instance.
func (c Client) SetDefect(ctx context.Context, id string, d novasim.Defect) error {
	return c.post(ctx, "instances/"+url.PathEscape(id), object{"defect": d})
}

// LiveMigrate begins the live migration of an instance, as an operator would.
func (c Client) LiveMigrate(ctx context.Context, id, host string) error {
	return c.post(ctx, "instances/"+id+"/migration", object{"host": host})
}

// Resume resumes a suspended instance, as its user would.
func (c Client) Resume(ctx context.Context, id string) error {
	return c.post(ctx, "instances/"+url.PathEscape(id)+"/resume", nil)
}

// SetService changes a host's service, as an operator would.
func (c Client) SetService(ctx context.Context, host string, change nova.ServiceChange) error {
	return c.post(ctx, "services/"+url.PathEscape(host), change)
}

// ChangeHost changes a host.
func (c Client) ChangeHost(ctx context.Context, name string, change novasim.HostChange) error {
	return c.post(ctx, "hosts/"+url.PathEscape(name), change)
}

// AddFault adds a fault from now on, and returns its id.
func (c Client) AddFault(ctx context.Context, f Fault) (int, error) {
	made, err := call[struct{ ID int }](ctx, c, http.MethodPost, "faults", f)
	return made.ID, err
}

// RemoveFault removes one fault.
func (c Client) RemoveFault(ctx context.Context, id int) error {
	_, err := call[object](ctx, c, http.MethodDelete, fmt.Sprint("faults/", id), nil)
	return err
}

// RevokeTokens invalidates every token that was given out so far.
func (c Client) RevokeTokens(ctx context.Context) error { return c.post(ctx, "tokens/revoke", nil) }

// ChangePassword changes the users' password, and invalidates their tokens.
func (c Client) ChangePassword(ctx context.Context, password string) error {
	return c.post(ctx, "password", object{"password": password})
}

func (c Client) post(ctx context.Context, path string, body any) error {
	_, err := call[object](ctx, c, http.MethodPost, path, body)
	return err
}

// call sends one request. An answer other than 200 is an error. After a 408, call also gives the report in the answer.
func call[T any](ctx context.Context, c Client, method, path string, body any) (answer T, err error) {
	fail := func(err error) (T, error) { return answer, fmt.Errorf("%s /control/%s: %w", method, path, err) }
	text, err := json.Marshal(body)
	if err != nil {
		return fail(err)
	}
	address := strings.TrimRight(c.URL, "/") + "/control/" + path
	r, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(text))
	if err != nil {
		return fail(err)
	}
	got, err := cmp.Or(c.HTTP, http.DefaultClient).Do(r)
	if err != nil {
		return fail(err)
	}
	defer got.Body.Close()
	said, err := io.ReadAll(got.Body)
	if err == nil && (got.StatusCode == http.StatusOK || got.StatusCode == http.StatusRequestTimeout) {
		err = json.Unmarshal(said, &answer)
	}
	if err == nil && got.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", got.Status, bytes.TrimSpace(said))
	}
	if err != nil {
		return fail(err)
	}
	return answer, nil
}
