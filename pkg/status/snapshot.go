package status

import "time"

// Snapshot is what `nova-evac status` shows at one moment.
type Snapshot struct {
	Hosts []Host
	// Census accounts for the hosts without an entry. It is nil if only the records are known.
	Census *Census
	// NoQuorum is true if the controller's partition of the cluster has no quorum.
	NoQuorum bool
	// Unread are the sources for which the rest may be incomplete.
	Unread   Unread
	Warnings Warnings
	// Pace has the reader's earlier samples of the hosts, if it has any.
	Pace Pace
}

// Viewer returns the circumstances of the snapshot at a moment.
func (s Snapshot) Viewer(now time.Time) Viewer {
	return Viewer{Now: now, Census: s.Census, NoQuorum: s.NoQuorum, Unread: s.Unread, Warnings: s.Warnings}
}

// Headline returns the first line of `nova-evac status`.
func (s Snapshot) Headline(now time.Time) string {
	return Summary(s.Hosts, Pace{}, s.Viewer(now))
}
