package forecast

import (
	"errors"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// predicted is the engine's prediction for an active instance.
func predicted(id string, turn int) evacuate.Prediction {
	return evacuate.Prediction{ID: id, Name: id,
		Server: nova.Server{ID: id, VMState: "active"}, Turn: turn}
}

func TestWhyNotMovable(t *testing.T) {
	type prediction = evacuate.Prediction
	const notRecovered = `'nova-evac plan a' does not show the instance db as recovered`
	for name, c := range map[string]struct {
		change func(f *Facts, db *prediction)
		want   string
	}{
		"all can move":     {func(*Facts, *prediction) {}, ""},
		"a local disk":     {func(_ *Facts, db *prediction) { db.Server.FromImage = true }, `the instance db would lose its local disk`},
		"an ephemeral one": {func(_ *Facts, db *prediction) { db.Server.Ephemeral = true }, `the instance db would lose its local disk`},
		"a shared disk":    {func(_ *Facts, db *prediction) { db.Server.FromImage, db.SharedDisk = true, true }, ""},
		"an image, and its root on a volume": {
			func(_ *Facts, db *prediction) { db.Server.FromImage, db.Server.Volumes = true, []string{"root"} }, ""},
		"a stopped instance with a local disk": {
			func(_ *Facts, db *prediction) { db.Server.FromImage, db.Server.VMState = true, "stopped" },
			`the instance db would lose its local disk`},
		"one that stays":      {func(_ *Facts, db *prediction) { db.Server.FromImage, db.Server.VMState, db.Turn = true, "stopped", 0 }, ""},
		"a running one stays": {func(_ *Facts, db *prediction) { db.Turn = 0 }, notRecovered},
		"a guest in error stays": {
			func(_ *Facts, db *prediction) {
				db.Server.VMState, db.Server.PowerState, db.Turn = "error", nova.PowerRunning, 0
			},
			notRecovered},
		"a migration": {func(_ *Facts, db *prediction) { db.Server.TaskState = "migrating" }, `the instance db is being migrated`},
		"no capacity": {func(f *Facts, _ *prediction) { f.Cloud.boot("b", "big", 1, 3000) }, `the instance db fits on no healthy host`},
		"capacity only on an unhealthy host": {
			func(f *Facts, _ *prediction) { f.Unhealthy = []string{"a", "b"} }, `the instance db fits on no healthy host`},
		"no healthy host": {
			func(f *Facts, _ *prediction) { f.Unhealthy = []string{"a", "b", "c"} }, "no healthy host could take its instances"},
		"no placement": {func(f *Facts, _ *prediction) { f.Cloud.NoPlacement = true }, notRecovered},
		"Cinder does not answer": {
			func(f *Facts, _ *prediction) { f.Cloud.Volumes.Err = errors.New("503") },
			"'nova-evac plan a' cannot judge all of its instances"},
	} {
		f := cloudOf("a", "b", "c")
		f.Supervisor.Policy.Rules.LocalDisks = rules.Evacuate
		f.Unhealthy = []string{"a"}
		f.Cloud.boot("a", "db", 1, 2048)
		f.Cloud.boot("a", "web", 1, 512)
		f.Cloud.boot("c", "other", 1, 3000)
		predictions := []prediction{predicted("db", 1), predicted("web", 2)}
		c.change(f, &predictions[0])
		if got := whyNotMovable(*f, "a", predictions, map[string]bool{"db": true}); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
