package cib

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// The collection would keep an unknown probe from the compute hosts, whose health it has to measure.
func TestTheCollectionKnowsEveryProbe(t *testing.T) {
	module, err := os.ReadFile("../../../ansible/plugins/modules/cluster_info.py")
	if err != nil {
		t.Fatal(err)
	}
	unconfined := string(regexp.MustCompile(`UNCONFINED = \([^)]*\)`).Find(module))
	for agent := range probeAgents {
		if !strings.Contains(unconfined, strconv.Quote(agent)) {
			t.Errorf("%s is not in %q", agent, unconfined)
		}
	}
}
