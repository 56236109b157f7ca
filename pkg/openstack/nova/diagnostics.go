package nova

import (
	"context"
	"encoding/json"
)

// Diagnostics are the counters of a guest since it was started, from its hypervisor. The zero value describes a guest
// that does not run.
type Diagnostics struct {
	Running bool
	// Disks is the number of disks that have counters. Writes and DiskErrors are their sums. Only successful
	// requests count as writes. QEMU counts no errors (both seen with libvirt 9.0).
	Disks              int
	Writes, DiskErrors int64
	// NICs are the guest's network interfaces.
	NICs []NIC
}

// NIC holds the counters of a network interface, from the guest's point of view.
type NIC struct {
	// Counted is false if the hypervisor does not see the interface's traffic, as with SR-IOV and vhost-user.
	Counted                                     bool
	SentPackets, ReceivedPackets, ReceivedBytes int64
}

// diagnostics is Nova's JSON since 2.48. A counter is null or -1 if the driver lacks it.
type diagnostics struct {
	State string `json:"state"`
	Disks []struct {
		Writes *int64 `json:"write_requests"`
		Errors int64  `json:"errors_count"`
	} `json:"disk_details"`
	NICs []struct {
		SentPackets     *int64 `json:"tx_packets"`
		ReceivedPackets int64  `json:"rx_packets"`
		ReceivedBytes   int64  `json:"rx_octets"`
	} `json:"nic_details"`
}

// Diagnostics returns the counters of an instance's guest. Nova gets them by an RPC to the instance's host, and responds
// with 500 after a minute if that host is down. If the guest does not run, Nova records its refusal as the instance's
// fault, which replaces the fault of an instance in error.
func (c *Client) Diagnostics(ctx context.Context, id string) (Diagnostics, error) {
	r := request{op: "read the diagnostics of instance " + id, path: serverPath(id, "/diagnostics"), unhedged: true}
	resp, err := c.do(ctx, r)
	if IsConflict(err) {
		return Diagnostics{}, nil
	}
	if err != nil {
		return Diagnostics{}, err
	}
	var raw diagnostics
	if err := json.Unmarshal(resp, &raw); err != nil || raw.State == "" {
		return Diagnostics{}, badResponse(r.op, "it has no diagnostics")
	}
	d := Diagnostics{Running: raw.State == "running"}
	for _, disk := range raw.Disks {
		if isCounter(disk.Writes) {
			d.Disks++
			d.Writes, d.DiskErrors = d.Writes+*disk.Writes, d.DiskErrors+max(disk.Errors, 0)
		}
	}
	for _, nic := range raw.NICs {
		var counters NIC
		if isCounter(nic.SentPackets) {
			counters = NIC{true, *nic.SentPackets, nic.ReceivedPackets, nic.ReceivedBytes}
		}
		d.NICs = append(d.NICs, counters)
	}
	return d, nil
}

func isCounter(n *int64) bool { return n != nil && *n >= 0 }

// IsGuestRunning reports whether an instance's guest is running on the instance's host. The result comes from the
// hypervisor, not from Nova's database (nova/compute/manager.py, get_instance_diagnostics); see Diagnostics.
func (c *Client) IsGuestRunning(ctx context.Context, id string) (bool, error) {
	_, err := c.do(ctx, request{op: "see whether instance " + id + " runs", path: serverPath(id, "/diagnostics")})
	if IsConflict(err) {
		return false, nil
	}
	return err == nil, err
}
