package nova

import (
	"fmt"
	"testing"
)

func TestHostsOfIronicAreLeftOut(t *testing.T) {
	services := []Service{{Host: "ctl1"}, {Host: "compute-1"}, {Host: "silent"}}
	hypervisors := []Hypervisor{{Host: "ctl1", ID: "node-a", Type: Ironic},
		{Host: "ctl1", ID: "node-b", Type: Ironic}, {Host: "compute-1", Type: "QEMU"}}
	left := WithoutIronic(services, hypervisors)
	if len(left) != 2 || left[0].Host != "compute-1" || left[1].Host != "silent" || services[0].Host != "ctl1" {
		t.Errorf("%v of %v", left, services)
	}
}

func TestListingAHostsInstancesRenewsItsAddress(t *testing.T) {
	cloud := newCloud(t, nil)
	client := cloud.client()
	for _, address := range []string{"192.0.2.1", "192.0.2.2"} {
		one := fmt.Sprintf(`{"id": "a", "host_ip": %q, "service": {"host": "compute-1"}}`, address)
		cloud.hypervisors = says(`{"hypervisors": [` + one + `], "hypervisor": ` + one + `}`)
		if _, err := client.InstanceIDsOn(t.Context(), "compute-1"); err != nil {
			t.Fatal(err)
		}
		if h, err := client.Hypervisor(t.Context(), "compute-1"); err != nil || h.Address != address {
			t.Errorf("the address is %q (%v), expected %s", h.Address, err, address)
		}
	}
}
