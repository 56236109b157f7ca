package queues

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// queuedUserRequest reports that a user's request for an instance is in the host's RPC queue.
func queuedUserRequest(recorded, host, instance, action string) record.Message {
	return record.PurgeMessage(recorded, host,
		fmt.Sprintf("An RPC message for a user's '%s' of instance %s is queued for %s.", action, instance, host))
}
