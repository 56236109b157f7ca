package history

import "time"

// MayBeInTransit reports whether an RPC message that was sent at sent may still reach a nova-compute that reads its
// queue. The connection that the host had before its failure can hold a message for that long.
func MayBeInTransit(sent time.Time, now Time) bool { return now.Sub(Stamp(sent)) < redeliveryTimeout }
