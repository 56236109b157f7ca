package nova

import (
	"context"
	"net/http"
	"net/url"
)

// DeleteService deletes a host's nova-compute service, and with it the host's place in all aggregates. Nova refuses
// that while the host has instances. Stop nova-compute first: one that runs registers again at its next start, enabled.
func (c *Client) DeleteService(ctx context.Context, svc Service) error {
	_, err := c.do(ctx, request{
		op: "delete the service of " + svc.Host, method: http.MethodDelete,
		path: "os-services/" + url.PathEscape(svc.ID),
	})
	return err
}
