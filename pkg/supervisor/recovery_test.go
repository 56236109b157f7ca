package supervisor_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// recoveringSite is a site whose supervisors may act on hosts without a record.
type recoveringSite struct {
	*site
	mu          sync.Mutex
	transitions int
	older       bool // ctl3 runs an older version
}

// recovery is the losthosts.Recovery of one controller.
type recovery struct {
	s    *recoveringSite
	node string
}

// Reconnect connects to the remote nodes that accept it.
func (r recovery) Reconnect(ctx context.Context) error {
	r.s.set(func() { r.s.transitions++ })
	view, _ := r.s.members.View(ctx)
	for _, host := range computes {
		if result, _ := r.s.hand.Probe(ctx, host); result == cluster.Connectable && !view.Nodes[host].Online {
			r.s.connect(host)
		}
	}
	return nil
}

func (s *recoveringSite) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *recoveringSite) versions(context.Context) (map[string]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.older {
		return map[string]string{"ctl1": "2", "ctl2": "2", "ctl3": "1"}, nil
	}
	return map[string]string{"ctl1": "2", "ctl2": "2", "ctl3": "2"}, nil
}

func newRecoveringSite(t *testing.T, test func(s *recoveringSite), configure ...func(*novasim.Config)) {
	t.Helper()
	newSite(t, func(plain *site) {
		s, options := &recoveringSite{site: plain}, plain.options
		s.guard = supervisor.Guard{Share: 50}
		s.options = func(o *supervisor.Options) {
			options(o)
			o.Recovery, o.Versions = recovery{s, o.Owner}, s.versions
		}
		test(s)
	}, configure...)
}

// answers fixes the result of probing a host.
func (s *site) answers(host string, result cluster.ProbeResult) {
	s.hand.set(func() { s.hand.says = map[string]cluster.ProbeResult{host: result} })
}

// expectPower fails unless exactly these hosts were powered on and off.
func (s *site) expectPower(wantOns, wantOffs []string) {
	s.Helper()
	ons, offs, _ := s.hand.seen()
	if slices.Sort(ons); !slices.Equal(ons, wantOns) || !slices.Equal(offs, wantOffs) {
		s.Errorf("powered on: %v, want %v; fenced: %v, want %v", ons, wantOns, offs, wantOffs)
	}
}

func withOlderSupervisor(s *recoveringSite) { s.set(func() { s.older = true }) }

func withoutQuorum(s *recoveringSite) { s.members.set(func(v *cluster.View) { v.Quorum = false }) }

func inMaintenanceMode(s *recoveringSite) {
	s.members.set(func(v *cluster.View) { v.Maintenance = true })
}

func stopConnection(s *recoveringSite) {
	s.configure("compute-1", func(c *cluster.Cover) { c.Connection.Stopped = true })
}

func unmanageConnection(s *recoveringSite) {
	s.configure("compute-1", func(c *cluster.Cover) { c.Connection.Unmanaged = true })
}

func TestReconnect(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.answers("compute-1", cluster.Reachable)
		s.shows("compute-1", cluster.Node{Remote: true})
		time.Sleep(20 * time.Second)
		s.answers("compute-1", cluster.Connectable)
		time.Sleep(30 * time.Second)
		s.expectHeadline(allProtected)
		s.expectPower(nil, nil)
		s.set(func() {
			if s.transitions != 1 || s.records.Writes() > 0 {
				s.Errorf("%d transitions, %d writes", s.transitions, s.records.Writes())
			}
		})
	})
}

func TestReconnectVetoes(t *testing.T) {
	for name, veto := range map[string]func(*recoveringSite){
		"its connection is stopped":   stopConnection,
		"its connection is unmanaged": unmanageConnection,
		"it is about to be fenced": func(s *recoveringSite) {
			s.configure("compute-1", func(c *cluster.Cover) { c.Connection.Banned = true })
		},
		"only its kernel answers": func(s *recoveringSite) { s.answers("compute-1", cluster.Reachable) },
		"maintenance mode":        inMaintenanceMode,
		"no quorum":               withoutQuorum,
		"an older supervisor":     withOlderSupervisor,
		"another host reboots":    func(s *recoveringSite) { s.shutDown("compute-2") },
		"pacemaker_remote is stopped on another host": func(s *recoveringSite) {
			s.answers("compute-2", cluster.Reachable)
			s.shows("compute-2", cluster.Node{Remote: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.supervise()
				veto(s)
				s.shows("compute-1", cluster.Node{Remote: true})
				time.Sleep(9 * time.Minute)
				s.set(func() {
					if s.transitions > 0 {
						s.Errorf("%d transitions", s.transitions)
					}
				})
			})
		})
	}
}
