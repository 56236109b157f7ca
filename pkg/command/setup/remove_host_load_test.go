package setup

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestTheSourceOfAResizeLeavesOnlyAfterTheConfirmation(t *testing.T) {
	var elapsed atomic.Int64
	began := time.Now()
	cloud := novasim.New(novasim.Config{Hosts: []string{"n1", "n2"},
		Now: func() time.Time { return began.Add(time.Duration(elapsed.Load())) }})
	server := httptest.NewServer(api.New(cloud, api.Config{}))
	defer server.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	client, err := nova.Connect(nova.Options{AuthURL: server.URL + "/v3", Username: "admin", Password: "secret",
		ProjectName: "admin"})
	must(err)
	s := installed(t)
	refusalsAfter := func(d time.Duration) []Kind {
		elapsed.Add(int64(d))
		h := oldHost(s, "n1")
		h.Load, err = ReadLoad(t.Context(), client, "n1")
		must(err)
		return kinds(PlanHostRemoval(s, h).Proposal)
	}
	ids, err := cloud.AddInstances(novasim.Batch{Host: "n1"})
	must(err)

	must(cloud.Resize(ids[0], "n2", "req-user"))
	if got := refusalsAfter(2 * nova.MaxLiveMigrationAge); !slices.Equal(got, []Kind{HasMigrations}) {
		t.Errorf("before the confirmation: got %v, want %s", got, HasMigrations)
	}
	must(cloud.ConfirmResize(ids[0], "req-user"))
	if got := refusalsAfter(time.Minute); len(got) > 0 {
		t.Errorf("after the confirmation: got %v, want no refusal", got)
	}
}

func TestARemovalNamesAllThatIsInItsWay(t *testing.T) {
	server := func(host, state, task string) nova.Server {
		return nova.Server{ID: "ID", Name: "web", Host: host, VMState: state, TaskState: task}
	}
	move := func(m nova.Migration, s nova.Server) Load {
		m.ID, m.Instance = 7, s.ID
		return Load{Moves: []Move{{m, s}}}
	}
	var all Load
	for _, state := range strings.Fields("active stopped paused suspended rescued shelved error resized building") {
		all.Instances = append(all.Instances, server("n1", state, ""))
	}
	all.Instances = append(all.Instances, server("n1", "active", "deleting"), nova.Server{ID: "ID", Partial: true},
		nova.Server{ID: "ID", Name: "a\nb: run %s", VMState: "paused"})
	resize := nova.Migration{Source: "n1", Dest: "n2", Status: nova.StatusFinished}
	arrival := nova.Migration{Live: true, Source: "n2", Dest: "n1", Status: nova.StatusRunning}
	evacuation := nova.Migration{Evacuation: true, Source: "n2", Dest: "n1", Status: nova.StatusPreMigrating}
	confirmation := nova.Migration{Source: "n1", Dest: "n2", Status: nova.StatusConfirming}
	inbound := nova.Migration{Source: "n2", Dest: "n1", Status: nova.StatusFinished}
	resizedHere := move(inbound, server("n1", "resized", ""))
	resizedHere.Instances = []nova.Server{resizedHere.Moves[0].Server}

	var text strings.Builder
	s := installed(t)
	for _, c := range []struct {
		name             string
		load             Load
		isDown, isDelete bool
	}{
		{"instances", all, false, false},
		{"the destination of a resize, which is down", resizedHere, true, false},
		{"the source of a resize", move(resize, server("n2", "resized", "")), false, false},
		{"the same is down", move(resize, server("n2", "resized", "")), true, false},
		{"the instance was reset since", move(resize, server("n2", "active", "")), true, true},
		{"a confirmation is under way", move(confirmation, server("n2", "resized", "")), false, false},
		{"an instance arrives", move(arrival, server("n2", "active", "migrating")), false, false},
		{"an old evacuation", move(evacuation, server("n3", "active", "")), false, false},
		{"the same with --delete-service", move(evacuation, server("n3", "active", "")), true, true},
		{"its instance is on its source", move(evacuation, server("n2", "active", "")), true, true},
	} {
		h := oldHost(s, "n1")
		h.Load, h.Nova.Service.Up, h.DeletesService = c.load, !c.isDown, c.isDelete
		r := PlanHostRemoval(s, h)
		fmt.Fprintf(&text, "# %s. Refused: %v\n", c.name, r.Blocked())
		for _, p := range r.Problems {
			fmt.Fprintf(&text, "%s: %s\n", p.Kind, p.Text)
		}
		for _, left := range r.Left {
			if strings.Contains(left, "web") {
				fmt.Fprintf(&text, "leaves %s\n", left)
			}
		}
	}
	golden.Compare(t, "testdata/host_load.golden", text.String())
}
