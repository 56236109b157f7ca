package gate

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// view is a cluster that never changes.
type view struct {
	quorum bool
	err    error
	nodes  string
}

func (v view) View(context.Context) (cluster.View, error) {
	nodes := map[string]cluster.Node{}
	for name := range strings.FieldsSeq(v.nodes) {
		nodes[name] = cluster.Node{Online: true, Remote: true}
	}
	return cluster.View{Quorum: v.quorum, Nodes: nodes}, v.err
}

var joined = view{quorum: true}

// nodes is a cluster of the nodes with these names.
func nodes(names string) view { return view{quorum: true, nodes: names} }

// released returns r once its host is evacuated and released.
func released(r record.Record, now time.Time) record.Record {
	r = r.Finished(now)
	r.Unreleased = false
	return r
}

func TestLook(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	fenced := record.NewlyFenced("compute-1", "", record.Stamp{At: now})
	mapped := record.NewlyFenced("compute-1", "node-1", record.Stamp{At: now}).Encode()
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2"}, Instances: []novasim.Batch{{Count: 3, Host: "compute-1"}}})
	direct := novasim.Direct{Cloud: cloud}
	services, err := direct.Services(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := direct.ForceDown(t.Context(), services[0], fenced.NovaMarker().DisabledReason()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name    string
		records map[string]string
		members view
		nova    bool
		host    string
		node    string
		held    string // a part of the reason
		unknown bool
	}{
		{name: "without a record it is open", members: joined, host: "compute-1"},
		{name: "while instances are left it is closed", members: joined, host: "compute-1",
			records: map[string]string{"compute-1": fenced.Claimed("ctl1", false, now).Encode()}, held: "0 of 0 instances have moved from compute-1"},
		{name: "a short name is the same host", members: joined, host: "compute-1.example.org",
			records: map[string]string{"compute-1": fenced.Encode()}, held: "its record is fenced"},
		{name: "another host's record is not ours", members: nodes("compute-1 compute-10"), host: "compute-10",
			records: map[string]string{"compute-1": fenced.Encode()}},
		{name: "capitals are the same host", members: joined, host: "COMPUTE-1.example.org",
			records: map[string]string{"compute-1": fenced.Encode()}, held: "its record is fenced"},
		{name: "the machine has the node's name, and Nova another one", members: nodes("node-1 node-2"), host: "node-1",
			records: map[string]string{"compute-1": mapped}, held: "its record is fenced"},
		{name: "another node's record is not ours, whatever Nova's names are", members: nodes("node-1 node-2"), host: "node-2",
			records: map[string]string{"compute-1": mapped}},
		{name: "the cluster's name of this machine tells which it is", members: nodes("node-1 node-2"), host: "web.internal", node: "node-1",
			records: map[string]string{"compute-1": mapped}, held: "its record is fenced"},
		{name: "the machine has another domain than Nova, and one node has both names", members: nodes("compute-1 compute-2"), host: "compute-1.internal",
			records: map[string]string{"compute-1.example.org": fenced.Encode()}, held: "its record is fenced"},
		{name: "a name that nobody knows is not open", members: nodes("compute-1 compute-2"), host: "web.internal",
			records: map[string]string{"compute-1.example.org": fenced.Encode()}, unknown: true},
		{name: "a machine in another domain than Nova, outside of the cluster, is not open", members: nodes("ctl1"), host: "compute-1.internal",
			records: map[string]string{"compute-1.example.org": fenced.Encode()}, unknown: true},
		{name: "a name that nobody knows is open where nothing is evacuated", members: nodes("compute-1 compute-2"), host: "web.internal",
			records: map[string]string{"compute-1": fenced.Finished(now).Encode()}},
		{name: "a record whose node nobody knows may be of any host", members: nodes("node-1 node-2"), host: "node-2",
			records: map[string]string{"compute-9": fenced.Encode()}, unknown: true},
		{name: "a record that nobody can read, of a node that nobody knows, may be ours", members: nodes("node-1"), host: "node-1",
			records: map[string]string{"compute-9": "phase=dancing"}, unknown: true},
		{name: "Nova tells that two names are one host", members: joined, nova: true, host: "COMPUTE-1",
			records: map[string]string{"compute-1.example.org": fenced.Encode()}, held: "its record is fenced"},
		{name: "Nova tells that two names are two hosts", members: joined, nova: true, host: "compute-2",
			records: map[string]string{"compute-1.example.org": fenced.Encode()}},
		{name: "once evacuated it waits for its release", members: joined, host: "compute-1",
			records: map[string]string{"compute-1": fenced.Finished(now).Encode()}, held: "its record is evacuated"},
		{name: "once released it is open", members: joined, host: "compute-1",
			records: map[string]string{"compute-1": released(fenced, now).Encode()}},
		{name: "an older supervisor's write releases it", members: joined, host: "compute-1",
			records: map[string]string{"compute-1": strings.Replace(fenced.Finished(now).Encode(),
				"updated=2026-03-01T03:00:00Z", "updated=2026-03-01T03:00:05Z", 1)}},
		{name: "a record that nobody can read keeps it closed", members: joined, host: "compute-1",
			records: map[string]string{"compute-1": "phase=dancing"}, held: "malformed"},
		{name: "a node that has not joined the cluster may have records of the past", host: "compute-1", unknown: true},
		{name: "a cluster that does not answer says nothing", members: view{err: cluster.ErrUnavailable}, host: "compute-1", unknown: true},
		{name: "Nova is asked where the records cannot be", nova: true, host: "compute-1", held: "Nova has 3 instances on compute-1"},
		{name: "Nova lets a host start that was not fenced", nova: true, host: "compute-2"},
		{name: "a name that Nova does not know is not open where hosts are fenced", nova: true, host: "compute-9", unknown: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			records := &store.Memory{}
			records.Restore(c.records)
			g := Gate{Host: c.host, Node: func(context.Context) string { return c.node }, Records: records, Members: c.members}
			if c.nova {
				g.Nova = direct
			}
			held, err := g.Check(t.Context())
			if (err != nil) != c.unknown || (held == "") != (c.held == "") || !strings.Contains(held, c.held) {
				t.Errorf("held %q, %v", held, err)
			}
		})
	}
}

