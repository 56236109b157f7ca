package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestResolveAliases(t *testing.T) {
	root := t.TempDir()
	sbin, ocf := filepath.Join(root, "usr/sbin"), filepath.Join(root, "usr/lib/ocf/resource.d/openstack")
	program := filepath.Join(sbin, "nova-evac")
	if err := errors.Join(os.MkdirAll(sbin, 0o700), os.MkdirAll(ocf, 0o700), os.WriteFile(program, nil, 0o600),
		os.Symlink(program, filepath.Join(sbin, "fence_compute")),
		os.Symlink(program, filepath.Join(ocf, "NovaEvacuate")),
		os.WriteFile(filepath.Join(sbin, "fence_evacuate"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ provider, configured, runs, alias string }{
		{"", "fence_compute", "fence_nova_evac", "fence_compute"},
		{"openstack", "NovaEvacuate", "nova-evacuate", "NovaEvacuate"},
		{"heartbeat", "NovaEvacuate", "NovaEvacuate", ""}, // not installed
		{"", "fence_evacuate", "fence_evacuate", ""},      // the older agent itself
	} {
		config := cib.Config{Primitives: []cib.Primitive{{Provider: c.provider, Type: c.configured}}}
		resolveAliases(&config, root, program)
		if p := config.Primitives[0]; p.Type != c.runs || p.Alias != c.alias {
			t.Errorf("%+v: type %q, alias %q", c, p.Type, p.Alias)
		}
	}
}
