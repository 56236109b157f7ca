package rules

import (
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// IsAmphora reports whether an instance is a load balancer of Octavia, which replaces a failed one itself. An evacuation
// would boot it without the files that Octavia has injected (nova/compute/api.py, evacuate: injected_files=None).
func IsAmphora(s nova.Server) bool {
	id, hasPrefix := strings.CutPrefix(s.Name, "amphora-")
	return hasPrefix && nova.IsUUID(id) // a user's "amphora-test" is none
}
