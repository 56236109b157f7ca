package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

func TestASlowBMCDelaysItsPDUByTheUsualTimeAtMost(t *testing.T) {
	type answer struct {
		status  PowerStatus
		seconds time.Duration
	}
	c := cib.Config{
		Levels: []cib.Level{{Index: 1, Target: "n1", Devices: []string{"bmc"}},
			{Index: 2, Target: "n1", Devices: []string{"pdu"}}},
		Primitives: []cib.Primitive{{ID: "bmc", Class: "stonith", Type: "fence_ipmilan"},
			{ID: "pdu", Class: "stonith", Type: "fence_apc"}},
	}
	for name, day := range map[string]struct{ bmc, pdu, want answer }{
		"the BMC is in time":          {answer{ReportedOff, 19}, answer{ReportedOn, 1}, answer{ReportedOff, 19}},
		"it fails at once":            {answer{PowerSilent, 1}, answer{ReportedOn, 1}, answer{ReportedOn, 2}},
		"it hangs":                    {answer{PowerSilent, 120}, answer{ReportedOn, 1}, answer{ReportedOn, 20}},
		"it hangs, and the PDU lags":  {answer{PowerSilent, 120}, answer{ReportedOn, 30}, answer{ReportedOn, 34}},
		"it is slow, and the PDU out": {answer{ReportedOff, 40}, answer{PowerSilent, 20}, answer{ReportedOff, 40}},
		"both are silent":             {answer{PowerSilent, 60}, answer{PowerSilent, 20}, answer{PowerSilent, 60}},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			status := firstPowerStatus(c, "n1", func(device cib.Primitive) PowerStatus {
				a := map[string]answer{"bmc": day.bmc, "pdu": day.pdu}[device.ID]
				loop.Sleep(t.Context(), a.seconds*time.Second+time.Millisecond) // not at the instant of a review
				return a.status
			})
			if got := (answer{status, time.Since(began) / time.Second}); got != day.want {
				t.Errorf("%s: status and seconds: got %d, want %d", name, got, day.want)
			}
		})
	}
}
