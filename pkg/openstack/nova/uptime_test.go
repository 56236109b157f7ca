package nova

import (
	"testing"
	"time"
)

func TestParseUptime(t *testing.T) {
	const unknown = -1
	for text, want := range map[string]time.Duration{
		" 08:32:11 up 0 min,  0 user,  load average: 0.20, 0.12, 0.14\n":           0,
		" 08:32:11 up 59 min,  1 user,  load average: 0.20, 0.12, 0.14\n":          59 * time.Minute,
		" 08:32:11 up  1:02,  2 users,  load average: 0.20, 0.12, 0.14\n":          62 * time.Minute,
		" 08:32:11 up 1 day, 5 min,  0 users,  load average: 0.20, 0.12, 0.14\n":   24*time.Hour + 5*time.Minute,
		" 08:32:11 up 93 days, 18:25, 12 users,  load average: 0.20, 0.12, 0.14\n": (93*24+18)*time.Hour + 25*time.Minute,
		" 08:32:11 up 2 days,  3:04,  0 users,  load average: 0.20, 0.12, 0.14\n":  51*time.Hour + 4*time.Minute,
		" 08:32:11  up 2 days  3:04,  0 users,  load average: 0.20, 0.12, 0.14\n":  51*time.Hour + 4*time.Minute,
		" 08:32:11 up 1 year, 5 min,  0 users,  load average: 0.20, 0.12, 0.14\n":  unknown,
		"08:32:11 up 0:05:03.120000,  0 users,  load average: 0, 0, 0":             unknown,
		"IPL at 11/14/17 10:47:44 EST":                                             unknown,
		"":                                                                         unknown,
	} {
		if got, ok := parseUptime(text); ok != (want != unknown) || ok && got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, ok, want)
		}
	}
}
