package losthosts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/wording"
)

func TestEachNamedConditionHasAMessage(t *testing.T) {
	var hosts []host
	for n := range 100 {
		name := fmt.Sprintf("compute-%d.example.org", n)
		hosts = append(hosts, host{Memory: &Memory{}, name: name, cover: cluster.Cover{Plug: name}})
	}
	for c := range namings {
		if c.isFailedFencing() || c.isUnrecorded() {
			continue
		}
		for _, n := range []int{1, manyHosts, len(hosts)} {
			m := c.message(hosts[:n])
			wording.CheckMessage(t, m)
			if !strings.Contains(m.Problem, hosts[0].name) {
				t.Errorf("it names no host: %s", m)
			}
		}
	}
	for _, m := range []record.Message{fencingIsOff("stonith-enabled"), novaIsUnavailable(), clusterIsUnavailable()} {
		wording.CheckMessage(t, m)
	}
}
