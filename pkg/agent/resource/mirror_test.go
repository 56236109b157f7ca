package resource

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestWhatBecomesOfTheAttribute(t *testing.T) {
	now := time.Unix(1772334000, 0)
	view := cluster.View{Quorum: true, Supervisors: map[string]bool{"ctl1": true, "ctl2": true},
		Nodes: map[string]cluster.Node{
			"ctl1": {Online: true}, "ctl2": {Online: true}, "ctl3": {Online: true}, "ctl4": {}, "ctl5": {Unclean: true}}}
	at := func(node string, ago time.Duration) string { return inProgressValue(node, now.Add(-ago)) }
	for _, c := range []struct {
		name string
		host mirroredHost
		want attributeAction
	}{
		{"nobody has said anything", mirroredHost{}, doNothing},
		{"a request of fence_compute or of a person", mirroredHost{value: "yes"}, recordHost},
		{"a host of long ago", mirroredHost{value: "no"}, doNothing},
		{"some other text", mirroredHost{value: "perhaps"}, doNothing},
		{"a host that was recorded", mirroredHost{recorded: true, unfinished: true}, writeInProgress},
		{"a request that was recorded", mirroredHost{value: "yes", recorded: true, unfinished: true}, writeInProgress},
		{"a host that is fenced again", mirroredHost{value: "no", recorded: true, unfinished: true}, writeInProgress},
		{"a host that is being evacuated", mirroredHost{value: at("ctl1", 10*time.Second), recorded: true,
			unfinished: true}, doNothing},
		{"before an older agent believes that we are dead",
			mirroredHost{value: at("ctl1", 21*time.Second), recorded: true, unfinished: true}, writeInProgress},
		{"a host that is evacuated", mirroredHost{value: at("ctl1", 10*time.Second), recorded: true}, writeFinished},
		{"and that was said", mirroredHost{value: "no", recorded: true}, doNothing},
		{"fence_compute fenced it again after that", mirroredHost{value: "yes", recorded: true}, recordHost},
		{"a host that was let in since the last look", mirroredHost{value: at("ctl1", 10*time.Second), returned: true},
			writeFinished},
		{"an older agent is at work elsewhere", mirroredHost{value: at("ctl2", 10*time.Second)}, awaitAgent},
		{"for long", mirroredHost{value: at("ctl2", time.Hour)}, awaitAgent},
		{"it was stopped", mirroredHost{value: at("ctl3", time.Second)}, recordHost},
		{"its node was fenced", mirroredHost{value: at("ctl4", time.Second)}, recordHost},
		{"its node is to be fenced", mirroredHost{value: at("ctl5", time.Second)}, awaitAgent},
		{"it was replaced by this very process", mirroredHost{value: at("ctl1", time.Second)}, recordHost},
		{"it wrote a longer name of its node", mirroredHost{value: at("ctl3.example.org", time.Second)}, recordHost},
		{"nobody knows its node", mirroredHost{value: at("ctl9", 9*time.Minute)}, awaitAgent},
		{"nobody knows its node, and its monitor was ended", mirroredHost{value: at("ctl9", 11*time.Minute)}, recordHost},
	} {
		if got := mirrorAction(c.host, "ctl1", view, now); got != c.want {
			t.Errorf("%s: %d, expected %d", c.name, got, c.want)
		}
	}
}

// attributes are the cluster's values of the node attribute.
type attributes struct {
	mu     sync.Mutex
	values map[string]string
	said   []string // the values set for compute-1, without times
	asked  int      // the number of calls of Values
}

func (a *attributes) Values(context.Context) (map[string]string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asked++
	return maps.Clone(a.values), nil
}

func (a *attributes) Set(_ context.Context, node, value string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.values[node] = value
	if by, _, begun := parseInProgress(value); begun {
		value = by
	}
	if node == "compute-1" && (len(a.said) == 0 || a.said[len(a.said)-1] != value) {
		a.said = append(a.said, value)
	}
	return nil
}

type members struct{ view cluster.View }

func (m members) View(context.Context) (cluster.View, error) { return m.view, nil }
func (m members) Quorum(context.Context) (bool, error)       { return m.view.Quorum, nil }

func (a *attributes) heard() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.said)
}

