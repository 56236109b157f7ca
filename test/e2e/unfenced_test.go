package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// resourceOnComputes is a clone on the compute hosts. With such a clone, Pacemaker starts nothing anywhere while a
// host cannot be fenced, and asks for the fencing again without a pause.
const resourceOnComputes = `
primitive on-computes ocf:pacemaker:Dummy op monitor interval=10s timeout=20s
clone on-computes-clone on-computes meta interleave=true
location on-computes-only on-computes-clone resource-discovery=never rule -inf: #kind ne remote
`

// TestUnfenced has the BMC of a compute host die with it.
func TestUnfenced(t *testing.T) {
	c := startLab(t, lab.Novasim, 3)
	run := func(name string, test func(c *cluster)) {
		c.Run(name, func(t *testing.T) {
			c := &cluster{T: t, Lab: c.Lab, sim: c.sim}
			c.reset(map[string]int{"compute-1": 20})
			test(c)
		})
	}
	run("a human confirms that the host is off", operatorConfirmsFencing)
	run("a human confirms a host that runs", func(c *cluster) {
		c.breakBMC("die", "compute-1")
		_, err := c.execOnAnyController("stonith_admin", "--fence", "compute-1")
		if err == nil {
			c.Error("it was fenced without a BMC")
		}
		_, err = c.execOnAnyController("stonith_admin", "--confirm=compute-1")
		c.must(err)
		c.must(c.WaitOnline(c.Context()))
		c.must(lab.Wait(c.Context(), time.Minute, "the warning to go", func(context.Context) error { return c.checkStatusLacks("compute-1 ") }))
		c.requireNoViolations(20)
		if r, err := c.sim.Check(c.Context()); err != nil || r.MostAccepted > 0 {
			c.Errorf("something was evacuated: %+v, %v", r, err)
		}
	})
	c.must(c.LoadConfig(c.Context(), c.writeConfig(resourceOnComputes)))
	run("a human confirms, and a resource runs on the compute hosts", operatorConfirmsFencing)
	c.must(c.LoadConfig(c.Context(), c.writeConfig(secondLevel(t))))
	run("a PDU cuts the power in a second level", func(c *cluster) {
		c.breakBMC("die", "compute-1")
		c.must(c.Kill(c.Context(), "compute-1", "power"))
		c.awaitEvacuated("compute-1") // gen may be 2: a busy cluster has called the hook twice
		c.requireNoViolations(20, "compute-1")
		c.requireOneEvacuationEach(20)
		c.awaitReturn("compute-1") // the PDU powers it on, too
	})
}

// operatorConfirmsFencing has compute-1 die with its BMC, and an operator confirm that it is off.
func operatorConfirmsFencing(c *cluster) {
	heal := c.breakBMC("die", "compute-1")
	c.must(c.Kill(c.Context(), "compute-1", "power"))
	// The longer nothing changes, the less often awaitHost polls. This command polls without a pause.
	_, err := c.Exec(c.Context(), "ctl1", "timeout", "100", "sh", "-c",
		"until nova-evac status --output json compute-1 | grep -q fencing_failed; do :; done")
	named := time.Now()
	c.must(err)
	h := c.awaitHost("compute-1", 2*time.Minute, "to be unfenced", func(h status.Host) bool { return h.Phase == status.Unfenced })
	c.Logf("named %v after its fencing had failed first, or up to a second less", named.Sub(h.Since).Round(100*time.Millisecond))
	const command = "stonith_admin --confirm=compute-1"
	if h.Total != 20 || !strings.HasSuffix(h.WaitingFor, command) {
		c.Errorf("%+v", h)
	}
	_, err = c.execOnAnyController(strings.Fields(command)...)
	c.must(err)
	began := time.Now()
	if h := c.awaitEvacuated("compute-1"); h.Done != 20 {
		c.Errorf("%+v", h)
	}
	c.Logf("evacuated %v after a human had confirmed", time.Since(began).Round(time.Second))
	c.requireNoViolations(20, "compute-1")
	c.requireOneEvacuationEach(20)
	heal()
	c.awaitReturn("compute-1")
	c.requireNoViolations(20)
}

// secondLevel is the example of a second fencing level, for the lab: its PDU has outlets of the hosts' names.
func secondLevel(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../../crm-examples/second-level.crm")
	if err != nil {
		t.Fatal(err)
	}
	example := string(text)
	for _, r := range [][2]string{{"stonith:fence_apc_snmp", "stonith:fence_lab"}, {"ip=pdu-1.example.org community=private", "ipport=6230"},
		{`"compute-1:1;compute-2:2;compute-3:3"`, `"compute-1:outlet-compute-1;compute-2:outlet-compute-2;compute-3:outlet-compute-3"`}} {
		if !strings.Contains(example, r[0]) {
			t.Fatalf("the example has no %s any more", r[0])
		}
		example = strings.Replace(example, r[0], r[1], 1)
	}
	return example
}

// writeConfig writes a configuration into a file.
func (c *cluster) writeConfig(text string) string {
	c.Helper()
	path := filepath.Join(c.TempDir(), "config.crm")
	c.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}
