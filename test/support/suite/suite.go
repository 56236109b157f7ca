// Package suite decides which tests run. A plain `go test ./...` starts no lab, installs nothing, and skips the tests
// that take minutes. The targets of make set NOVA_EVAC_TESTS=all, which enables them.
package suite

import (
	"flag"
	"os"
	"testing"
)

const (
	variable, all = "NOVA_EVAC_TESTS", "all"
	setting       = variable + "=" + all
)

// Slow skips a test that takes minutes, unless all tests are enabled or -run selects it.
func Slow(t testing.TB) {
	t.Helper()
	if !allAreEnabled() && !isSelected() {
		t.Skip("this test is slow: set " + setting + ", or select it with -run")
	}
}

// Invasive skips a test that starts a lab or installs something, unless all tests are enabled. If -run selects the
// test, it fails instead: go test prints "ok" for a skipped test, which looks like the result that was asked for.
func Invasive(t testing.TB) {
	t.Helper()
	const advice = "this test starts a lab or installs packages: set " + setting + " to allow that"
	switch {
	case allAreEnabled():
	case isSelected():
		t.Fatal(advice)
	default:
		t.Skip(advice)
	}
}

// Lacks skips a test for which the machine lacks something. It fails the test if CI has enabled all tests. CI=true
// alone does not count, because CI services set it for every command.
func Lacks(t testing.TB, what string) {
	t.Helper()
	if allAreEnabled() && os.Getenv("CI") == "true" {
		t.Fatal("this test needs " + what + ", and with CI=true no test may be left out")
	} else {
		t.Skip("this test needs " + what)
	}
}

// allAreEnabled reads the variable at each call, because Go's cache of results notes only what a running test reads.
func allAreEnabled() bool { return os.Getenv(variable) == all }

func isSelected() bool { return flag.Lookup("test.run").Value.String() != "" }
