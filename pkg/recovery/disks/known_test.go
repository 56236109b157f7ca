package disks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestKnownSurvivesItsEncoding(t *testing.T) {
	for value, want := range map[string]string{
		"":                             "groups=",
		"groups=":                      "groups=",
		"groups=d,c;b,a;e":             "groups=a,b;c,d;e",
		"groups=a,b;c,d;b,c":           "groups=a,b,c,d",
		"kinds=ceph groups=a,b next=1": "groups=a,b",
		"groups=a,,<b>;;c.example\n":   "groups=a;c.example",
	} {
		if got := ParseKnown(value).Encode(); got != want {
			t.Errorf("%q: got %q, want %q", value, got, want)
		}
	}
}

func TestReportsShowWhoSharesAndWhoIsApart(t *testing.T) {
	var listed []nova.Service
	for _, host := range strings.Fields("a b c d") {
		listed = append(listed, nova.Service{Host: host})
	}
	for name, c := range map[string]struct {
		known        string
		reports      []string
		shown, apart string
	}{
		"local disks":                  {"", []string{"a:", "b:"}, "", "[]"},
		"two pools":                    {"a,c;b,d", []string{"a: c", "b: d", "c: a", "d: b"}, "a,c;b,d", "[]"},
		"a peer is off":                {"a,b", []string{"a: b-9h", "b!: a"}, "a,b", "[]"},
		"a peer is not asked":          {"a,b", []string{"a: b"}, "a,b", "[]"},
		"Nova does not list the other": {"", []string{"a: x"}, "", "[]"},
		"nobody answers":               {"a,b", []string{"a!: b", "b!: a"}, "", "[]"},
		"a mount is lost":              {"a,b", []string{"a:", "b: a-9h"}, "a,b", "[]"},
		"and the peer is silent":       {"a,b", []string{"a:", "b!: a-9h"}, "", "[]"},
		"and its old mark is deleted":  {"a,b,c", []string{"a:", "b: c", "c!:"}, "b,c", "[a]"},
		"a host has changed its pool":  {"a,b,c,d", []string{"a: b", "b: a", "c: d", "d: c"}, "a,b;c,d", "[a b c d]"},
		"the peers have gone":          {"a;b", []string{"a:", "b!:"}, "", "[a]"},
	} {
		t.Run(name, func(t *testing.T) {
			reports := reportsOf(c.reports...)
			shown := reports.Shown(listed)
			if got := shown.Encode(); got != groupsKey+c.shown {
				t.Errorf("shown: got %s, want %s", got, c.shown)
			}
			if got := fmt.Sprint(reports.Apart(ParseKnown(groupsKey+c.known), shown)); got != c.apart {
				t.Errorf("apart: got %s, want %s", got, c.apart)
			}
		})
	}
}

// Each of 1,000 hosts finds 1,000 marks, and each supervisor does this every 15 seconds.
func BenchmarkShown(b *testing.B) {
	reports, listed := reportsOf("a:"), []nova.Service{}
	shared := reports["a"]
	for n := range 1000 {
		host := fmt.Sprintf("compute-%04d.cloud.example.com", n)
		shared.Marks.Seen[host], reports[host], listed = shared.Marks.Written, shared, append(listed, nova.Service{Host: host})
	}
	for b.Loop() {
		reports.Shown(listed)
	}
}
