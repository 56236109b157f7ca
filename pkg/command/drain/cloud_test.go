package drain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// In the simulated cloud, a migration copies for moveTime, and has ended landTime later. No step coincides with a poll.
const moveTime, landTime = 10*time.Second + 300*time.Millisecond, 2 * time.Second

// site is a cloud with the hosts a, b and c, which the real client reaches in simulated time. a is the source.
type site struct {
	*testing.T
	*novasim.Cloud
	api     *api.Server
	options Options
	fenced  []record.Stored
	windows []record.Disarmed
	// onRequest is called before the cloud gets a request.
	onRequest func(*http.Request)
	// planner is Plan, unless a test is on the way back.
	planner func(context.Context, Options) (*Drain, error)
	last    *Drain
	// causes are all that the last drain has shown.
	causes map[Cause]bool
	// said are the texts that it has shown of the instances with a stall, without repetitions.
	said []string
}

func simulate(t *testing.T, test func(s *site)) { simulateWith(t, novasim.Config{}, test) }

// simulateWith takes the times of the migrations, PostCopy and ErrsAfterRollback from a configuration.
func simulateWith(t *testing.T, cfg novasim.Config, test func(s *site)) {
	cfg.Hosts, cfg.MigrationLimit = []string{"a", "b", "c"}, 1
	cfg.MoveTime, cfg.LandTime = cmp.Or(cfg.MoveTime, moveTime), cmp.Or(cfg.LandTime, landTime)
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, planner: Plan, onRequest: func(*http.Request) {}, Cloud: novasim.New(cfg)}
		var surface api.Config
		if cfg.ErrsAfterRollback {
			surface.MaxMicroversion = "2.100"
		}
		s.api = api.New(s.Cloud, surface)
		pipe := api.NewPipe()
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.onRequest(r)
			s.api.ServeHTTP(w, r)
		})}
		go func() { _ = server.Serve(pipe) }()
		defer server.Close()
		client, err := nova.Connect(nova.Options{AuthURL: "http://127.0.0.1:5000/v3", Username: "admin", Password: "secret",
			ProjectName: "admin", Dial: pipe.Dial})
		s.must(err)
		s.options = Options{Parallel: 1, Timeout: 20 * time.Second, Nova: client, Hosts: []string{"a"},
			Drains: store.File{Path: filepath.Join(t.TempDir(), "records")}, Now: time.Now}
		s.options.Records = func(context.Context) ([]record.Stored, []record.Disarmed, error) { return s.fenced, s.windows, nil }
		test(s)
	})
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) is(what string, got, want any) {
	s.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.Errorf("%s: %v, want %v", what, got, want)
	}
}

// add makes instances, by default on a, and returns the ID of the first.
func (s *site) add(batch novasim.Batch) string {
	if batch.Host == "" {
		batch.Host = "a"
	}
	ids, err := s.AddInstances(batch)
	s.must(err)
	return ids[0]
}

func (s *site) after(d time.Duration, do func() error) {
	time.AfterFunc(d+time.Millisecond, func() { s.is("the result of a change", do(), nil) })
}

func (s *site) allowDown(selectors string) {
	var err error
	s.options.MayGoDown, err = rules.ParseSelectors(selectors)
	s.must(err)
}

func (s *site) withMonitors() {
	s.options.Witnesses = disks.Witnesses{Monitors: s.Monitors(), Hosts: []string{"a", "b", "c"}}
}

// replaceReport has a host's monitor answer with the result of report. It follows withMonitors.
func (s *site) replaceReport(host string, report func() (instancemonitor.Report, error)) {
	monitors := s.options.Witnesses.Monitors.(*novasim.Monitors)
	ask := monitors.OnReport
	monitors.OnReport = func(ctx context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
		if node.Host == host {
			return report()
		}
		return ask(ctx, node)
	}
}

func (s *site) addFault(f api.Fault) error {
	_, err := s.api.AddFault(f)
	return err
}

// states returns the state and the cause of each instance, in the order of their names.
func (s *site) states() string {
	var all []string
	for _, e := range slices.Concat(s.last.Report().Instances, s.last.Report().VolumeUsers) {
		all = append(all, strings.TrimSuffix(string(e.State)+":"+string(e.Cause), ":"))
	}
	return strings.Join(all, " ")
}

func (s *site) plan() string {
	s.Helper()
	var err error
	s.last, err = s.planner(s.Context(), s.options)
	s.must(err)
	return s.states()
}

func (s *site) drain(wantErr error, want string) {
	s.Helper()
	s.drainFor(time.Hour, wantErr, want)
}

// drainFor runs a drain, and interrupts it after a while.
func (s *site) drainFor(limit time.Duration, wantErr error, want string) {
	s.Helper()
	s.plan()
	ctx, cancel := context.WithTimeout(s.Context(), limit+time.Millisecond)
	defer cancel()
	s.causes, s.said = map[Cause]bool{}, nil
	err := s.last.Run(ctx, func(r Report) {
		for _, e := range r.Instances {
			s.causes[e.Cause] = true
			text := screen.Indented(string(e.State)+": "+e.Why, screen.Plain, screen.Terminal{Width: 100}) +
				screen.Indented(e.Choices, screen.Plain, screen.Terminal{Width: 100})
			if e.Stall != "" && !slices.Contains(s.said, text) {
				s.said = append(s.said, text)
			}
		}
	})
	if !errors.Is(err, wantErr) || s.states() != want {
		s.Fatalf("got %v and %q, want %v and %q\n%s", err, s.states(), wantErr, want,
			s.last.Report().ResultText(screen.Terminal{}))
	}
}

// records returns the status of each migration, oldest first.
func (s *site) records() (all []nova.Status) {
	for _, m := range s.Migrations("") {
		all = append(all, m.Status)
	}
	return all
}

func (s *site) actions(id string) (names []string) {
	actions, err := s.Actions(id, true)
	s.must(err)
	for _, a := range actions {
		names = append(names, a.Name)
	}
	return names
}

// share gives hosts one storage.
func (s *site) share(hosts ...string) {
	for _, host := range hosts {
		s.must(s.ChangeHost(host, novasim.HostChange{Storage: "nfs"}))
	}
}

func (s *site) declare(hosts ...string) {
	s.SetAggregate(nova.Aggregate{Name: "nfs", Hosts: hosts, Metadata: map[string]string{rules.SharedDisks: "true"}})
}

// routes returns the destination and the status of each migration, oldest first.
func (s *site) routes() (all []string) {
	for _, m := range s.Migrations("") {
		all = append(all, m.Dest+":"+string(m.Status))
	}
	return all
}
