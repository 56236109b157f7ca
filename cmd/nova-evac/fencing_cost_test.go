package main

import (
	"context"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// countedTool stands in for each tool of a cluster that has never fenced a host, and for the agent of a BMC that reports
// the power as off. It notes each call.
const countedTool = `#!/bin/sh
dir=${0%/*} call="${0##*/} $*"
printf '%.100s\n' "$call" >>"$dir/calls"
case $call in
'cibadmin --query') exec cat "$dir/cib.xml";;
'cibadmin --query --xpath'*) exit 105;;
'cibadmin --modify'*|'attrd_updater '*--update*) ;;
'attrd_updater --name nova-evac-version'*) echo 'name="nova-evac-version" host="ctl1" value="0.7.0"';;
'attrd_updater --name nova-evac-reached'*) echo 'name="nova-evac-reached" host="ctl1" value="compute-1"';;
attrd_updater*) exit 78;;
corosync-quorumtool*) printf 'Quorate: Yes\nNodeid Votes Name\n1 1 ctl1\n2 1 ctl2\n3 1 ctl3\n';;
crm_mon*) exec cat "$dir/mon.xml";;
'stonith_admin --history'*) exec cat "$dir/history.xml";;
'stonith_admin --metadata'*) echo '<resource-agent><parameters><parameter name="plug"/></parameters></resource-agent>';;
fence_lab*) echo 'Status: OFF'; exit 2;;
*) exit 1;;
esac
`

// countTools puts countedTool into PATH. It returns a function that gives the calls since it was last called.
func countTools(t *testing.T, authURL string) (calls func() []string) {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	read := func(file string) string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for _, tool := range []string{"cibadmin", "attrd_updater", "corosync-quorumtool", "crm_attribute", "crm_mon", "crm_node",
		"crm_resource", "stonith_admin", "fence_lab"} {
		write(tool, countedTool)
	}
	write("cib.xml", strings.ReplaceAll(read("../../pkg/pacemaker/cib/testdata/lab.xml"), "http://cloud:5000/v3", authURL))
	write("mon.xml", read("testdata/mon.xml"))
	write("history.xml", read("../../test/support/recorded/2.1.5/history-none.xml"))
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	return func() []string {
		defer write("calls", "")
		return strings.Split(strings.TrimSpace(read(filepath.Join(dir, "calls"))), "\n")
	}
}

// withoutNetwork is a cluster whose hosts answer no probe.
type withoutNetwork struct{ sparing.Cluster }

func (withoutNetwork) Probe(context.Context, string) cluster.ProbeResult { return cluster.Unreachable }

// A tool takes 15 ms of CPU, and a rack starts those of all its hosts at once. The simulated clock stands still while a
// tool runs, so the BMC answers before the agent's next regular read of the cluster.
func TestAFencingAfterAPowerCutStartsAtMostTwentyTools(t *testing.T) {
	cloud := httptest.NewUnstartedServer(api.New(novasim.New(novasim.Config{Hosts: []string{"compute-1"}}), api.Config{}))
	cloud.Config.SetKeepAlivesEnabled(false) // an idle connection would outlast the simulated clock
	cloud.Start()
	defer cloud.Close()
	calls := countTools(t, cloud.URL+"/v3")
	sparing := func(ctx context.Context, stderr io.Writer) {
		agent := newPatience()
		agent.Stderr, agent.Cluster = stderr, withoutNetwork{agent.Cluster}
		agent.Run(ctx, nil, strings.NewReader("action=off\nnodename=compute-1\nsilence_timeout=50\n"))
	}
	hook := func(ctx context.Context, stderr io.Writer) {
		agent := newHook(ctx, ocf.Hook)
		agent.Stderr, agent.Recorded = stderr, nil
		agent.Run(ctx, nil, strings.NewReader("action=off\nnodename=compute-1\nauth_url="+cloud.URL+"/v3\n"+
			"username=admin\npassword=secret\ntenant_name=admin\n"))
	}
	for _, agent := range []struct {
		name string
		run  func(ctx context.Context, stderr io.Writer)
		says string
		most int // the hook ends those queries that it no longer needs, some before they have noted their call
	}{
		{"the sparing agent", sparing, "its BMC reports the power as off", 12},
		{"the hook", hook, "is recorded as fenced", 8},
	} {
		var stderr strings.Builder
		synctest.Test(t, func(t *testing.T) { agent.run(t.Context(), &stderr) })
		if !strings.Contains(stderr.String(), agent.says) {
			t.Errorf("%s: got %q, want %q", agent.name, stderr.String(), agent.says)
		}
		if got := calls(); len(got) > agent.most {
			t.Errorf("%s: got %d tools, want at most %d:\n%s", agent.name, len(got), agent.most, strings.Join(got, "\n"))
		}
	}
}
