package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestFiveControllers has a host die with the controller that holds its connection. Pacemaker fences it only after a
// failed start on every controller, which never happens with the timeouts that the cluster has before setup.
func TestFiveControllers(t *testing.T) {
	const host, instances = "compute-1", 10
	three, err := os.ReadFile(exampleWithoutNovaEvac(t, 3))
	if err != nil {
		t.Fatal(err)
	}
	config := strings.NewReplacer(" reconnect_interval=60", "",
		"op monitor interval=20s", "op monitor interval=20s meta failure-timeout=120s").Replace(string(three)) +
		"primitive ipmi-ctl4 stonith:fence_lab params pcmk_host_list=ctl4\n" +
		"primitive ipmi-ctl5 stonith:fence_lab params pcmk_host_list=ctl5\n"
	c := startLabWith(t, lab.Options{Controllers: 5, Config: (&cluster{T: t}).writeConfig(config)})
	c.must(c.RestartNovasim(c.Context(), "--rebuild-time", "5s", "--instances", fmt.Sprintf("%s=%d", host, instances)))
	for n := 1; n <= 5; n++ {
		c.writeFile(fmt.Sprint("ctl", n), passwordFile, lab.Password+"\n")
	}
	const starts = `cibadmin --query --xpath "//lrm_resource[@type='remote']/*[@operation='start']" | grep -o 'call-id="[0-9]*"'`
	before, err := c.execOnAnyController("sh", "-c", starts)
	c.must(err)
	if said, code := c.setup("", "--apply", "--yes", "--set", lab.NoMonitors, "--save", "/root/undo.xml"); code != 0 {
		t.Fatalf("exit code %d: %s", code, said)
	}
	if after, err := c.execOnAnyController("sh", "-c", starts); err != nil || after != before {
		t.Errorf("the new timeouts have restarted connections: %s, then %s, %v", before, after, err)
	}
	controller := c.connectFrom(host, true)

	c.must(c.Kill(c.Context(), controller, "power"))
	c.must(c.Kill(c.Context(), host, "power"))
	died := time.Now()
	c.must(lab.Wait(c.Context(), 3*time.Minute, "Pacemaker to fence "+host, func(context.Context) error {
		_, err := c.execOnAnyController("sh", "-c", "stonith_admin --history "+host+" --output-as=xml | grep pacemaker-controld | grep -q success")
		return err
	}))
	t.Logf("%s is fenced after %v", host, time.Since(died).Round(time.Second))
	c.awaitEvacuated(host)
	t.Logf("%s is evacuated after %v", host, time.Since(died).Round(time.Second))
	c.requireNoViolations(instances, host)
	for _, healthy := range []string{"compute-2", "compute-3"} {
		c.expectEqual("power cuts of "+healthy, c.powerCuts(healthy), 0)
	}
}
