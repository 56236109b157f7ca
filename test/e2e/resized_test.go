package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestUnconfirmedResizes has a host fail with two resized instances. Only the one on a volume is confirmed, even if the
// site gives up local disks.
func TestUnconfirmedResizes(t *testing.T) {
	const origin = "compute-2"
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, CloudOnly: true})
	cloud, client := planCloudOf(c), c.client()
	c.must(c.SetKnob(origin, "volumes", "yes"))
	ids, err := c.Boot(c.Context(), 2, origin)
	c.must(err)
	show := func(id string) nova.Server {
		server, err := client.Server(c.Context(), id)
		c.must(err)
		return server
	}
	onVolume, local := ids[0], ids[1]
	if show(onVolume).FromImage {
		onVolume, local = local, onVolume
	}
	services, err := client.Services(c.Context())
	c.must(err)
	setOthers := func(status string) {
		for _, s := range services {
			if s.Host != origin && s.Host != failingHost {
				code := cloud.do(c, http.MethodPut, "/os-services/"+s.ID, cloud.encode(object{"status": status}))
				c.expectEqual(status+" "+s.Host, code, http.StatusOK)
			}
		}
	}
	larger := cloud.post(cloud.novaAPI, "/flavors",
		object{"flavor": object{"name": "larger", "vcpus": 1, "ram": 768, "disk": 2}})
	setOthers("disabled") // a resize names no host
	for _, id := range ids {
		cloud.post(cloud.novaAPI, "/servers/"+id+"/action", object{"resize": object{"flavorRef": larger}})
		cloud.awaitStatus(id, "VERIFY_RESIZE")
		if host := show(id).Host; host != failingHost {
			t.Fatalf("the host after the resize: got %s, want %s", host, failingHost)
		}
	}
	setOthers("enabled")

	program, err := filepath.Abs("../../bin/nova-evac")
	c.must(err)
	dir := t.TempDir()
	run := func(command string, args ...string) (string, error) {
		common := []string{program, command, "--records", filepath.Join(dir, "records"),
			"--reset-states", "resized", "--local-disks", "evacuate"}
		out, err := c.BesideNova(c.Context(), append(common, args...)...)
		t.Logf("%s: %v\n%s", command, err, out)
		return strings.Join(strings.Fields(out), " "), err
	}
	planned, err := run("plan", failingHost)
	c.must(err)
	for _, want := range []string{"confirmed for good", "no instance monitor finds its disk"} {
		if !strings.Contains(planned, want) {
			t.Errorf("plan does not say %q", want)
		}
	}
	c.must(c.ComputeKill(failingHost))
	_, _ = run("host", "--state-dir", dir, "--i-have-powered-it-off", failingHost) // it reports the one that stays

	for id, want := range map[string]string{
		onVolume: "active, larger, moved: true, resize confirmed",
		local:    "resized, larger, moved: false, resize finished",
	} {
		resize, err := client.LastResize(c.Context(), id)
		c.must(err)
		s := show(id)
		got := fmt.Sprintf("%s, %s, moved: %v, resize %s", s.VMState, s.Flavor, s.Host != failingHost, resize.Status)
		if got != want {
			t.Errorf("%s: got %q, want %q", id, got, want)
		}
	}
	// A resize holds the old flavor's resources under an ID of its own.
	wanted := 1
	if show(onVolume).Host == origin {
		wanted++
	}
	allocations, err := client.AllocationsOn(c.Context(), origin)
	c.must(err)
	c.expectEqual("the allocations on "+origin, len(allocations), wanted)
}
