package monitor

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

var defined = time.Date(2027, 1, 5, 14, 0, 7, 0, time.UTC)

func TestAMonitorTakesRequestsForGuests(t *testing.T) {
	want := map[string]protocol.Guest{leftover: {Created: defined, State: protocol.Running, IsBeingRemoved: true}}
	address := run(t, Server{KeyFile: clusterKey(t), Domains: noDomains,
		Guests: func(_ context.Context, r protocol.GuestRequest) (map[string]protocol.Guest, error) {
			if !reflect.DeepEqual(r, removalOf(defined)) {
				return nil, errors.New("it\x1b fails")
			}
			return want, nil
		}})
	client := &protocol.Client{KeyFile: clusterKey(t)}
	got, err := client.AskGuests(t.Context(), address, removalOf(defined))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	_, err = client.AskGuests(t.Context(), address, protocol.GuestRequest{Host: "compute-3"})
	expectError(t, err, "it? fails")
	_, err = (&protocol.Client{KeyFile: keyFile(t, strings.Repeat("x", 64))}).AskGuests(t.Context(), address,
		removalOf(defined))
	if !errors.Is(err, protocol.ErrOtherKey) {
		t.Errorf("a client of another cluster: %v", err)
	}
}

func TestWhichRequestsForGuestsAreRefused(t *testing.T) {
	for want, request := range map[string]protocol.GuestRequest{
		"no host name":            {},
		"no UUID":                 {Host: "compute-2", Instances: []string{"instance-00000001"}},
		"does not ask for":        {Host: "compute-2", Remove: removalOf(defined).Remove},
		"without naming its time": removalOf(time.Time{}),
	} {
		onHost(t, func(t *testing.T, h *fakeHost) {
			_, err := h.remover.Answer(t.Context(), request)
			expectError(t, err, want)
		})
	}
}

func TestOnlyNovasMetadataDatesAGuest(t *testing.T) {
	element := func(namespace, created string) string {
		return `<n:instance xmlns:n="` + namespace + `"><n:name>web</n:name><n:creationTime>` + created +
			`</n:creationTime></n:instance>`
	}
	const at = "2027-01-05 14:00:07"
	ofNova, other := element(novaNamespace+"1.1", at), element("http://example.org/1.1", at)
	for metadata, want := range map[string]time.Time{
		element(novaNamespace+"1.0", at): defined,
		element(novaNamespace+"2.0", at): defined,
		other + ofNova:                   defined,

		"":    {},
		other: {},
		"<":   {},
		ofNova + element(novaNamespace+"1.0", at): {},
		element(novaNamespace+"1.1", "yesterday"): {},
	} {
		if got := creationTime("<domain><metadata>" + metadata + "</metadata></domain>"); !got.Equal(want) {
			t.Errorf("%s: got %v, want %v", metadata, got, want)
		}
	}
}

func TestOnlyADiskOfTheTypeBlockIsABlockDevice(t *testing.T) {
	const (
		file  = `<disk type='file' device='disk'><source file='/var/lib/nova/instances/a/disk'/></disk>`
		ceph  = `<disk type='network' device='disk'><source protocol='rbd' name='volumes/a'/></disk>`
		iscsi = `<disk type='block' device='disk'><source dev='/dev/dm-3'/></disk>`
		lun   = `<disk type='block' device='lun'><source dev='/dev/sdb'/></disk>`
	)
	for devices, want := range map[string]bool{
		"":                           false,
		file + ceph:                  false,
		`<filesystem type='block'/>`: false,
		iscsi:                        true,
		lun:                          true,
		file + iscsi + ceph:          true,
	} {
		if got := hasBlockDevice("<domain><devices>" + devices + "</devices></domain>"); got != want {
			t.Errorf("%s: got %t, want %t", devices, got, want)
		}
	}
}

func TestASocketWithoutAWritableTwinGivesNoAccess(t *testing.T) {
	expectError(t, Libvirt{Socket: t.TempDir() + "/sock"}.CheckAccess(t.Context()), "does not end in -ro")
	expectError(t, Libvirt{Socket: t.TempDir() + "/sock-ro"}.CheckAccess(t.Context()), "/sock: connect: no such file")
}
