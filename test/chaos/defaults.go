package chaos

import (
	"sync"
	"time"

	parameters "github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
)

// ---- exactly the recommended configuration

// recommendedConfig is what docs/installing.md prescribes.
var recommendedConfig = config{gate: true, broker: true, refence: true, oneEvacuator: true, monitors: true, defaults: true}

// defaultSettings returns what a supervisor has if no parameter is set.
var defaultSettings = sync.OnceValue(func() settings.Settings {
	cfg, _, err := parameters.Load(parameters.Sources{})
	if err != nil {
		panic(err)
	}
	return cfg.Supervisor
})

// defaultDraws fix the draws by which a world would set a parameter, so that the checks expect the defaults, too.
var defaultDraws = map[string]float64{
	"flapping": 1, "healthy": 1, "tiers": 1, "tags": 1, "stops": 1, "reserve": 1, "commands": 1,
	"evacuate_delay": 0, "verifies": 0,
}

// fixedDraw returns the result of a draw that the run's configuration or its kind of day dictates.
func (w *world) fixedDraw(about string) (value float64, fixed bool) {
	if w.isStory {
		return w.storyDraw(about)
	}
	if w.day != nil {
		value, fixed = w.day.draw(about)
	}
	if !fixed && w.config.defaults {
		value, fixed = defaultDraws[about]
	}
	return value, fixed
}

// apiTimeout returns api_timeout: how long a request can live inside the API.
func (c config) apiTimeout() time.Duration {
	if c.defaults {
		return defaultSettings().Policy.APITimeout
	}
	return apiTime
}