// slowRecords confirms a new record late, so that a supervisor acts on it before its writer can go on.
type slowRecords struct{ store.Records }

func (s slowRecords) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	defer time.Sleep(5 * time.Second)
	return s.Records.Create(ctx, r)
}

// TestWhatAnAgentOfBeforeHasHalfDoneIsFinished has nova-evac replace the older agents in the middle of
// an evacuation: fence_compute has fenced the host, and NovaEvacuate has sent half of its instances.
func TestWhatAnAgentOfBeforeHasHalfDoneIsFinished(t *testing.T) {
	for name, value := range map[string]string{
		"nobody has begun":           "yes",
		"NovaEvacuate was replaced":  "ctl1@1",
		"it has failed half-way":     "yes",
		"it was stopped on its node": "ctl2@1",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2", "compute-3"},
					RebuildTime: 20 * time.Second, Now: time.Now,
					Instances: []novasim.Batch{{Host: "compute-1", Count: 20}}})
				direct := novasim.Direct{Cloud: cloud}
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Minute)
				// The host dies, as fence_compute leaves it in Nova. Then
				// NovaEvacuate sends the instances one after another.
				must(cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				services, err := direct.Services(t.Context())
				must(err)
				at := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == "compute-1" })
				must(direct.ForceDown(t.Context(), services[at], ""))
				disabled := "disabled"
				must(cloud.SetService("compute-1", nova.ServiceChange{Status: &disabled}))
				if name != "nobody has begun" {
					servers, err := direct.Servers(t.Context(), "compute-1")
					must(err)
					for _, s := range servers[:10] {
						must(direct.Evacuate(t.Context(), s.ID, ""))
						time.Sleep(time.Second)
					}
					// The agent was killed while its request for this instance was on the way to Nova, which is slow.
					time.AfterFunc(15*time.Second,
						func() { _ = direct.Evacuate(context.WithoutCancel(t.Context()), servers[10].ID, "") })
				}

				view := cluster.View{Quorum: true, Supervisors: map[string]bool{"ctl1": true},
					Nodes: map[string]cluster.Node{"ctl1": {Online: true}, "ctl2": {Online: true}}}
				logger, _ := logtest.NewNullLogger()
				log, records := logrus.NewEntry(logger), &store.Memory{}
				s := supervisor.New(supervisor.Options{
					Policy:  settings.DefaultPolicy,
					Without: supervisor.Forecasting | supervisor.ProbingAddresses,
					Owner:   "ctl1", Records: records, Members: members{view}, Nova: direct, Now: time.Now, Log: log})
				a := &attributes{values: map[string]string{"compute-1": value}}
				m := Mirror{Node: "ctl1", Attributes: a, Members: members{view}, Log: log,
					Manual: operator.ManualEvacuation{Nova: direct, Records: slowRecords{records}, Now: time.Now}}
				ctx, cancel := context.WithCancel(t.Context())
				var running sync.WaitGroup
				running.Go(func() { _ = s.Run(ctx) })
				running.Go(func() { m.Run(ctx) })
				for deadline := time.Now().Add(10 * time.Minute); time.Now().Before(deadline) &&
					!slices.Contains(a.heard(), "no"); time.Sleep(time.Second) {
				}
				cancel()
				running.Wait()

				if diff := slices.Compare(a.heard(), []string{"ctl1", "no"}); diff != 0 {
					t.Errorf("the attribute was %v", a.heard())
				}
				if h := cloud.State().Hosts[0]; !strings.HasPrefix(h.DisabledReason, record.ReasonPrefix) {
					t.Errorf("nobody will enable it: %+v", h)
				}
				report := cloud.Report()
				if len(report.Breaches) > 0 || report.MostAccepted != 1 || report.Running != 20 ||
					report.OnHost["compute-1"] != 0 {
					t.Errorf("%+v", report)
				}
			})
		})
	}
}

// readOnlyNova refuses to force a service down.
type readOnlyNova struct{ novasim.Direct }

func (readOnlyNova) ForceDown(context.Context, nova.Service, string) error { return nova.ErrRefused }

