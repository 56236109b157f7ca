package cib

import "testing"

func TestPowerFingerprintChangesOnlyWithTheMachineThatIsSwitched(t *testing.T) {
	const ipmi, pdu = "fence_ipmilan ip=x", "fence_apc ip=y pcmk_host_map=b:1"
	fingerprint := func(levels, first, second string) string {
		return clusterWith(t, levels, first, second, Patience).PowerFingerprint("b")
	}
	before := fingerprint("b:d1 b:d2", ipmi, pdu)
	if before != "4922960f" {
		t.Errorf("the stored form has changed: got %q", before)
	}
	for _, c := range []struct {
		levels, first, second string
		isSame                bool
	}{
		{"b:d1 b:d2", ipmi + " password=secret cipher=3 pcmk_off_timeout=90", pdu + " community=secret", true},
		{"b:d1 b:d2", ipmi, pdu + ";c:2", true},
		{"b:d3 b:d1 b:d2", ipmi, pdu, true},
		{"b:d1 b:d2", "fence_ipmilan ip=z", pdu, false},
		{"b:d1 b:d2", ipmi + " ipport=7001", pdu, false},
		{"b:d1 b:d2", "fence_redfish ip=x", pdu, false},
		{"b:d1 b:d2", ipmi, "fence_apc ip=y pcmk_host_map=b:2", false},
		{"b:d1,d2", ipmi, pdu, false},
		{"b:d1", ipmi, pdu, false},
	} {
		if got := fingerprint(c.levels, c.first, c.second); (got == before) != c.isSame {
			t.Errorf("%+v: got %q, after %q", c, got, before)
		}
	}
	if got := fingerprint("b:d3 c:d1", ipmi, pdu); got != "" {
		t.Errorf("a node without a power device has %q", got)
	}
}
