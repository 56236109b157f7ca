package supervisor_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// shareBMC gives the nodes one BMC.
func (s *recoveringSite) shareBMC(nodes ...string) {
	s.site.mu.Lock()
	defer s.site.mu.Unlock()
	for n, node := range nodes {
		shared := cib.SharedPower{Node: node, Device: "bmc", OtherNode: nodes[(n+1)%len(nodes)], OtherDevice: "bmc"}
		if cover, isCompute := s.config.Nodes[node]; isCompute {
			cover.SharedPower = shared
			s.config.Nodes[node] = cover
		} else {
			s.config.OtherMembers = map[string]cluster.Cover{node: {Plug: node, Member: true, SharedPower: shared}}
		}
	}
}

func TestNodesWithOneBMCAreUnprotectedAtOnce(t *testing.T) {
	for name, c := range map[string]struct{ nodes, want []string }{
		"two hosts": {computes[:2], []string{"compute-1 unprotected unfenceable", "compute-2 unprotected unfenceable"}},
		"a host and a controller": {[]string{"compute-1", "ctl3"},
			[]string{"compute-1 unprotected unfenceable", "ctl3 unprotected unfenceable"}},
		"all hosts": {computes, []string{"* unprotected unfenceable"}},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.shareBMC(c.nodes...)
				s.supervise()
				time.Sleep(10 * time.Second)
				s.expectListed(c.want...)
			})
		})
	}
}
