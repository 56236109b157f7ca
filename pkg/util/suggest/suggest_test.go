package suggest

import "testing"

func TestClosest(t *testing.T) {
	known := []string{"status", "host", "hold", "arm", "disarm", "instance-rules", "max-a", "max-bbbb", "max-cccc",
		"max-dddd", "max-eeee", "status"}
	for name, want := range map[string]string{
		"stauts":         ": did you mean status?",
		"STATUS":         ": did you mean status?",
		"instance_rules": ": did you mean instance-rules?",
		"rules":          ": did you mean instance-rules?",
		"hols":           ": did you mean hold?",
		"hosd":           ": did you mean hold or host?",
		"ar":             ": did you mean arm?",
		"rams":           "",
		"x":              "",
		"":               "",
		"frobnicate":     "",
	} {
		if got := Hint(Closest(name, known)); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
	if got := Closest("max", known[7:]); got != nil {
		t.Errorf("a part of four names: got %q, want none", got)
	}
}
