package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/fence"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/status"
)

func TestStatusNamesHostsThatAreAskedBeforeTheirPowerIsCut(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	note := fence.GracePeriod{Hosts: 5, Since: now.Add(-10 * time.Second), Until: now.Add(80 * time.Second)}.String()
	hosts := fence.GracePeriodHosts(map[string]string{cluster.KeyOf("compute-2"): note,
		cluster.KeyOf("compute-1"): note,
		"compute-3":                "", "compute-4": "5/1/2"}, now)
	if len(hosts) != 2 || hosts[0].Host != "compute-1" || hosts[0].Phase != status.Asked {
		t.Fatalf("%+v", hosts)
	}
	table := status.Table(hosts, status.Viewer{Width: 80, Now: now})
	said := strings.Join(strings.Fields(table), " ")
	for _, part := range []string{"asked", "together with 4 other hosts", "until 2026-03-01T03:01:20Z",
		"recovers nothing else", "nova-evac host --fence compute-1"} {
		if !strings.Contains(said, part) {
			t.Errorf("%s is not in\n%s", part, table)
		}
	}
	if strings.Contains(said, "waiting for: It") {
		t.Errorf("a whole sentence is waited for:\n%s", table)
	}

	var out bytes.Buffer
	show := lineRenderer(&out)
	show(hosts[:1], nil, false)
	show([]status.Host{}, nil, false)
	if lines := strings.Split(out.String(), "\n"); len(lines) != 3 ||
		!strings.HasPrefix(lines[0], "compute-1: asked. It became") || !strings.Contains(lines[1], "it is reachable again") {
		t.Errorf("%q", lines)
	}
}
