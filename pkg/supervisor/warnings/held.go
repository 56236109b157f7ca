package warnings

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// heldMaxAge is how long a held host's count is kept. Only its users' deletions change it.
const heldMaxAge = 5 * time.Minute

// heldCount is how many instances Nova had on a held host at a time.
type heldCount struct {
	instances int
	at        time.Time
}

// held has a count for each host that was held before any owner could count its instances, by the record's name.
type held map[string]heldCount

// renew returns the counts for the site's records. After an error it asks no more, and lacks the remaining hosts.
func (known held) renew(ctx context.Context, n Nova, site Site, now func() time.Time) held {
	current, hasFailed := held{}, false
	for _, r := range site.Records {
		if r.Err != nil || !r.Unfinished() || !r.OnHold() || r.Total > 0 {
			continue
		}
		count, m := known[r.Host], site.Directory.Of(r.Record)
		if now().Sub(count.at) >= heldMaxAge && m.State == hostname.Unique && !hasFailed {
			servers, err := n.Servers(ctx, m.Service.Host)
			hasFailed = err != nil
			if !hasFailed {
				count = heldCount{len(servers), now()}
			}
		}
		current[r.Host] = count
	}
	return current
}

// instances returns status.Warnings.OnHeldHosts.
func (known held) instances() map[string]int {
	if len(known) == 0 {
		return nil
	}
	counts := map[string]int{}
	for host, count := range known {
		counts[host] = count.instances
	}
	return counts
}
