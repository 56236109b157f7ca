package cluster

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestStatusRequest(t *testing.T) {
	type parameters = map[string]string
	for name, c := range map[string]struct {
		parameters parameters
		argument   string
		want       string // between the node's name and the action; "unusable"
	}{
		"a BMC":                {parameters{"ip": "bmc", "pcmk_host_list": "compute-1"}, "", "ip=bmc\n"},
		"an outlet":            {parameters{"pcmk_host_map": "compute-1:7"}, "port", "port=7\n"},
		"a configured outlet":  {parameters{"plug": "3"}, "port", "plug=3\n"},
		"another argument":     {parameters{"pcmk_host_argument": "uuid"}, "port", "uuid=compute-1\n"},
		"no argument":          {parameters{"pcmk_host_argument": "none"}, "port", ""},
		"a configured action":  {parameters{"action": "reboot", "Option": "off", "pcmk_status_action": "off"}, "", ""},
		"a value of two lines": {parameters{"password": "x\naction=off"}, "", "unusable"},
	} {
		input, usable := statusRequest(cib.Primitive{Class: "stonith", Parameters: c.parameters}, "compute-1", c.argument)
		if usable == (c.want == "unusable") || usable && input != "nodename=compute-1\n"+c.want+"action=status\n" {
			t.Errorf("%s: %q, usable: %v", name, input, usable)
		}
	}
}
