package fence

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

func TestOffRecordsHowTheAgentHasFoundThePower(t *testing.T) {
	cut := func(power cluster.PowerStatus) sparing.Verdict {
		return sparing.Verdict{Outcome: sparing.Cut, Power: power, Since: t0}
	}
	pluggedIn := sparing.Verdict{Outcome: sparing.Cut, Power: cluster.ReportedOff, Repeated: true, Since: t0}
	confirmed := func(node string, after time.Duration) []cluster.Fencing {
		return []cluster.Fencing{{Target: node, Confirmed: true, Completed: t0.Add(after)}}
	}
	for name, c := range map[string]struct {
		verdict  sparing.Verdict
		fencings []cluster.Fencing
		err      error
		hasNone  bool // no sparing agent precedes the power devices
		args     []string
		want     record.PowerFound
	}{
		"it was on":               {verdict: cut(cluster.ReportedOn), want: record.FoundOn},
		"it was off":              {verdict: cut(cluster.ReportedOff), want: record.FoundOff},
		"its devices cannot tell": {verdict: cut(cluster.PowerUnknown)},
		"the verdict is unread":   {verdict: cut(cluster.ReportedOff), err: errors.New("no connection")},
		"the verdict is an old one": {
			verdict: sparing.Verdict{Outcome: sparing.SparedSilent, Power: cluster.ReportedOn}},
		"the agent has been removed": {verdict: cut(cluster.ReportedOff), hasNone: true},
		"its plug is back after a confirmation": {
			verdict: pluggedIn, fencings: confirmed("node-1", time.Minute), want: record.ConfirmedOff},
		"an earlier outage was confirmed": {
			verdict: pluggedIn, fencings: confirmed("node-1", -time.Hour), want: record.FoundOff},
		"another host was confirmed": {
			verdict: pluggedIn, fencings: confirmed("node-2", time.Minute), want: record.FoundOff},
		"an operator runs the hook": {verdict: cut(cluster.ReportedOn), want: record.ConfirmedOff,
			args: strings.Fields("--action=off --plug=compute-1 --nodename=node-1 --force")},
	} {
		records := &store.Memory{}
		h := Hook{
			As: ocf.Hook, Stdout: io.Discard, Stderr: io.Discard,
			Records: func(string) (store.Records, error) { return records, nil },
			Nova:    func(config.Config) (Nova, error) { return up(), nil },
			Coverage: func(context.Context) (cluster.Coverage, error) {
				return cluster.Coverage{Nodes: map[string]cluster.Cover{"node-1": {SparesSilent: !c.hasNone}}}, nil
			},
			PowerFound: sparing.Witness{
				Verdicts: func(context.Context) (map[string]sparing.Verdict, error) {
					return map[string]sparing.Verdict{"node-1": c.verdict}, c.err
				},
				Fencings: func(context.Context) ([]cluster.Fencing, error) { return c.fencings, nil },
			}.PowerFound,
			Now: func() time.Time { return t0 }, CloudsDirs: []string{t.TempDir()},
		}
		code := h.Run(t.Context(), c.args, strings.NewReader("action=off\nnodename=node-1\nplug=compute-1\n"+cloudParams))
		all, _ := records.Query(t.Context())
		if code != exitOK || len(all) != 1 || all[0].Found != c.want {
			t.Errorf("%s: got exit code %d and %+v, want one record with %q", name, code, all, c.want)
		}
	}
}

func TestARequestedFencingLooksAtThePowerBriefly(t *testing.T) {
	for _, c := range []struct {
		power, want cluster.PowerStatus
		seconds     int
	}{
		{cluster.ReportedOff, cluster.ReportedOff, 1},
		{cluster.ReportedOn, cluster.ReportedOn, 1},
		{cluster.PowerSilent, cluster.PowerUnknown, 3},
	} {
		d := day{facts: sparing.Facts{Requested: true}, power: c.power}
		_, seconds := d.run(t, ocf.Patience, "silence_timeout=50")
		if got := sparing.ParseVerdicts(d.verdicts)["compute-1"]; got.Power != c.want || seconds != c.seconds {
			t.Errorf("got %+v after %d s, want the power %v after %d s", got, seconds, c.want, c.seconds)
		}
	}
}
