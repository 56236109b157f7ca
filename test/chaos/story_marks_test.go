package chaos

import "testing"

// In each of these stories only the mark keeps guests from running twice, or a rack from losing its power.
func TestScenariosHarmALivingHostWhenAGuardIsOff(t *testing.T) {
	expectGuardsMatter(t, []guardedStory{
		{"marks-false-confirmation", guards{noMarkReading: true}, "split_brain"},
		{"marks-false-declaration", guards{noMarkReading: true}, "split_brain"},
		{"marks-strangers-bmc", guards{noMarkReading: true}, "split_brain"},
		{"marks-rack", guards{noMarkReading: true}, "whose mark advances"},
		{"marks-short-silence", guards{noSilentMarks: true}, "split_brain"},
	})
}
