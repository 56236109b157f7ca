package setup

import (
	"strings"
	"testing"
)

func TestTwoComputeHostsDoNotFenceEachOther(t *testing.T) {
	bmc := func(hosts string, more ...Pair) string {
		return device("bmc-"+strings.ReplaceAll(hosts, " ", "-"), "fence_ipmilan", append(more, Pair{"pcmk_host_list", hosts})...)
	}
	for _, c := range []struct{ name, devices, compute, want string }{
		{"a device for each", bmc("ctl1") + bmc("ctl2"), "ctl1", "bmc-ctl1 with pcmk_delay_base=15s"},
		{"one for both", bmc("ctl1 ctl2"), "ctl1", "bmc-ctl1-ctl2 with pcmk_delay_max=30s"},
		{"a delay of zero", bmc("ctl1") + bmc("ctl2", Pair{"delay", "0"}), "ctl1", "bmc-ctl1 with pcmk_delay_base=15s"},
		{"an operator has decided", bmc("ctl1") + bmc("ctl2", Pair{"pcmk_delay_base", "ctl2:10s"}), "ctl1", ""},
		{"controllers are rebooted", bmc("ctl1") + bmc("ctl2") + bmc("n1") + remote("n1"), "n1", ""},
	} {
		cluster := parse(t, []byte(unfenced(cibWith(nvpair("stonith-enabled", "true"), c.devices, "", ""))))
		got := ""
		for _, s := range New(Input{Cluster: cluster, Services: hosts(c.compute), Parameters: credentials}).Missing() {
			if strings.Contains(s.Change.What(), "pcmk_delay") {
				got += s.Change.What()
			}
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
