package fence

import (
	"fmt"
	"time"
)

// GracePeriodAttribute is the private node attribute in which fence_nova_patience publishes a host's grace period for
// `status`, under cluster.KeyOf.
const GracePeriodAttribute = "nova-evac-asks"

// GracePeriod is the time during which an unreachable host is probed and keeps its power.
type GracePeriod struct {
	// Hosts is the number of hosts that became unreachable together.
	Hosts int
	// Since is when the first of them was lost. Until is when the host's power is cut, unless it has responded.
	Since, Until time.Time
}

// String encodes g as a value of GracePeriodAttribute.
func (g GracePeriod) String() string {
	return fmt.Sprintf("%d/%d/%d", g.Hosts, g.Since.Unix(), g.Until.Unix())
}

// ParseGracePeriod decodes a value of GracePeriodAttribute. It returns false if the value is malformed or has expired,
// since a device that was killed leaves its value behind.
func ParseGracePeriod(value string, now time.Time) (GracePeriod, bool) {
	var g GracePeriod
	var since, until int64
	if _, err := fmt.Sscanf(value, "%d/%d/%d", &g.Hosts, &since, &until); err != nil {
		return g, false
	}
	g.Since, g.Until = time.Unix(since, 0), time.Unix(until, 0)
	return g, now.Before(g.Until.Add(gracePeriodOverrun))
}

// gracePeriodOverrun is how long the device may still be running after Until.
const gracePeriodOverrun = 5 * time.Second