func TestOnlyAServiceThatAnOlderAgentHasDisabledIsAdopted(t *testing.T) {
	fenced := nova.ServiceChange{ForcedDown: new(true), Status: new("disabled")}
	for name, c := range map[string]struct {
		attributeOf string
		service     nova.ServiceChange
		readOnly    bool
		reason      string
		records     int
	}{
		"fenced":                  {"compute-1.example", fenced, false, adoptedReason, 1},
		"under its short name":    {"compute-1", fenced, false, adoptedReason, 1},
		"with an operator's note": {"compute-1", nova.Down("bad fan"), false, "bad fan", 1},
		"disabled, and running":   {"compute-1", nova.ServiceChange{Status: new("disabled")}, false, "", 0},
		"Nova refuses the change": {"compute-1", fenced, true, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1.example"}, Now: time.Now})
				if err := cloud.SetService("compute-1.example", c.service); err != nil {
					t.Fatal(err)
				}
				logger, _ := logtest.NewNullLogger()
				direct, records := novasim.Direct{Cloud: cloud}, &store.Memory{}
				m := Mirror{Node: "ctl1", Attributes: &attributes{values: map[string]string{c.attributeOf: "yes"}},
					Members: members{cluster.View{Quorum: true}}, Log: logrus.NewEntry(logger),
					Manual: operator.ManualEvacuation{Nova: direct, Records: records, Now: time.Now}}
				if c.readOnly {
					m.Manual.Nova = readOnlyNova{direct}
				}
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				m.Run(ctx)

				all, err := records.Query(t.Context())
				if reason := cloud.State().Hosts[0].DisabledReason; err != nil || reason != c.reason || len(all) != c.records {
					t.Errorf("reason %q and %d records (%v), expected %q and %d", reason, len(all), err, c.reason, c.records)
				}
			})
		})
	}
}

func TestARequestWaitsWhileItIsNotClearWhichHostARecordIsOf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		direct := novasim.Direct{Cloud: novasim.New(novasim.Config{Hosts: []string{"compute-1.a", "compute-1.b"},
			Now: time.Now})}
		services, err := direct.Services(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := direct.ForceDown(t.Context(), services[0], ""); err != nil {
			t.Fatal(err)
		}
		logger, said := logtest.NewNullLogger()
		records := &store.Memory{}
		m := Mirror{Node: "ctl1", Attributes: &attributes{values: map[string]string{services[0].Host: "yes"}},
			Members: members{cluster.View{Quorum: true}},
			Log:     logrus.NewEntry(logger), Manual: operator.ManualEvacuation{Nova: direct, Records: records, Now: time.Now}}
		stored, err := records.Create(t.Context(), record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()}))
		if err != nil {
			t.Fatal(err)
		}
		count := func() int {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			m.Run(ctx)
			all, _ := records.Query(t.Context())
			return len(all)
		}
		if n := count(); n != 1 || len(said.AllEntries()) != 1 {
			t.Errorf("%d records, said %v", n, said.AllEntries())
		}
		if err := records.Delete(t.Context(), stored); err != nil {
			t.Fatal(err)
		}
		if all, _ := records.Query(t.Context()); len(all) != 0 || count() != 1 {
			t.Error("the request is not taken when that is over")
		}
	})
}

func TestWhereNothingIsGoingOnItLooksSeldom(t *testing.T) {
	for value, most := range map[string]int{"": 6, "no": 6, "yes": 30, "ctl2@1": 30} {
		synctest.Test(t, func(t *testing.T) {
			direct := novasim.Direct{Cloud: novasim.New(novasim.Config{Hosts: []string{"compute-1"}, Now: time.Now})}
			logger, _ := logtest.NewNullLogger()
			a := &attributes{values: map[string]string{"compute-1": value}}
			view := cluster.View{Quorum: true, Supervisors: map[string]bool{"ctl2": true},
				Nodes: map[string]cluster.Node{"ctl2": {Online: true}}}
			m := Mirror{Node: "ctl1", Attributes: a, Members: members{view}, Log: logrus.NewEntry(logger),
				Manual: operator.ManualEvacuation{Nova: direct, Records: &store.Memory{}, Now: time.Now}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute-time.Second)
			defer cancel()
			m.Run(ctx)
			if a.asked != most {
				t.Errorf("with the attribute %q it looked %d times in a minute, expected %d", value, a.asked, most)
			}
		})
	}
}
