package hostmonitor

import (
	"slices"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

func TestConditionsHaveDistinctNames(t *testing.T) {
	for c := range conditionCount {
		if first := slices.IndexFunc(conditions[:], func(r row) bool { return r.name == c.String() }); c.String() == "" || first != int(c) {
			t.Errorf("condition %d has the name %q, which is empty or taken", c, c)
		}
	}
}

func TestLogHasEachChangeOfAConditionWithItsRule(t *testing.T) {
	r := newRack()
	logger, log := logtest.NewNullLogger()
	m := &Monitor{Log: logrus.NewEntry(logger)}
	c1 := r.Memory["c1"]
	for _, step := range []struct {
		name   string
		change func()
		want   []string
	}{
		{"the first inspection is due", func() { c1.guests = inspection{dueSince: r.Now} }, nil},
		{"it has ended", func() { c1.guests = inspection{complete: true} }, nil},
		{"the host fails", func() {
			r.services[0].Up, r.View.Nodes["c1"], c1.doubtedSince = false, cluster.Node{Remote: true}, r.Now
		}, []string{"c1: protected -> pending (not up in Nova)"}},
		{"nothing changes", func() { r.Now = r.Now.Add(time.Second) }, nil},
		{"the grace period ends", func() { r.Now = r.Now.Add(gracePeriod) }, []string{"c1: pending -> lost (not up in Nova)"}},
		{"another host follows", func() {
			r.services[1].Up, r.View.Nodes["c2"], r.Memory["c2"].doubtedSince = false, cluster.Node{Remote: true}, r.Now
		}, []string{"c2: protected -> lost (down in Nova, like another host)"}},
	} {
		log.Reset()
		step.change()
		r.Directory = hostname.NewDirectory(r.services, "", history.Clock{})
		m.facts = r.Facts
		m.logChanges(Classify(r.Facts))
		var got []string
		for _, entry := range log.AllEntries() {
			got = append(got, entry.Message)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("%s: the log has %q, want %q", step.name, got, step.want)
		}
	}
	if named := Classify(r.Facts).Named; len(named) != 2 || named[0].Condition != "lost" {
		t.Errorf("status has %+v, want two hosts with the condition lost", named)
	}
}
