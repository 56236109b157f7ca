package earshot

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// lists are those of all controllers, as ctl1 reaches them.
type lists map[string][]string

func (l lists) Publish(_ context.Context, _ cluster.NodeList, hosts []string) error {
	l["ctl1"] = hosts
	return nil
}

func (l lists) Published(context.Context, cluster.NodeList) (map[string][]string, error) {
	return maps.Clone(l), nil
}

func TestOnlyALiveSupervisorThatReachesAMonitorIsBetter(t *testing.T) {
	heard := []string{"compute-1"}
	for name, c := range map[string]struct {
		published                     lists
		answers, isStopped, isOffline bool
		want                          string
	}{
		"only the other reaches one":      {published: lists{"ctl2": heard}, want: "ctl2"},
		"both reach one":                  {published: lists{"ctl2": heard}, answers: true},
		"neither does":                    {published: lists{"ctl2": nil}},
		"the list is of an earlier start": {published: lists{"ctl1": heard}},
		"the other is stopped":            {published: lists{"ctl2": heard}, isStopped: true},
		"its controller is lost":          {published: lists{"ctl2": heard}, isOffline: true},
	} {
		view := cluster.View{Supervisors: map[string]bool{"ctl1": true, "ctl2": !c.isStopped},
			Nodes: map[string]cluster.Node{"ctl1": {Online: true}, "ctl2": {Online: !c.isOffline}}}
		comparer := &Comparer{Node: "ctl1", Lists: c.published, Now: time.Now, View: func() cluster.View { return view },
			Reports: func() disks.Reports { return disks.Reports{"compute-1": {Answers: c.answers}} }}
		if err := comparer.round(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := comparer.Better(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if got := len(c.published["ctl1"]) > 0; got != c.answers {
			t.Errorf("%s: it has published a monitor: got %v, want %v", name, got, c.answers)
		}
	}
}
