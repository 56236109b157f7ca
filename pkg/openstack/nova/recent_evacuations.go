package nova

import (
	"context"
	"net/url"
	"time"
)

// RecentEvacuations lists the evacuation records of the whole cloud that were created within a period before now,
// newest first. It silently omits unavailable cells, so no decision may depend on it.
func (c *Client) RecentEvacuations(ctx context.Context, within time.Duration) ([]Migration, error) {
	r := request{op: "list the recent evacuation records", query: url.Values{"migration_type": {"evacuation"}}}
	records, _, err := c.migrations(ctx, r, time.Now().Add(c.Skew().Min-within), allPages)
	return records, err
}
