package setup

import "testing"

func TestSetupRefusesTwoHostsWithOneBMC(t *testing.T) {
	for address, want := range map[string]bool{"192.0.2.1": true, "192.0.2.2": false} {
		resources := remote("n1") + device("bmc1", "fence_ipmilan", Pair{"pcmk_host_list", "n1"}, Pair{"ip", "192.0.2.1"}) +
			remote("n2") + device("bmc2", "fence_ipmilan", Pair{"pcmk_host_list", "n2"}, Pair{"ip", address})
		cluster := parse(t, []byte(cibWith("", resources, "", "")))
		plan := New(Input{Cluster: cluster, Services: hosts("n1", "n2"), Parameters: credentials})
		if plan.Blocked() != want {
			t.Errorf("%s: blocked: got %v, want %v: %v", address, plan.Blocked(), want, plan.Problems)
		}
	}
}
