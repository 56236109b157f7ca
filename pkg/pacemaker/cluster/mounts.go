package cluster

import (
	"context"
	"strings"
	"unicode"
)

// MountsFile names the mounts for which a compute host's gate waits.
const MountsFile = "/etc/nova-evac/gate-mounts"

// ForgetMountsCommand empties MountsFile. Unlike deleting the file, it keeps the instance monitor from noting a mount
// again while the same nova-compute runs.
const ForgetMountsCommand = "nova-evac gate --forget-mounts"

// MountAttribute is the mount point for which a compute host's gate waits, while nothing else keeps it closed.
const MountAttribute Attribute = "nova-evac-gate-mount"

// ReportMount sets MountAttribute on this node. An empty path deletes it.
func ReportMount(ctx context.Context, path string) error {
	return MountAttribute.setHere(ctx, strings.Map(func(r rune) rune {
		if r == '"' || unicode.IsControl(r) { // attrd_updater prints a value as it is
			return '?'
		}
		return r
	}, path))
}
