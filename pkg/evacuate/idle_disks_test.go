package evacuate_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/rules"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestIdleDiskWaitsForItsHost(t *testing.T) {
	stopped := novasim.Batch{VMState: "stopped", FromImage: true}
	onFlavor := stopped
	onFlavor.ExtraSpecs = map[string]string{rules.LocalDisks: rules.Evacuate}
	for name, c := range map[string]struct {
		batch   novasim.Batch
		prepare func(w *world, id string)
		waits   bool
	}{
		"it is stopped":             {stopped, nil, true},
		"with an ephemeral disk":    {novasim.Batch{VMState: "stopped", Ephemeral: true}, nil, true},
		"with a volume too":         {novasim.Batch{VMState: "stopped", FromImage: true, DataVolume: true}, nil, true},
		"the site says leave":       {stopped, func(w *world, _ string) { w.engine.Policy.Rules.LocalDisks = rules.Leave }, true},
		"it runs":                   {novasim.Batch{FromImage: true}, nil, false},
		"its root is a volume":      {novasim.Batch{VMState: "stopped", BootVolume: true}, nil, false},
		"the site says evacuate":    {stopped, func(w *world, _ string) { w.engine.Policy.Rules.LocalDisks = rules.Evacuate }, false},
		"its flavor does":           {onFlavor, nil, false},
		"its disk is given up":      {stopped, func(w *world, _ string) { w.engine.Policy.Rules.GivesUpDisks = true }, false},
		"its user asks for a start": {stopped, func(w *world, id string) { w.must(w.cloud.Start(id, "req-user")) }, false},
		"Nova has stopped it after the crash": {novasim.Batch{FromImage: true}, func(w *world, id string) {
			w.changeHost(dead, novasim.HostChange{Power: "on", ResumeGuests: new(false)})
			for w.cloud.Instance(id).VMState != "stopped" {
				time.Sleep(time.Second)
			}
			w.changeHost(dead, novasim.HostChange{Power: "off"})
			w.engine.Marker.Since = time.Now()
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			c.batch.Host = dead
			simulateCloud(t, novasim.Config{Instances: []novasim.Batch{c.batch}}, func(w *world) {
				id := w.ids()[0]
				w.engine.Policy.Rules.LocalDisks = ""
				if c.prepare != nil {
					c.prepare(w, id)
				}
				w.run(nil)
				last := w.latestReport()
				if waits := w.cloud.Instance(id).Host == dead; waits != c.waits || (last.Off == 1) != c.waits {
					w.Errorf("it waits: got %t, want %t; %+v", waits, c.waits, last)
				}
				if says := record.Join(last.Messages...); c.waits && says.Urgency != record.NoAction {
					w.Errorf("it asks for an operator: %s", says)
				}
			})
		})
	}
}
