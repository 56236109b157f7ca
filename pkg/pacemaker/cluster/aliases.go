package cluster

import (
	"os"
	"path/filepath"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// resolveAliases decides which of the older agents in a configuration are really nova-evac, installed under their
// names. It sets Alias and Type of those resources. root is the file system's root, and program the file of nova-evac.
func resolveAliases(c *cib.Config, root, program string) {
	ours, _ := os.Stat(program)
	for n := range c.Primitives {
		p := &c.Primitives[n]
		dir, own := "usr/sbin", p.Type
		switch p.Type {
		case "fence_compute":
			own = "fence_nova_evac"
		case "fence_evacuate": // nova-evac has no other name for it
		case "NovaEvacuate":
			dir, own = filepath.Join("usr/lib/ocf/resource.d", p.Provider), "nova-evacuate"
		default:
			continue
		}
		installed, _ := os.Stat(filepath.Join(root, dir, p.Type))
		if os.SameFile(installed, ours) { // false if a file is missing
			p.Alias, p.Type = p.Type, own
		}
	}
}
