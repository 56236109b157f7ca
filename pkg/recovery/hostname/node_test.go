package hostname

import (
	"fmt"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestWhichNodeAHostIs(t *testing.T) {
	const remote = `<primitive id=%q class="ocf" provider="pacemaker" type="remote"/>`
	const hook = `<primitive id="hook" class="stonith" type=%q><instance_attributes id="a"><nvpair id="b" name="pcmk_host_map" value=%q/></instance_attributes></primitive>`
	for _, c := range []struct {
		name, hook, hostMap string
		asked               []string
		want                string
	}{
		{"a node's own name", "fence_nova_evac", "", []string{"compute-1"}, "compute-1"},
		{"Nova's full name of it", "fence_nova_evac", "", []string{"compute-1.example.org"}, "compute-1"},
		{"a name that only the host map has", "fence_nova_evac", "remote-a:nova-a;compute-1:nova-1", []string{"nova-a"}, "remote-a"},
		{"the same of the hook of before", "fence_compute", "remote-a:nova-a", []string{"nova-a.example.org"}, "remote-a"},
		{"names that the map crosses", "fence_nova_evac", "compute-1:compute-2;compute-2:compute-1", []string{"compute-2"}, "compute-1"},
		{"a power device's map, which has the names of sockets", "fence_apc", "remote-a:nova-a", []string{"nova-a"}, ""},
		{"the second name", "fence_nova_evac", "", []string{"nova-a", "compute-2"}, "compute-2"},
		{"no node", "fence_nova_evac", "", []string{"compute-9"}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			resources := fmt.Sprintf(hook, c.hook, c.hostMap)
			for _, node := range []string{"compute-1", "compute-2", "remote-a"} {
				resources += fmt.Sprintf(remote, node)
			}
			config, err := cib.Parse([]byte("<cib><configuration><resources>" + resources + "</resources></configuration></cib>"))
			if err != nil {
				t.Fatal(err)
			}
			if got := NodeIn(config, c.asked...); got != c.want {
				t.Errorf("%q, expected %q", got, c.want)
			}
		})
	}
}
