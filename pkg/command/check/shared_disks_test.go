package check

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestTheMonitorsShowWhoSharesDisks(t *testing.T) {
	const shared, local = "fine disks shared", "fine disks local"
	for name, c := range map[string]struct {
		// storages are groups of the hosts' numbers. The first one has an old mark of the host left.
		storages, left string
		isDeclared     bool
		want           []string
	}{
		"nothing is declared":    {"123", "", false, []string{shared}},
		"all is declared":        {"123", "", true, []string{shared}},
		"a declaration is false": {"12 3", "", true, []string{"warning disks not-shared", shared, local}},
		"a mount is lost":        {"12 3", "3", false, []string{"warning disks storage-lost", shared, local}},
		"the disks are local":    {"1 2 3", "", false, []string{"warning disks not-chosen", local}},
	} {
		t.Run(name, func(t *testing.T) {
			f, reports := sound(t, nil), disks.Reports{}
			f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
			for n, storage := range strings.Fields(c.storages) {
				seen := map[string]time.Time{}
				if n == 0 && c.left != "" {
					seen["compute-"+c.left] = noon.Add(-time.Hour)
				}
				for _, number := range storage {
					host := "compute-" + string(number)
					seen[host] = noon
					reports[host] = disks.Report{Answers: true, Marks: instancemonitor.Marks{
						Written: noon, Seen: seen,
						Storage: instancemonitor.Storage{Host: host, Kind: instancemonitor.Ceph, Name: "vms"}}}
				}
			}
			if c.isDeclared {
				f.Cloud.Aggregates.Value = []nova.Aggregate{{Hosts: []string{"compute-1", "compute-2", "compute-3"},
					Metadata: map[string]string{rules.SharedDisks: "true"}}}
			}
			ask := func(
				_ context.Context, host string, q instancemonitor.DiskQuestion,
			) (instancemonitor.DiskAnswer, error) {
				return instancemonitor.DiskAnswer{Storage: reports[host].Marks.Storage,
					Mark: noon, Found: q.Instances}, nil
			}
			f.Monitors = &InstanceMonitors{Marks: reports}
			f.Cloud.QueryDisks(t.Context(), nil, f.Supervisor.Policy.Rules, &novasim.Monitors{OnDisks: ask}, reports)
			var got []string
			for _, finding := range Findings(f) {
				if finding.Topic == Disks {
					got = append(got, brief(finding))
					readable(t, finding)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("findings: got %q, want %q", got, c.want)
			}
		})
	}
}

func TestDisksThatWereSharedWouldWaitWhileNoMonitorAnswers(t *testing.T) {
	for _, localDisks := range []string{"", rules.Leave, rules.Evacuate} {
		f := sound(t, nil)
		f.Supervisor.Policy.Rules.LocalDisks = localDisks
		f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
		f.Cloud.KnownSharing = disks.KnownOf([]string{"compute-1", "compute-2"})
		f.Cloud.QueryDisks(t.Context(), nil, f.Supervisor.Policy.Rules, nil, nil)
		var got []string
		for _, finding := range Findings(f) {
			if finding.Topic == Disks {
				got = append(got, brief(finding))
			}
		}
		if want := []string{"warning disks unreachable"}; !slices.Equal(got, want) {
			t.Errorf("local_disks=%s: got the findings %q, want %q", localDisks, got, want)
		}
	}
}
