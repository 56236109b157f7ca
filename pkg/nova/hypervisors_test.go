package nova

import "testing"

func TestHostsOfIronicAreLeftOut(t *testing.T) {
	services := []Service{{Host: "ctl1"}, {Host: "compute-1"}, {Host: "silent"}}
	hypervisors := []Hypervisor{{Host: "ctl1", ID: "node-a", Type: Ironic},
		{Host: "ctl1", ID: "node-b", Type: Ironic}, {Host: "compute-1", Type: "QEMU"}}
	left := WithoutIronic(services, hypervisors)
	if len(left) != 2 || left[0].Host != "compute-1" || left[1].Host != "silent" || services[0].Host != "ctl1" {
		t.Errorf("%v of %v", left, services)
	}
}
