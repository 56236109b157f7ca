package check

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/test/novasim"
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

func TestWhichNodesMonitorsAreAsked(t *testing.T) {
	f := sound(t, edits{`<nvpair name="server" value="10.77.0.102"`,
		`<nvpair name="port" value="4000"/><nvpair name="server" value="2001:db8::2"`})
	f.Cluster.View.Nodes["compute-3"] = cluster.Node{Remote: true}
	f.Cloud.Services.Value = append(f.Cloud.Services.Value,
		nova.Service{ID: "ctl1", Host: "ctl1.example.org", Up: true, Updated: noon})
	first, second := f.Cloud.Services.Value[0].Host, f.Cloud.Services.Value[1].Host
	want := []instancemonitor.Node{
		{Name: "compute-1", Connection: "10.77.0.101:3121", Host: first},
		{Name: "compute-2", Connection: "[2001:db8::2]:4000", Host: second},
		{Name: "ctl1", Host: "ctl1.example.org"},
	}
	if diff := cmp.Diff(want, connectedNodes(f)); diff != "" {
		t.Error(diff)
	}

	f.Cloud, want[0].Host, want[1].Host = &Cloud{}, "", ""
	if diff := cmp.Diff(want[:2], connectedNodes(f)); diff != "" {
		t.Errorf("without Nova: %s", diff)
	}
}

func TestMonitorsAreAskedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		meeting := make(chan struct{})
		monitors := &novasim.Monitors{}
		monitors.OnReport = func(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
			switch node.Name {
			case "no libvirt":
				return instancemonitor.Report{LibvirtError: "no socket", PanicLog: instancemonitor.LogsPanics}, nil
			case "another key":
				return instancemonitor.Report{}, instancemonitor.ErrOtherKey
			}
			select { // each of the other two answers only while the other is being asked
			case meeting <- struct{}{}:
			case <-meeting:
			}
			return instancemonitor.Report{}, nil
		}
		nodes := []instancemonitor.Node{{Name: "first"}, {Name: "second"}, {Name: "no libvirt"}, {Name: "another key"}}
		got := queryReports(t.Context(), monitors.Connect(instancemonitor.Among(nodes)), nodes)
		for node, want := range map[string]error{"first": nil, "second": nil, "no libvirt": libvirtError("no socket"),
			"another key": instancemonitor.ErrOtherKey} {
			if err, asked := got.Errs[node]; !asked || !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", node, err, want)
			}
		}
		logs := map[string]instancemonitor.PanicLog{"first": "", "second": "", "no libvirt": instancemonitor.LogsPanics}
		if diff := cmp.Diff(logs, got.PanicLogs); diff != "" {
			t.Error(diff)
		}
	})
}

func TestNoMonitorIsAskedWithoutAKey(t *testing.T) {
	var f Facts
	monitors := f.queryMonitors(t.Context(), filepath.Join(t.TempDir(), "authkey"))
	if monitors != nil || !errors.Is(f.Monitors.KeyErr, os.ErrNotExist) || len(f.Monitors.Errs) > 0 {
		t.Errorf("got the client %v, and %+v", monitors, f.Monitors)
	}
}

func TestAHostThatIsNotListedHasNoAddressInNova(t *testing.T) {
	listed := listedHypervisors{{Host: "a", Address: "192.0.2.1"}, {Host: "b", Address: "192.0.2.2"}}
	for host, want := range map[string]string{"b": "192.0.2.2", "c": ""} {
		if got, err := listed.Hypervisor(t.Context(), host); err != nil || got.Address != want {
			t.Errorf("%s: got %q (%v), want %q", host, got.Address, err, want)
		}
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
