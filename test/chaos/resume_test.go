package chaos

import "testing"

func TestResumeEvacuatesNoRunningGuest(t *testing.T) {
	const config = "off,nogate,nobroker,refence,poweron,autoreturn"
	for _, name := range []string{resumeAfterPowerOn, resumeAfterButton} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			on := guards{extraFaults: name, config: config}
			o := run(t, 1, on, *seed == 1)
			if len(o.violations) > 0 || o.shows("split_brain", on) {
				t.Errorf("violations: %v; exempted harm: %v", o.violations, o.harms)
			}
		})
	}
	t.Run("without the look at the source's power", func(t *testing.T) {
		t.Parallel()
		off := guards{noSource: true, extraFaults: resumeAfterButton, config: config}
		if !run(t, 1, off, false).shows("split_brain", off) {
			t.Error("the simulation has found no second guest")
		}
	})
}
