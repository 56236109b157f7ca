package broker

import "context"

// DeleteQueues stands in for the former deletion until its callers use PurgeQueues. It only purges.
func (c *Client) DeleteQueues(ctx context.Context, host, _ string) (broker string, err error) {
	p, err := c.PurgeQueues(ctx, host)
	if err != nil {
		return "", err
	}
	return p.Broker, nil
}
