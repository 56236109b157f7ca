package chaos

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/agent/fence"
	parameters "github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
)

// ---- a fence device that was copied with the address of the neighbour's BMC

// sharedPower returns what the site's configuration shows of that. The caller has locked the site.
func (s *site) sharedPower() map[string]cib.SharedPower {
	if len(s.wrongBMCs) == 0 || s.noSharedPower {
		return nil
	}
	var c cib.Config
	for _, h := range s.computes {
		c.Nodes = append(c.Nodes, cib.Node{Name: h.name})
		c.Primitives = append(c.Primitives, cib.Primitive{ID: "ipmi-" + h.name, Class: "stonith", Type: "fence_ipmilan",
			Parameters: map[string]string{"pcmk_host_list": h.name, "ip": "bmc-" + cmp.Or(s.wrongBMCs[h.name], h.name)}})
	}
	return c.SharedPower()
}

// sharesBMC reports whether a host's fence device has the same address as another's.
func (s *site) sharesBMC(name string) (shares bool) {
	s.locked(func() {
		shares = s.wrongBMCs[name] != "" || slices.Contains(slices.Collect(maps.Values(s.wrongBMCs)), name)
	})
	return shares
}

// fenceThroughSharedBMC cuts the power of the BMC's owner, and runs the real hook for the fenced host. Without sparing
// agents, nothing of nova-evac runs before that cut.
func (s *site) fenceThroughSharedBMC(name string, requested bool) {
	var coverage cluster.Coverage
	s.locked(func() {
		owner := s.compute(cmp.Or(s.wrongBMCs[name], name))
		if owner.name != name && owner.power && s.spares {
			s.violateLocked(lostPower, "the fencing of %s powers %s off, which is healthy", name, owner.name)
		}
		s.setPower(owner, false, 0)
		coverage = s.coverage()
	})
	hook := fence.Hook{
		As: ocf.Hook, Stdout: io.Discard, Stderr: io.Discard,
		Records:    func(string) (store.Records, error) { return s.records, nil },
		Nova:       func(parameters.Config) (fence.Nova, error) { return nil, errors.New("the hook does not reach Nova") },
		Connection: hookConnection{s},
		Coverage:   func(context.Context) (cluster.Coverage, error) { return coverage, nil },
		Now:        s.clock("ctl1"), Machine: "ctl1", CloudsDirs: []string{},
	}
	failed := hook.Run(context.Background(), nil, strings.NewReader("action=off\nnodename="+name)) != 0
	s.locked(func() {
		h := s.compute(name)
		h.fenced = h.fenced || !failed
		h.setLink(offline)
		if failed {
			h.setLink(unclean)
		}
		s.endFencing(cluster.Fencing{Target: name, Requested: requested, Failed: failed})
	})
}

// hookConnection lets the hook ban a remote node.
type hookConnection struct{ *site }

func (s hookConnection) BanRemote(_ context.Context, node string) error {
	s.locked(func() { s.compute(node).banned = !s.compute(node).member })
	return nil
}
