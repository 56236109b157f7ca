package facts

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

func TestWhichNodeIsALostController(t *testing.T) {
	for name, c := range map[string]struct {
		remote, supervised, newSupervisor bool
		after                             cluster.Node
		fencing                           cluster.Fencing
		isLost, isFenced                  bool
	}{
		"it awaits its fencing":           {supervised: true, after: cluster.Node{Unclean: true}, isLost: true},
		"it was fenced between two views": {supervised: true, fencing: cluster.Fencing{Target: "n"}, isLost: true, isFenced: true},
		"an operator has confirmed it":    {supervised: true, fencing: cluster.Fencing{Target: "n", Confirmed: true}, isLost: true},
		"before this supervisor's start":  {newSupervisor: true, fencing: cluster.Fencing{Target: "n"}, isLost: true, isFenced: true},
		"it has long been offline":        {newSupervisor: true},
		"a member without a supervisor":   {fencing: cluster.Fencing{Target: "n"}},
		"a remote node":                   {remote: true, after: cluster.Node{Remote: true}, fencing: cluster.Fencing{Target: "n"}},
	} {
		var losses ControllerLosses
		now := time.Now()
		if !c.newSupervisor {
			losses.observeView(cluster.View{Nodes: map[string]cluster.Node{"n": {Online: true, Remote: c.remote}},
				Supervisors: map[string]bool{"n": c.supervised}}, now)
		}
		c.fencing.Completed = now
		for _, at := range []time.Time{now, now.Add(time.Minute)} { // the second poll finds nothing new
			losses.observeView(cluster.View{Nodes: map[string]cluster.Node{"n": c.after}}, at)
			losses.observeFencings([]cluster.Fencing{c.fencing}, cluster.Coverage{}, at)
		}
		fenced := losses.Fencings()
		if losses.last().Last.Equal(now) != c.isLost || (len(fenced) == 1 && fenced[0].SeenAt.Equal(now)) != c.isFenced {
			t.Errorf("%s: lost %+v, fenced %+v", name, losses.last(), fenced)
		}
	}
}
