package hostname

import "testing"

func TestHint(t *testing.T) {
	known := []string{"compute-1.x.org", "compute-2.x.org", "compute-2.y.org", "compute-10.x.org", "gpu-1"}
	for name, want := range map[string]string{
		"comptue-1":       ": did you mean compute-1.x.org?",
		"compute1":        ": did you mean compute-1.x.org?",
		"compute-01":      ": did you mean compute-1.x.org?",
		"compute-1.x.com": ": did you mean compute-1.x.org?",
		"computer-2":      ": did you mean compute-2.x.org or compute-2.y.org?",
		"compute-7":       "",
		"compute-100":     "",
		"compute":         "",
		"web-1":           "",
	} {
		if got := Hint(name, known); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
