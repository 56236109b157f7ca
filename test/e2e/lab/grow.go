package lab

import (
	"context"
	"strconv"
)

// Grow adds fake hypervisors to the real Nova until it has so many, at most eight. The scheduler then breaks ties as it
// does by default.
func (l *Lab) Grow(ctx context.Context, hosts int) error {
	_, err := l.nova(ctx, longTimeout, "grow.sh", strconv.Itoa(hosts))
	return err
}
