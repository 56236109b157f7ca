package check

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

func TestMonitors(t *testing.T) {
	restarts, err := rules.ParseRestarts("restart all")
	if err != nil {
		t.Fatal(err)
	}
	answers := func(errs ...error) *InstanceMonitors {
		return &InstanceMonitors{Errs: map[string]error{"compute-1": errs[0], "compute-2": errs[1], "compute-3": errs[2]}}
	}
	refused, silent := instancemonitor.ErrRefused, instancemonitor.ErrSilent
	const warning, fine = "warning instance-monitor ", "fine instance-monitor "
	for _, c := range []struct {
		name     string
		monitors *InstanceMonitors // nil: instance_monitor is off
		restarts rules.Restarts
		want     []string
		says     string // a part of the first finding
	}{
		{"it is off", nil, nil, []string{"hint instance-monitor "}, "--set instance_monitor=yes"},
		{"rules without it", nil, restarts, []string{warning + "restart_rules"}, "--set instance_monitor=yes"},
		{"all answer", answers(nil, nil, nil), nil, []string{fine}, "on 3 hosts"},
		{"one does not run", answers(nil, refused, nil), nil, []string{warning + "compute-2", fine}, "systemctl enable --now"},
		{"a firewall drops all", answers(silent, silent, silent), nil, []string{warning}, "on compute-1, compute-2, compute-3"},
		{"another key", answers(instancemonitor.ErrOtherKey, nil, nil), nil, []string{warning + "compute-1", fine}, "authkey"},
		{"libvirt fails in two ways", answers(nil, libvirtError("no\nsocket"), libvirtError("no answer")), nil,
			[]string{warning, fine}, "The error of compute-2: no; socket -> check libvirtd"},
		{"another program has the port", answers(errors.New("not TLS"), nil, nil), nil,
			[]string{warning + "compute-1", fine}, "not TLS -> check the host's address"},
		{"two causes", answers(silent, refused, silent), nil, []string{warning + "compute-2", warning}, "does not run"},
		{"by default, none runs", answers(refused, refused, silent), nil,
			[]string{"hint instance-monitor "}, "enable --now"},
		{"by default, one runs", answers(refused, refused, nil), nil, []string{warning, fine}, "does not run"},
		{"by default, no key", &InstanceMonitors{KeyErr: os.ErrNotExist}, nil,
			[]string{"hint instance-monitor "}, "key"},
		{"no key here", &InstanceMonitors{KeyErr: os.ErrPermission}, nil, []string{warning}, "permission denied -> run"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := sound(t, nil)
			f.Monitors, f.Supervisor.InstanceMonitor, f.Supervisor.Policy.Rules.Restarts = c.monitors, c.monitors != nil, c.restarts
			f.Supervisor.InstanceMonitorIsSet = !strings.HasPrefix(c.name, "by default")
			var got []string
			for _, finding := range Findings(f) {
				if finding.Topic != Monitors {
					continue
				}
				if text := finding.Found + " -> " + finding.Remedy; got == nil && !strings.Contains(text, c.says) {
					t.Errorf("no %q in: %s", c.says, text)
				}
				got = append(got, brief(finding))
				readable(t, finding)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}

func TestWhereMonitorsAreAsked(t *testing.T) {
	f := sound(t, edits{`<nvpair name="server" value="10.77.0.102"`,
		`<nvpair name="port" value="4000"/><nvpair name="server" value="2001:db8::2"`})
	f.Cluster.View.Nodes["compute-3"] = cluster.Node{Remote: true}
	// Two controllers also compute, and one has no usable address in Nova. A connection's address precedes Nova's.
	for _, host := range []string{"ctl1.example.org", "ctl2"} {
		f.Cloud.Services.Value = append(f.Cloud.Services.Value, nova.Service{ID: host, Host: host, Up: true, Updated: noon})
	}
	f.Cloud.Placement.Value.Hypervisors = []nova.Hypervisor{
		{Host: "compute-1", Address: "192.0.2.101"}, {Host: "ctl1.example.org", Address: "192.0.2.11"},
		{Host: "ctl2", Address: "127.0.0.1"},
	}
	want := map[string]string{"compute-1": "10.77.0.101:3122", "compute-2": "[2001:db8::2]:3122",
		"ctl1": "192.0.2.11:3122", "ctl2": "ctl2:3122"}
	if diff := cmp.Diff(want, monitorAddresses(f)); diff != "" {
		t.Error(diff)
	}

	f.Cloud = &Cloud{}
	delete(want, "ctl1")
	delete(want, "ctl2")
	if diff := cmp.Diff(want, monitorAddresses(f)); diff != "" {
		t.Errorf("without Nova: %s", diff)
	}
}

func writeKey(t *testing.T, letter string) string {
	path := filepath.Join(t.TempDir(), "authkey")
	if err := os.WriteFile(path, []byte(strings.Repeat(letter, 64)), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// serveMonitor runs a monitor until the test ends, and returns its address. query stands in for libvirt.
func serveMonitor(t *testing.T, keyFile string, query func(context.Context) error) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := monitor.Server{KeyFile: keyFile, Log: logrus.NewEntry(logrus.New()),
		Domains: func(ctx context.Context) ([]instancemonitor.Domain, error) { return nil, query(ctx) }}
	var running sync.WaitGroup
	running.Go(func() {
		if err := server.Serve(t.Context(), listener); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	return listener.Addr().String()
}

func TestMonitorsAreAskedAtOnce(t *testing.T) {
	key := writeKey(t, "a")
	// Each of these two answers only while the other is being asked.
	meeting := make(chan struct{})
	meet := func(ctx context.Context) error {
		select {
		case meeting <- struct{}{}:
		case <-meeting:
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	addresses := map[string]string{
		"first": serveMonitor(t, key, meet), "second": serveMonitor(t, key, meet),
		"no libvirt":  serveMonitor(t, key, func(context.Context) error { return errors.New("no socket") }),
		"another key": serveMonitor(t, writeKey(t, "b"), meet),
	}
	got, _ := askMonitors(t.Context(), key, addresses, nil)
	for node, want := range map[string]error{"first": nil, "second": nil, "no libvirt": libvirtError("no socket"),
		"another key": instancemonitor.ErrOtherKey} {
		if err, asked := got.Errs[node]; !asked || !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", node, err, want)
		}
	}

	got, _ = askMonitors(t.Context(), key+".missing", addresses, nil)
	if !errors.Is(got.KeyErr, os.ErrNotExist) || len(got.Errs) > 0 {
		t.Errorf("without a key: %+v", got)
	}
}

func TestTheInstancesOfRestartRulesAreCounted(t *testing.T) {
	for text, want := range map[string]struct {
		severity Severity
		found    string
	}{
		"restart metadata:HA=true": {Fine, "1 of 2 instances for a restart after a crash: db"},
		"restart metadata:ha=true": {Hint, "0 of 2"},
		"restart image:ha":         {Hint, "failed for 1 more"},
	} {
		f := cloudOf("a", "b")
		f.Cloud.boot("a", "db", 1, 1).Metadata = specs{"HA": "True"}
		f.Cloud.boot("b", "web", 1, 1).Image = "unreadable"
		f.Supervisor.InstanceMonitor = true
		f.Supervisor.Policy.Rules.Restarts, _ = rules.ParseRestarts(text)
		got := slices.DeleteFunc(Findings(*f), func(f Finding) bool { return f.Topic != Monitors })
		if len(got) != 1 || got[0].Severity != want.severity || !strings.Contains(got[0].Found, want.found) {
			t.Fatalf("%s: %+v", text, got)
		}
		readable(t, got[0])
	}
}
