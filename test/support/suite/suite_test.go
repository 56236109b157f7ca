package suite

import (
	"flag"
	"os"
	"regexp"
	"testing"
)

type recorder struct {
	testing.TB
	result string
}

func (r *recorder) Skip(...any)  { r.result = "skips" }
func (r *recorder) Fatal(...any) { r.result = "fails" }

func TestWhichTestsRun(t *testing.T) {
	run := flag.Lookup("test.run").Value
	defer run.Set(run.String())
	for _, c := range []struct {
		tests, ci, run string
		want           [3]string
	}{
		{"", "", "", [3]string{"skips", "skips", "skips"}},
		{"", "true", "", [3]string{"skips", "skips", "skips"}},
		{"", "", "TestStorm", [3]string{"runs", "fails", "skips"}},
		{all, "", "", [3]string{"runs", "runs", "skips"}},
		{all, "true", "TestStorm", [3]string{"runs", "runs", "fails"}},
	} {
		t.Setenv(variable, c.tests)
		t.Setenv("CI", c.ci)
		if err := run.Set(c.run); err != nil {
			t.Fatal(err)
		}
		slow, invasive, lacks := &recorder{t, "runs"}, &recorder{t, "runs"}, &recorder{t, "runs"}
		Slow(slow)
		Invasive(invasive)
		Lacks(lacks, "root")
		if got := [3]string{slow.result, invasive.result, lacks.result}; got != c.want {
			t.Errorf("%+v: Slow, Invasive and Lacks: got %v", c, got)
		}
	}
}

// Without the setting, a target would pass by skipping its tests. A lane does not inherit the environment.
func TestEachEntryPointEnablesAllTests(t *testing.T) {
	enables := regexp.MustCompile(`(?m)^(export|exec .* env .*) ` + variable + ` ?= ?` + all + `\b`)
	for _, path := range []string{"../../../Makefile", "../../check.sh", "../../lab/lanes/run.sh"} {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !enables.Match(text) {
			t.Errorf("%s does not set %s", path, setting)
		}
	}
}
