package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// trueDowntime lasts from the loss of an instance's guest until the start of the next one.
type trueDowntime struct {
	id       string
	down, up time.Time
}

// TestHistoryOutlastsTheControllers has three outages. ctl3 has no supervisor during the second, and ctl2's disk is
// full during the third. Then an instance is deleted, and all controllers lose their power.
func TestHistoryOutlastsTheControllers(t *testing.T) {
	const history = string(archive.Lasting)
	c := startLab(t, lab.Novasim, 3)
	c.reset(map[string]int{"compute-1": 3, "compute-2": 2, "compute-3": 2})
	c.awaitAllProtected()
	var truth []trueDowntime
	fail := func(host string) {
		before := time.Now()
		c.must(c.Kill(c.Context(), host, "power"))
		c.awaitEvacuated(host)
		c.awaitReturn(host)
		state, err := c.sim.State(c.Context())
		c.must(err)
		for _, i := range state.Instances {
			if i.Down.After(before) {
				truth = append(truth, trueDowntime{i.ID, i.Down, i.Up})
			}
		}
	}
	awaitKept := func(outages int, nodes ...string) {
		for _, node := range nodes {
			c.awaitShell(node, fmt.Sprintf("cd %s/outages && [ $(ls | wc -l) = %d ] && ! ls | grep _open_", history, outages))
		}
	}

	fail("compute-1")
	awaitKept(1, lab.Controllers...)

	c.shell("ctl1", "crm_resource --ban --resource nova-evacuate-clone --node ctl3")
	c.awaitShell("ctl3", "! nova-evac ocf monitor")
	fail("compute-2")
	c.shell("ctl1", "crm_resource --clear --resource nova-evacuate-clone --node ctl3")
	awaitKept(2, lab.Controllers...)

	c.shell("ctl2", "mount -t tmpfs -o size=4k,mode=0700 full "+history+"/outages && fallocate -l 4k "+history+"/outages/x")
	fail("compute-3")
	c.awaitShell("ctl2", "nova-evac status | tr -s ' \n' ' ' | grep 'ctl2 cannot write its history.*no space left'")
	c.shell("ctl2", "umount "+history+"/outages")
	awaitKept(3, lab.Controllers...)

	if code := c.nova().do(c, http.MethodDelete, "/servers/"+truth[0].id, ""); code != http.StatusNoContent {
		t.Fatalf("the deletion of an instance: got %d", code)
	}
	c.powerCycleControllers()
	c.must(c.WaitOnline(c.Context(), lab.Controllers...))

	for _, node := range lab.Controllers {
		c.shell(node, "! grep -s fenced /run/nova-evac/journal.jsonl && ! find "+history+" -perm /077 | grep .")
		p := c.requireTrueMonth(node, truth)
		if hasAllLimits := p.Total.Downtime.Max != nil; hasAllLimits != (node != "ctl3") {
			t.Errorf("%s has both limits of each downtime: got %v, want that unless it has missed one", node, hasAllLimits)
		}
	}
	copied, err := c.Exec(c.Context(), "ctl1", "sh", "-c", "tar -cz -C "+history+" . | base64 -w0")
	c.must(err)
	c.shell("ctl3", "mkdir /root/ctl1 && echo "+strings.TrimSpace(copied)+" | base64 -d | tar -xz -C /root/ctl1")
	if p := c.requireTrueMonth("ctl3", truth, "--merge", "/root/ctl1"); p.Total.Downtime.Max == nil {
		t.Error("ctl3 lacks a limit that ctl1 has")
	}
	t.Logf("the history of ctl1, as tar.gz: %s", copied)
}

// requireTrueMonth returns a controller's report of the month. It has to enclose each true downtime, and may lack the
// upper limit only for a time that the controller says it has missed.
func (c *cluster) requireTrueMonth(node string, truth []trueDowntime, options ...string) (p report.Period) {
	c.Helper()
	command := append([]string{"nova-evac", "report", "--month", time.Now().UTC().Format("2006-01")}, options...)
	c.must(lab.Wait(c.Context(), time.Minute, "the month of "+node, func(ctx context.Context) error {
		out, err := c.Exec(ctx, node, append(command, "--output", "json")...)
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(out), &p)
	}))
	text, err := c.Exec(c.Context(), node, command...)
	c.must(err)
	c.Logf("%s: %s:\n%s", node, command, text)
	if len(p.Outages) != 3 {
		c.Fatalf("%s: outages: got %d, want 3", node, len(p.Outages))
	}
	for _, want := range truth {
		n := slices.IndexFunc(p.Outages, func(r report.Report) bool { return r.Fenced.After(want.down.Add(-time.Second)) })
		k := slices.IndexFunc(p.Outages[n].Instances, func(i report.Instance) bool { return i.ID == want.id })
		if k < 0 {
			c.Errorf("%s: the outage of %s lacks %s", node, p.Outages[n].Host, want.id)
			continue
		}
		got, downtime := p.Outages[n].Instances[k].Interruption, want.up.Sub(want.down)
		c.Logf("%s: %s was down for %v; reported: %v to %v, complete: %v", node, want.id, downtime, got.Min, got.Max,
			got.Complete)
		isMissed := slices.ContainsFunc(p.Missed, func(s archive.Span) bool {
			return s.From.Before(want.down) && s.To.After(want.down)
		})
		isTooShort := got.Complete && time.Duration(got.Max) < downtime
		if time.Duration(got.Min) > downtime || isTooShort || !got.Complete && !isMissed {
			c.Errorf("%s: %s was down for %v, and the report says %+v", node, want.id, downtime, got)
		}
	}
	return p
}
