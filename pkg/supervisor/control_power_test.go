package supervisor_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// The host's BMC is dead, and its record has it as off.
func TestStatusShowsAnOnlineMemberAsOn(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, power *fakePower) {
		power.set(func() { power.switchErr = errors.New("the BMC does not answer") })
		p := w.start("ctl1")
		w.must(power.fenceHost("compute-1"))
		w.awaitReason(record.ReasonPowerOn)
		for _, c := range []struct {
			node cluster.Node
			want string
		}{
			{cluster.Node{}, "off"},
			{cluster.Node{Online: true, Remote: true}, "off"},
			{cluster.Node{Online: true, Unclean: true}, "off"},
			{cluster.Node{Online: true}, "on"},
		} {
			w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = c.node })
			p.OnClusterEvent(true)
			time.Sleep(7 * time.Second)
			h := p.Status()[0]
			if h.Power != c.want || strings.Contains(h.WaitingFor, "power it on") != (c.want == "off") || !h.NeedsOperator(time.Now()) {
				t.Errorf("%+v: %+v", c.node, h)
			}
		}
	})
}
