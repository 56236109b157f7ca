package evacuate_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestALocalDiskWaitsForItsHostByDefault(t *testing.T) {
	type outcome struct{ waits, wasOff bool }
	moves, isDown, isOff := outcome{}, outcome{waits: true}, outcome{true, true}
	stopped := novasim.Batch{VMState: "stopped", FromImage: true}
	onFlavor := stopped
	onFlavor.ExtraSpecs = map[string]string{rules.LocalDisks: rules.Evacuate}
	for name, c := range map[string]struct {
		batch   novasim.Batch
		prepare func(w *world, id string)
		want    outcome
	}{
		"it is stopped":             {stopped, nil, isOff},
		"with an ephemeral disk":    {novasim.Batch{VMState: "stopped", Ephemeral: true}, nil, isOff},
		"with a volume too":         {novasim.Batch{VMState: "stopped", FromImage: true, DataVolume: true}, nil, isOff},
		"the site says leave":       {stopped, func(w *world, _ string) { w.engine.Policy.Rules.LocalDisks = rules.Leave }, isOff},
		"it runs":                   {novasim.Batch{FromImage: true}, nil, isDown},
		"its root is a volume":      {novasim.Batch{VMState: "stopped", BootVolume: true}, nil, moves},
		"the site says evacuate":    {stopped, func(w *world, _ string) { w.engine.Policy.Rules.LocalDisks = rules.Evacuate }, moves},
		"its flavor does":           {onFlavor, nil, moves},
		"its disk is given up":      {stopped, func(w *world, _ string) { w.engine.Policy.Rules.GivesUpDisks = true }, moves},
		"its user asks for a start": {stopped, func(w *world, id string) { w.must(w.cloud.Start(id, "req-user")) }, isDown},
		"Nova has stopped it after the crash": {novasim.Batch{FromImage: true}, func(w *world, id string) {
			w.changeHost(dead, novasim.HostChange{Power: "on", ResumeGuests: new(false)})
			for w.cloud.Instance(id).VMState != "stopped" {
				time.Sleep(time.Second)
			}
			w.changeHost(dead, novasim.HostChange{Power: "off"})
			w.engine.Marker.Since = time.Now()
		}, isDown},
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
				if got := (outcome{w.cloud.Instance(id).Host == dead, last.Off == 1}); got != c.want {
					w.Errorf("got %+v, want %+v; %+v", got, c.want, last)
				}
				if says := record.Join(last.Messages...); c.want == isOff && says.Urgency != record.NoAction {
					w.Errorf("it asks for an operator: %s", says)
				}
			})
		})
	}
}