// ticket is a waiting gate, with everything that it has attested and said. The ticket also plays the cluster.
type ticket struct {
	Gate
	records  *store.Memory
	away     error // the cluster's error when the gate asks it
	trouble  error // the cluster's error when the gate attests
	looks    int
	steps    []func() // what happens, one at each fifth look
	attested []bool
	said     []string
}

// waiting makes the gate of a host that is being evacuated, looked at every second.
func waiting() *ticket {
	g := &ticket{records: &store.Memory{}}
	g.records.Restore(map[string]string{"compute-1": record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()}).Encode()})
	g.Gate = Gate{Host: "compute-1", Records: g.records, Members: g, PollInterval: time.Second,
		Attest: func(_ context.Context, holds bool) error { g.attested = append(g.attested, holds); return g.trouble },
		Notify: func(text string) { g.said = append(g.said, text) }}
	return g
}

func (g *ticket) View(context.Context) (cluster.View, error) {
	if g.looks++; g.looks%5 == 0 && len(g.steps) > 0 {
		step := g.steps[0]
		g.steps = g.steps[1:]
		step()
	}
	return cluster.View{Quorum: true}, g.away
}

// passes runs the gate's Wait, for a minute or two at most, while the steps happen.
func (g *ticket) passes(t *testing.T, steps ...func()) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second+g.PollInterval/2)
	defer cancel()
	g.steps = steps
	return g.Wait(ctx)
}

func (g *ticket) evacuated() {
	_, _, _ = store.Modify(context.Background(), g.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
		return released(r.Record, time.Now()), true
	})
}

func TestTheGateAttestsThatItHoldsUntilItOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := waiting()
		if err := g.passes(t, g.evacuated); err != nil {
			t.Error(err)
		}
		if want := []bool{true, true, true, true, false}; !slices.Equal(g.attested, want) {
			t.Errorf("attested: %v", g.attested)
		}
		if len(g.said) != 1 || !strings.Contains(g.said[0], ErrHeld.Error()) {
			t.Errorf("said: %q", g.said)
		}
	})
}

func TestAGateThatOpensAtOnceWithdrawsItsAttestation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := waiting()
		g.evacuated()
		if err := g.passes(t); err != nil || !slices.Equal(g.attested, []bool{false}) {
			t.Errorf("%v, attested: %v", err, g.attested)
		}
	})
}

func TestAGateThatDoesNotKnowAttestsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := waiting()
		g.away = cluster.ErrUnavailable
		err := g.passes(t, func() {
			if len(g.attested) > 0 {
				t.Errorf("attested: %v, and nobody could be asked", g.attested)
			}
			g.away = nil
		}, g.evacuated)
		if want := []bool{true, true, true, true, true, false}; err != nil || !slices.Equal(g.attested, want) {
			t.Errorf("%v, attested: %v", err, g.attested)
		}
	})
}

func TestAGateThatOpensUnknowingWithdrawsItsAttestation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := waiting()
		g.OpenIfUnknown = time.Minute
		if err := g.passes(t, func() { g.away = cluster.ErrUnavailable }); err != nil {
			t.Error(err)
		}
		if n := slices.Index(g.attested, false); n < 1 || n != len(g.attested)-1 {
			t.Errorf("attested: %v", g.attested)
		}
	})
}

func TestAClusterThatCannotBeToldIsNamedOnceAndChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := waiting()
		g.trouble = errors.New("attrd_updater: Could not connect")
		told := func() int {
			n := 0
			for _, text := range g.said {
				if strings.Contains(text, "cannot notify the cluster that the gate is closed: attrd_updater: Could not connect") {
					n++
				}
			}
			return n
		}
		err := g.passes(t, func() {
			if told() != 1 || len(g.attested) != 4 {
				t.Errorf("tried %d times, said: %q", len(g.attested), g.said)
			}
			g.trouble = nil
		}, func() { g.trouble = errors.New("attrd_updater: Could not connect") }, g.evacuated)
		if err != nil || told() != 2 || g.attested[len(g.attested)-1] {
			t.Errorf("%v, said: %q", err, g.said)
		}
	})
}

