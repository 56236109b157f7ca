package api

import (
	"context"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// evacuated returns an instance with a defect that has just arrived from compute-1.
func (s *sim) evacuated(d novasim.Defect) string {
	s.t.Helper()
	ids, err := s.cloud.AddInstances(novasim.Batch{Host: "compute-1", Defect: d, DataVolume: true})
	if err != nil {
		s.t.Fatal(err)
	}
	s.host("compute-1", novasim.HostChange{Power: "off"})
	s.pass(2 * time.Minute)
	if err := s.cloud.Evacuate(ids[0], "compute-2", false, "req-1"); err != nil {
		s.t.Fatal(err)
	}
	s.pass(20 * time.Second)
	return ids[0]
}

func (s *sim) client() *nova.Client {
	s.t.Helper()
	server := httptest.NewServer(s.server)
	s.t.Cleanup(server.Close)
	client, err := nova.Connect(nova.Options{AuthURL: server.URL + "/v3", Username: "admin", Password: "secret",
		ProjectName: "admin", Timeout: time.Minute})
	if err != nil {
		s.t.Fatal(err)
	}
	return client
}

// expectCause probes an instance through each of the clouds.
func expectCause(t *testing.T, id string, want verify.Cause, clouds ...verify.API) {
	t.Helper()
	for _, cloud := range clouds {
		if got := verify.Assess(*verify.Probe(context.Background(), cloud, []string{id}, time.Now)[id], "compute-1"); got.Cause != want {
			t.Errorf("%T: %+v, want the cause %q", cloud, got, want)
		}
	}
}

func TestDefectsShowUntilTheyAreMended(t *testing.T) {
	for defect, want := range map[novasim.Defect]verify.Cause{
		"": "", novasim.PortDisabled: "", novasim.DiskLocked: verify.NoWrites, novasim.NeverWrites: verify.NoWrites,
		novasim.PortUnbound: verify.PortUnbound, novasim.PortDown: verify.PortDown,
		novasim.VolumeDetached: verify.VolumeDetached, novasim.VolumeElsewhere: verify.VolumeElsewhere,
	} {
		t.Run(string(defect), func(t *testing.T) {
			s := newSim(t, nil)
			id, client, direct := s.evacuated(defect), s.client(), novasim.Direct{Cloud: s.cloud}
			expectCause(t, id, want, client, direct)
			if n := s.server.Requests().Counts; n["diagnostics"] != 1 || n["ports"] != 1 || n["volumes"] != 1 {
				t.Errorf("requests: %v", n)
			}
			if err := s.cloud.SetDefect(id, ""); err != nil {
				t.Fatal(err)
			}
			expectCause(t, id, "", client, direct)
		})
	}
}

func TestDiagnosticsOfABootingGuestOnAHostWithoutUplink(t *testing.T) {
	s := newSim(t, func(c *novasim.Config, _ *Config) { c.GuestBootTime = time.Minute })
	connected := false
	s.host("compute-2", novasim.HostChange{Uplink: &connected})
	id, client := s.evacuated(""), s.client()
	got, err := client.Diagnostics(context.Background(), id)
	want := nova.Diagnostics{Running: true, Disks: 1, NICs: []nova.NIC{{Counted: true, ReceivedPackets: 5, ReceivedBytes: 210}}}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Error(err, diff)
	}
	s.pass(time.Minute)
	expectCause(t, id, verify.NoPackets, client)
	connected = true
	s.host("compute-2", novasim.HostChange{Uplink: &connected})
	expectCause(t, id, "", client)
}

func TestEvidenceCanBeMissingOrForbidden(t *testing.T) {
	s := newSim(t, nil)
	id := s.evacuated("")
	for service, want := range map[string]verify.Cause{"network": verify.NoNeutron, "volumev3": verify.NoCinder} {
		s.server.SetMissing(service)
		expectCause(t, id, want, s.client())
	}
	s.server.SetMissing()
	if _, err := s.server.AddFault(Fault{Match: Match{Kind: "diagnostics"}, Status: 403}); err != nil {
		t.Fatal(err)
	}
	expectCause(t, id, verify.NoDiagnostics, s.client())
}
