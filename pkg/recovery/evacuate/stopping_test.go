package evacuate_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// lateClaimNova is a Nova with a nova-compute that claims its instances one after the
// other. It has begun the evacuation of an instance, and not claimed the instance
// yet. Until then only the events of the evacuation show that it has begun.
type lateClaimNova struct {
	evacuate.Nova
	mu     sync.Mutex
	server nova.Server // as it was before the claim
	until  time.Time
}

func (n *lateClaimNova) late(instance string) bool {
	return instance == n.server.ID && time.Now().Before(n.until)
}

func (n *lateClaimNova) hold(s nova.Server, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.server, n.until = s, time.Now().Add(d)
}

func (n *lateClaimNova) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	servers, err := n.Nova.Servers(ctx, host)
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, s := range servers {
		if n.late(s.ID) {
			servers[i] = n.server
		}
	}
	return servers, err
}

func (n *lateClaimNova) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	records, err := n.Nova.Evacuations(ctx, host, since)
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, m := range records {
		if n.late(m.Instance) && m.Status == nova.StatusPreMigrating {
			records[i].Status, records[i].Dest, records[i].Updated = nova.StatusAccepted, "", time.Time{}
		}
	}
	return records, err
}

// Since Nova 33 a nova-compute may take three minutes to stop, and is then ended in the middle of its rebuilds.
// The broker delivers the messages that came meanwhile at its next start, and it begins all of them at once.
func TestWhatADestinationTakesAfterALongStopIsNotSentAgain(t *testing.T) {
	// The events are asked for every 15 seconds. So an answer from
	// before the start of the nova-compute may still count.
	for _, restart := range []time.Duration{215 * time.Second, 225 * time.Second} {
		t.Run(fmt.Sprint("after ", restart), func(t *testing.T) {
			simulate(t, 24, func(w *world) {
				late := &lateClaimNova{Nova: w.nova}
				w.engine.Nova, w.engine.Policy.MaxInFlight = late, 9
				w.changeHost("d1", novasim.HostChange{RebuildTime: "10m"})
				w.run(func() {
					time.Sleep(3 * time.Second)
					w.changeHost("d1", novasim.HostChange{Compute: "stop"})
					time.Sleep(restart)
					first := ""
					for _, m := range w.cloud.Migrations(dead) {
						switch {
						case m.Status == nova.StatusPreMigrating: // its rebuild was cut off, and an operator says so
							w.must(w.cloud.ResetState(m.Instance, "error", ""))
						case m.Status == nova.StatusAccepted && first == "":
							first = m.Instance
						}
					}
					server, err := w.nova.Server(w.Context(), first)
					w.must(err)
					late.hold(server, 10*time.Second)
					w.changeHost("d1", novasim.HostChange{RebuildTime: "20s", Compute: "start"})
				})
				for _, b := range w.cloud.Report().Breaches {
					w.Errorf("%s: %s: %s", b.Kind, b.Instance, b.What)
				}
			})
		})
	}
}