func TestGateStaysClosedWhenItsRecordVanishes(t *testing.T) {
	earlier := record.NewlyFenced("compute-1", "", record.Stamp{At: time.Unix(1e9, 0)}).Finished(time.Unix(1e9, 0))
	for name, c := range map[string]struct {
		instead map[string]string
		again   time.Duration // when the record is written again
		want    error
	}{
		"a supervisor writes it again":                   {nil, 55 * time.Second, ErrHeld},
		"an older CIB has the end of another evacuation": {map[string]string{"compute-1": earlier.Encode()}, 30 * time.Second, ErrHeld},
		"the host was forgotten":                         {nil, time.Hour, nil},
		"Nova is down, so that nobody restores it":       {nil, time.Hour, ErrHeld},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := waiting()
				if forgotten := c.want == nil; forgotten {
					_, _, err := store.Modify(t.Context(), g.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
						return r.WithRequest(record.RequestForget, time.Now()), true
					})
					must(t, err)
				}
				err := g.passes(t, func() {
					before := g.records.Copy()
					g.records.Restore(c.instead)
					time.AfterFunc(c.again, func() { g.records.Restore(before) })
				})
				if !errors.Is(err, c.want) || slices.Contains(g.attested, false) != (c.want == nil) {
					t.Errorf("%v, attested: %v", err, g.attested)
				}
			})
		})
	}
}

// missesRecord is a CIB whose nth query lacks the records. The next one fails with thenFails, unless that is nil.
type missesRecord struct {
	*store.Memory
	nth       int
	thenFails error
}

func (m *missesRecord) Query(ctx context.Context) ([]record.Stored, error) {
	switch m.nth--; {
	case m.nth == 0:
		return nil, nil
	case m.nth == -1 && m.thenFails != nil:
		return nil, m.thenFails
	}
	return m.Memory.Query(ctx)
}

func TestGateStaysClosedWhenOneQueryMissesItsRecord(t *testing.T) {
	for name, thenFails := range map[string]error{"the record is restored": nil, "the next query fails": store.ErrUnavailable} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := waiting()
				g.Records = &missesRecord{Memory: g.records, nth: 5, thenFails: thenFails}
				if err := g.passes(t); !errors.Is(err, ErrHeld) || slices.Contains(g.attested, false) {
					t.Errorf("%v, attested: %v", err, g.attested)
				}
			})
		})
	}
}

func TestAGateThatIsStoppedIsStillHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := waiting()
		if err := g.passes(t); !errors.Is(err, ErrHeld) || slices.Contains(g.attested, false) {
			t.Errorf("%v, attested: %v", err, g.attested)
		}
	})
}

func TestALookThatIsCutOffSaysNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := waiting()
		ctx, cancel := context.WithCancel(t.Context())
		g.steps = []func(){func() { cancel(); g.away = ctx.Err() }}
		if err := g.Wait(ctx); !errors.Is(err, ErrHeld) {
			t.Error(err)
		}
	})
}

func TestWithoutAClusterTheGateWaitsAllTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := waiting()
		g.Attest = nil
		if err := g.passes(t, g.evacuated); err != nil || len(g.said) != 1 {
			t.Errorf("%v, said: %q", err, g.said)
		}
	})
}

// A booting node reaches Nova before a controller has connected to it, and Nova does not show the release.
func TestGateWaitsForTheCluster(t *testing.T) {
	for _, c := range []struct {
		name    string
		cluster error
		fenced  bool
		want    time.Duration
	}{
		{"a fenced node", cluster.ErrUnavailable, true, joinTimeout},
		{"a node that is not fenced", cluster.ErrUnavailable, false, 0},
		{"a fenced host without Pacemaker", exec.ErrNotFound, true, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1"}, Now: time.Now})
				if c.fenced {
					marker := record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()}).NovaMarker()
					reason, _ := record.AppendMarker("an operator's reason", marker.DisabledReason())
					if err := cloud.SetService("compute-1", nova.Down(reason)); err != nil {
						t.Fatal(err)
					}
				}
				g := Gate{Host: "compute-1", Records: &store.Memory{}, Members: view{err: c.cluster},
					Nova: novasim.Direct{Cloud: cloud}, PollInterval: time.Second, Notify: func(string) {},
					Attest: func(context.Context, bool) error { return c.cluster }}
				began := time.Now()
				if err := g.Wait(t.Context()); err != nil || time.Since(began) != c.want {
					t.Errorf("Wait() = %v after %v, want nil after %v", err, time.Since(began), c.want)
				}
			})
		})
	}
}
