package ocf

import (
	"strings"
	"testing"
)

func TestAMisspeltParameterIsNamed(t *testing.T) {
	for name, want := range map[string]string{
		"max_inflight":   "unknown parameter max_inflight is ignored: did you mean max_in_flight?",
		"storm-shares":   "unknown parameter storm-shares is ignored: did you mean storm_share?",
		"nova_timeuot":   "unknown parameter nova_timeuot is ignored: did you mean nova_timeout?",
		"paint_it_black": "unknown parameter paint_it_black is ignored",
		"auth-url":       "",
		"login":          "",
		"delay":          "",                                                                // of the fence agents' library
		"pcmk_host_map":  "", "CRM_meta_timeout": "", "crm_feature_set": "", "nodename": "", // Pacemaker's
	} {
		if got := strings.Join(UnknownParameters(map[string]string{name: "1"}), "\n"); got != want {
			t.Errorf("%s: %q", name, got)
		}
	}
	if got := UnknownParameters(map[string]string{"max_inflight": ""}); got != nil {
		t.Errorf("one that is not given: %q", got)
	}
}

func TestNoParameterThatAnAgentListsIsUnknown(t *testing.T) {
	for _, agent := range []Agent{Supervisor, Gate, Hook, Patience, Rejoin, FenceCompute, FenceEvacuate, NovaEvacuate} {
		for _, p := range agent.Parameters {
			for _, name := range p.Spellings() {
				if got := UnknownParameters(map[string]string{name: "1"}); got != nil {
					t.Errorf("%s: %q", agent.Name, got)
				}
			}
		}
	}
}
