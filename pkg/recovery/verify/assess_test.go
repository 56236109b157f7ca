package verify

import (
	"net/http"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

var (
	forbidden = nova.Refusal("read", http.StatusForbidden, nil)
	failing   = nova.Refusal("read", http.StatusInternalServerError, nil)
)

// healthy returns the evidence about an instance that works on the host new.
func healthy() Evidence {
	return Evidence{
		Server:      nova.Server{ID: "i", Name: "web", Host: "new", VMState: "active", FromImage: true, Volumes: []string{"v"}},
		Guest:       nova.Diagnostics{Running: true, Disks: 2, Writes: 9, NICs: []nova.NIC{{Counted: true, SentPackets: 2, ReceivedPackets: 7, ReceivedBytes: 350}}},
		Ports:       []nova.Port{{ID: "p", Instance: "i", Host: "NEW"}},
		Attachments: []nova.VolumeAttachment{{Volume: "v", Instance: "i", Host: "new"}},
	}
}

func TestAssess(t *testing.T) {
	works := Assessment{State: Working}
	finding := func(cause Cause, subject string) Assessment {
		return Assessment{State: NeedsLook, Cause: cause, Subject: subject}
	}
	unverified := func(cause Cause, incomplete bool) Assessment {
		return Assessment{State: Unverified, Cause: cause, Incomplete: incomplete}
	}
	// What a guest without any network counts on OVN.
	onlyAnnouncements := func(e *Evidence) { e.Guest.NICs[0].ReceivedPackets, e.Guest.NICs[0].ReceivedBytes = 5, 210 }
	for name, c := range map[string]struct {
		change func(*Evidence)
		want   Assessment
	}{
		"healthy":            {func(*Evidence) {}, works},
		"deleted":            {func(e *Evidence) { e.ServerErr = &nova.Error{Kind: nova.ErrNotFound} }, Assessment{State: Exempt, Cause: Gone}},
		"on its old host":    {func(e *Evidence) { e.Server.Host = "old" }, Assessment{State: Exempt, Cause: Gone}},
		"stopped":            {func(e *Evidence) { e.Server.VMState = "stopped" }, Assessment{State: Exempt, Cause: Inactive}},
		"in error":           {func(e *Evidence) { e.Server.VMState = "error" }, finding(InError, "")},
		"migrating":          {func(e *Evidence) { e.Server.TaskState, e.Ports[0].Host = "migrating", "third" }, unverified(Busy, true)},
		"Nova fails":         {func(e *Evidence) { e.ServerErr = failing }, unverified(NoNova, true)},
		"port on old host":   {func(e *Evidence) { e.Ports[0].Host = "old" }, finding(PortUnbound, "p")},
		"binding failed":     {func(e *Evidence) { e.Ports[0].Unbound = true }, finding(PortUnbound, "p")},
		"port down":          {func(e *Evidence) { e.Ports[0].Down, e.Guest.Writes = true, 0 }, finding(PortDown, "p")},
		"port disabled":      {func(e *Evidence) { e.Ports[0].Down, e.Ports[0].Disabled = true, true; onlyAnnouncements(e) }, works},
		"subport down":       {func(e *Evidence) { e.Ports[0].DownSubport = "s" }, finding(SubportDown, "s")},
		"trunk disabled":     {func(e *Evidence) { e.Ports[0].DownSubport, e.Ports[0].Disabled = "s", true }, works},
		"no ports":           {func(e *Evidence) { e.Ports, e.Guest.NICs = nil, nil }, works},
		"no ports, Neutron":  {func(e *Evidence) { e.Ports, e.Guest.NICs, e.PortsErr = nil, nil, failing }, works},
		"ports hidden":       {func(e *Evidence) { e.Ports = nil }, unverified(NoNeutron, false)},
		"Neutron forbidden":  {func(e *Evidence) { e.Ports, e.PortsErr = nil, forbidden }, unverified(NoNeutron, false)},
		"Neutron fails":      {func(e *Evidence) { e.Ports, e.PortsErr = nil, failing }, unverified(NoNeutron, true)},
		"volume on old host": {func(e *Evidence) { e.Attachments[0].Host = "old" }, finding(VolumeDetached, "v")},
		"volume detached":    {func(e *Evidence) { e.Attachments = nil }, finding(VolumeDetached, "v")},
		"volume on both": {func(e *Evidence) {
			e.Attachments = append(e.Attachments, nova.VolumeAttachment{Volume: "v", Instance: "i", Host: "old"})
		}, finding(VolumeElsewhere, "v")},
		"hosts hidden":          {func(e *Evidence) { e.Attachments[0].Host = "" }, unverified(NoCinder, false)},
		"Cinder fails":          {func(e *Evidence) { e.Attachments, e.AttachmentsErr = nil, failing }, unverified(NoCinder, true)},
		"diagnostics forbidden": {func(e *Evidence) { e.Guest, e.GuestErr = nova.Diagnostics{}, forbidden }, unverified(NoDiagnostics, false)},
		"no disk counters":      {func(e *Evidence) { e.Guest.Disks, e.Guest.Writes = 0, 0 }, unverified(NoDiagnostics, false)},
		"guest off":             {func(e *Evidence) { e.Guest = nova.Diagnostics{} }, finding(NotRunning, "")},
		"disk errors":           {func(e *Evidence) { e.Guest.DiskErrors = 1 }, finding(DiskErrors, "")},
		"no writes":             {func(e *Evidence) { e.Guest.Writes = 0 }, finding(NoWrites, "")},
		"no writes to a volume": {func(e *Evidence) { e.Guest.Writes, e.Server.FromImage = 0, false }, finding(NoWrites, "v")},
		"nothing sent":          {func(e *Evidence) { e.Guest.NICs[0].SentPackets = 0 }, finding(NoPackets, "")},
		"only local ARP":        {onlyAnnouncements, finding(NoPackets, "")},
		"SR-IOV beside it": {func(e *Evidence) {
			onlyAnnouncements(e)
			e.Guest.NICs, e.Ports = append(e.Guest.NICs, nova.NIC{}), append(e.Ports, nova.Port{ID: "q", Host: "new"})
		}, works},
		"no writes, Neutron fails": {func(e *Evidence) { e.Guest.Writes, e.Ports, e.PortsErr = 0, nil, failing },
			Assessment{State: NeedsLook, Cause: NoWrites, Incomplete: true}},
	} {
		e := healthy()
		c.change(&e)
		got := Assess(e, "old")
		if got.Err = nil; got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
