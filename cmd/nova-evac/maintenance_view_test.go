package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/drain"
)

func TestAPipeGetsTimesAndProgress(t *testing.T) {
	var out strings.Builder
	now := time.Date(2027, 1, 1, 3, 0, 0, 0, time.UTC)
	view := drainView{out: &out, printed: map[string]string{}, now: func() time.Time { return now }}
	r := drain.Report{Hosts: []string{"a"},
		Instances: []drain.Entry{{ID: "1", Name: "db", Host: "a", State: drain.Migrating, To: "b", Why: "to b"}}}
	away := errors.New("503")
	for _, r.PollErr = range []error{nil, nil, nil, away, away} {
		view.show(r)
		now = now.Add(progressInterval / 2)
	}
	const want = "03:00:00 a: db (1) migrating to b\n03:00:20 a: 0 of 1 guests have moved. db: to b.\n" +
		"03:00:30 cannot refresh: 503\n"
	if out.String() != want {
		t.Errorf("got\n%s", &out)
	}
}

func TestTheViewLogsAStallAndItsChoicesOnce(t *testing.T) {
	var out strings.Builder
	view := drainView{out: &out, printed: map[string]string{}, now: func() time.Time { return time.Time{} }}
	waits := drain.Entry{ID: "1", Name: "db", Host: "a", State: drain.Waiting, Stall: drain.Silent,
		Why: "it was aborted"}
	migrates := waits
	migrates.State, migrates.To, migrates.Why, migrates.Choices = drain.Migrating, "b", "to b", "Check the network."
	for _, e := range []drain.Entry{waits, waits, migrates, migrates} {
		view.show(drain.Report{Instances: []drain.Entry{e}})
	}
	const want = "00:00:00 a: db (1) waiting: it was aborted\n00:00:00 a: db (1) migrating to b. Check the network.\n"
	if out.String() != want {
		t.Errorf("got\n%s", &out)
	}
}
