package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestFindingsHaveTheInstancesThatTheirTextOmits(t *testing.T) {
	const instances = 6
	f := cloudOf("a", "b")
	for n := range instances {
		f.Cloud.boot("a", fmt.Sprint("paused-", n), 1, 1).VMState = "paused"
		f.Cloud.boot("a", fmt.Sprint("vtpm-", n), 1, 1).ExtraSpecs = specs{"hw:tpm_version": "2.0"}
	}
	var ck checker
	ck.checkInstances(*f)
	for _, about := range []string{"paused", "vtpm"} {
		at := slices.IndexFunc(ck.findings, func(f Finding) bool { return f.About == about })
		if at < 0 {
			t.Fatalf("findings: got %+v, want one about %s", ck.findings, about)
		}
		found, want := ck.findings[at], "and 2 more, which 'nova-evac check --output json' lists"
		if len(found.Instances) != instances || !strings.Contains(found.Found, want) {
			t.Errorf("got %+v, want %d instances, and %q", found, instances, want)
		}
	}
}
