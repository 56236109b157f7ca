// Package promise lets a lab print a time that it has measured beside what the manual says of it.
//
// No test fails for being late, because the labs share their CPUs. The summary of the release test lists both times.
package promise

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// Time is a time that the manual states.
type Time struct {
	what string
	page string
	// pattern matches the statement, with its lines joined. Its group is the time.
	pattern string
}

// The times that the labs measure.
var (
	PowerLoss      = recovery("a host loses its power")
	Hang           = recovery("a host hangs, or loses its network")
	ThreeHang      = recovery("three hosts hang")
	PulledPlug     = recovery("a plug is pulled, with a PDU")
	Hyperconverged = recovery("a hyperconverged machine loses its power")
	Blackout       = recovery("the whole site loses its power")
	GuestCrash     = recovery("a guest's QEMU crashes")

	PowerCutRecord = Time{"a host without power is recorded", "docs/detection.md", `loses its power \|[^|]*\| ([^|]*) \|`}
	PanicRecord    = Time{"a host with a logged panic is recorded", "docs/detection.md", `its BMC logs it \|[^|]*\| ([^|]*) \|`}

	PowerOn      = Time{"a fenced host is powered on", "docs/reference/waits.md", `dead host's connection \| ([^|]*) \|`}
	SilenceAlert = Time{"silent hosts raise an alert", "docs/network.md", `critical alert (within [a-z ]+)`}
	StorageStall = Time{"a pause of Ceph for 100 s delays the recovery", "docs/reference/storage.md",
		`delays the recovery by (its own length, and by at most \d+ seconds more)`}
	StorageAlert = Time{"a lost storage network raises an alert", "docs/health.md", `HealthCheckFails.md\) (within \w+ \w+)`}
)

// recovery is the time in the row of the README's table that begins with a failure.
func recovery(failure string) Time {
	return Time{"guests work after " + failure, "README.md", `\| ` + regexp.QuoteMeta(failure) + `[^|]*\|[^|]*\| ([^|]*) \|`}
}

// stated returns the manual's words for the time. The working directory has to be that of a package in test.
func (p Time) stated() (string, error) {
	page, err := os.ReadFile(filepath.Join("../..", p.page))
	if err != nil {
		return "", fmt.Errorf("read the manual: %w", err)
	}
	match := regexp.MustCompile(p.pattern).FindStringSubmatch(strings.Join(strings.Fields(string(page)), " "))
	if match == nil {
		return "", fmt.Errorf("%s does not say when %s: nothing matches %s", p.page, p.what, p.pattern)
	}
	return match[1], nil
}

// Marker precedes each measured time in a test's log.
const Marker = "promised time: "

// Measured logs how long it took.
func (p Time) Measured(t testing.TB, took time.Duration) {
	t.Helper()
	stated, err := p.stated()
	if err != nil { // this package's test fails for that, which is cheaper than a failed lab
		stated = err.Error()
	}
	t.Logf("%s%s: measured %.0f s; %s says %q", Marker, p.what, took.Seconds(), p.page, stated)
}
