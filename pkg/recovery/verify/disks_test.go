package verify

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestDiskJudge(t *testing.T) {
	image := nova.Server{FromImage: true}
	flavored := func(value string) nova.Server {
		return nova.Server{FromImage: true, ExtraSpecs: map[string]string{rules.LocalDisks: value}}
	}
	for name, c := range map[string]struct {
		server            nova.Server
		site              string
		declared, givenUp bool
		want              Disk
	}{
		"only volumes":      {want: DiskKept},
		"volumes, given up": {givenUp: true, want: DiskKept},
		"an image":          {server: image, want: DiskAtRisk},
		"an ephemeral disk": {server: nova.Server{Ephemeral: true}, want: DiskAtRisk},
		"a root volume": {server: nova.Server{FromImage: true, Volumes: []string{"v"}, RootDevice: "vda"},
			want: DiskKept},
		"another volume":       {server: nova.Server{FromImage: true, Volumes: []string{"v"}}, want: DiskAtRisk},
		"declared":             {server: image, declared: true, want: DiskKept},
		"declared, given up":   {server: image, declared: true, givenUp: true, want: DiskAtRisk},
		"the site evacuates":   {server: image, site: rules.Evacuate, want: DiskAccepted},
		"the flavor evacuates": {server: flavored(rules.Evacuate), site: rules.Leave, want: DiskAccepted},
		"the flavor leaves":    {server: flavored(rules.Leave), site: rules.Evacuate, givenUp: true, want: DiskAtRisk},
	} {
		cloud := &oneInstance{aggregates: []nova.Aggregate{{Hosts: []string{"old"},
			Metadata: map[string]string{rules.SharedDisks: fmt.Sprint(c.declared)}}}}
		judge := DiskJudge{API: cloud, Rules: rules.Set{LocalDisks: c.site}}
		if got, err := judge.Of(t.Context(), Source{"old", c.givenUp}, c.server); got != c.want || err != nil {
			t.Errorf("%s: got %q, want %q (%v)", name, got, c.want, err)
		}
	}
}

func TestADiskIsJudgedAfterItsVerificationIfNovaHasFailed(t *testing.T) {
	cloud := &oneInstance{Evidence: healthy(), aggregatesErr: errors.New("timeout")}
	cloud.Evidence.Server.FromImage = true
	tracker := Tracker{Nova: cloud, Timeout: usualTimeout, Now: func() time.Time { return t0 }}
	tracker.Track(Verification{Host: "c1", Source: "old", Since: t0})
	tracker.Poll(t.Context(), []string{"c1"}, 0)
	if v := tracker.Get("c1"); v.Count(Working) != 1 || !v.HasUnjudgedDisks() {
		t.Fatalf("without aggregates: %s", v.Encode())
	}
	cloud.aggregatesErr, cloud.Evidence.Server.Volumes = nil, nil
	tracker.Poll(t.Context(), []string{"c1"}, 0)
	if v := tracker.Get("c1"); len(v.DiskWarnings()) != 1 {
		t.Errorf("with them: %s", v.Encode())
	}
}

func TestDiskWarningsAreStoredWithinTheirShare(t *testing.T) {
	const hosts, instances = 50, 200
	v := Verification{Host: "c1", Source: "old", Since: t0}.Among(hosts)
	for n := range instances {
		v.Results = append(v.Results, Result{Evacuation: n + 1, State: Working, Disk: DiskAtRisk,
			Instance: fmt.Sprintf("%036d", n), Name: strings.Repeat("n", 255), Host: "compute-100"})
	}
	stored, err := Parse("c1", v.Encode())
	if size := len(v.Encode()); err != nil || size > maxDetails/hosts+5*instances {
		t.Fatalf("%d bytes: %v", size, err)
	}
	if warnings := stored.DiskWarnings(); len(warnings) != instances || warnings[0].Instance == "" || v.Adds(stored) {
		t.Errorf("stored: %s", stored.Encode())
	}
	older, _ := Parse("c1", v.Encode()[:strings.Index(v.Encode(), " "+diskKey)]) // as an older version rewrites it
	if merged := v.Merge(older); len(merged.DiskWarnings()) != instances || !merged.Adds(older) {
		t.Errorf("after an older version's write: %s", merged.Encode())
	}
	if merged := v.Merge(stored.Dismiss()); len(merged.DiskWarnings()) > 0 || len(merged.ReplacedDisks()) != instances {
		t.Errorf("after a dismissal: %s", merged.Encode())
	}
}
