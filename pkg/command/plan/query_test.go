package plan

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// Nothing is declared. The fencing of an unhealthy host follows the plan.
func TestThePlanFollowsTheMonitors(t *testing.T) {
	for name, c := range map[string]struct {
		sharing      []string
		silent       string
		fitsOn, says string
	}{
		"all share a pool":  {[]string{"a", "b", "c"}, "", "[b c]", "shared with b, c."},
		"only c does":       {[]string{"a", "c"}, "", "[c]", "shared with c."},
		"c is silent":       {[]string{"a", "b", "c"}, "c", "[b]", "No instance monitor has looked for disks on c"},
		"the disk is local": {nil, "", "[]", "where no other host finds them"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				hosts := []string{"a", "b", "c"}
				cloud := novasim.New(novasim.Config{Hosts: hosts,
					Instances: []novasim.Batch{{Host: "a", FromImage: true}}})
				for _, host := range c.sharing {
					must(cloud.ChangeHost(host, novasim.HostChange{Storage: "vms", StorageKind: instancemonitor.Ceph}))
				}
				if c.silent != "" {
					must(cloud.ChangeHost(c.silent, novasim.HostChange{Monitor: novasim.MonitorUnreachable}))
				}
				pipe, server := api.NewPipe(), &http.Server{Handler: api.New(cloud, api.Config{})}
				go func() { _ = server.Serve(pipe) }()
				defer server.Close()
				client, err := nova.Connect(nova.Options{AuthURL: "http://127.0.0.1:5000/v3", Username: "admin",
					Password: "secret", ProjectName: "admin", Dial: pipe.Dial})
				must(err)
				monitors, configured := monitorsOf(cloud, hosts), settings.Settings{Policy: settings.DefaultPolicy}

				plan, err := Query(t.Context(), client, operator.Host{Service: nova.Service{Host: "a"}},
					forecast.Facts{Supervisor: configured}, monitors, nil)
				must(err)
				i, text, moves := plan.Instances[0], plan.Text(screen.Terminal{}), c.fitsOn != "[]"
				isRight := fmt.Sprint(i.Hosts) == c.fitsOn && (i.Outcome == forecast.Recovered) == moves
				if !isRight || i.DiskMayBeReplaced || !strings.Contains(text, c.says) {
					t.Errorf("got %+v, want the hosts %s, and %q in:\n%s", i, c.fitsOn, c.says, text)
				}
				why, err := forecast.NewForecaster(client, configured).WhyNotMovable(t.Context(), monitors, "a", nil)
				if err != nil || (why == "") != moves {
					t.Errorf("WhyNotMovable: got %q and the error %v, want movable: %v", why, err, moves)
				}
			})
		})
	}
}

func monitorsOf(cloud *novasim.Cloud, hosts []string) disks.Witnesses {
	return disks.Witnesses{Monitors: cloud.Monitors(), Hosts: hosts}
}
