package history

import "time"

// MaxTransitTime is how long an RPC message may be on its way to a queue. A dead connection can hold it for that long,
// whether it is the receiver's or the sender's.
const MaxTransitTime = redeliveryTimeout

// MayBeInTransit reports whether an RPC message that was sent at sent may still reach a nova-compute that reads its
// queue.
func MayBeInTransit(sent time.Time, now Time) bool { return now.Sub(Stamp(sent)) < MaxTransitTime }
