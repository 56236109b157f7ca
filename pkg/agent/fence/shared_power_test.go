package fence

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
)

func TestOffRecordsNoFencingThroughASharedBMC(t *testing.T) {
	shared := cib.SharedPower{Node: "node-1", Device: "bmc-1", OtherNode: "node-2", OtherDevice: "bmc-2"}
	type outcome struct {
		code                               int
		isRecorded, isForcedDown, isBanned bool
	}
	for name, c := range map[string]struct {
		cover cluster.Cover
		err   error
		args  []string
		want  outcome
	}{
		"its own BMC":      {want: outcome{exitOK, true, true, true}},
		"a remote node":    {cover: cluster.Cover{SharedPower: shared}, want: outcome{code: exitOK, isBanned: true}},
		"a full member":    {cover: cluster.Cover{SharedPower: shared, Member: true}, want: outcome{code: exitError}},
		"no configuration": {err: cluster.ErrUnavailable, want: outcome{code: exitError}},
		"an operator's word": {cover: cluster.Cover{SharedPower: shared}, want: outcome{exitOK, true, true, true},
			args: strings.Fields("--action=off --plug=compute-1 --nodename=node-1 --force --auth-url=http://keystone:5000/v3 " +
				"--username=admin --password=s3cret --tenant-name=admin")},
	} {
		var got outcome
		records, cloud := &store.Memory{}, up()
		h := Hook{
			As: ocf.Hook, Stdout: io.Discard, Stderr: io.Discard,
			Records:    func(string) (store.Records, error) { return records, nil },
			Nova:       func(config.Config) (Nova, error) { return cloud, nil },
			Connection: connection{do: func(string) { got.isBanned = true }},
			Coverage: func(context.Context) (cluster.Coverage, error) {
				return cluster.Coverage{Nodes: map[string]cluster.Cover{"node-1": c.cover}}, c.err
			},
			Now: func() time.Time { return t0 }, CloudsDirs: []string{t.TempDir()},
		}
		got.code = h.Run(t.Context(), c.args, strings.NewReader("action=off\nnodename=node-1\nplug=compute-1\n"+cloudParams))
		all, _ := records.Query(t.Context())
		got.isRecorded, got.isForcedDown = len(all) > 0, len(cloud.forced) > 0
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
