package rules

import (
	"regexp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// amphoraName matches the names that Octavia gives its instances. A user's "amphora-test" is none of them.
var amphoraName = regexp.MustCompile(`^amphora-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// IsAmphora reports whether an instance is a load balancer of Octavia, which replaces a failed one itself. An evacuation
// would boot it without the files that Octavia has injected (nova/compute/api.py, evacuate: injected_files=None).
func IsAmphora(s nova.Server) bool { return amphoraName.MatchString(s.Name) }
