package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestTestsAreFoundThroughHelpers(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a_test.go": `package p
			func TestDirect(t *testing.T)  { synctest.Test(t, nil) }
			func TestHelped(t *testing.T)  { world{}.play(t) }
			func TestRealTime(t *testing.T) { time.Sleep(1) }`,
		"b_test.go": `package p
			func (w world) play(t *testing.T) { simulate(t); w.play(t) }
			func simulate(t *testing.T)       { synctest.Test(t, nil) }
			func TestProduct(t *testing.T)    { rehearse() }`,
		"c.go": "package p\nimport (\n\t\"testing/synctest\"\n)\nfunc rehearse() { synctest.Test(nil, nil) }",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := findTests(dir)
	if want := []string{"TestDirect", "TestHelped", "TestProduct"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
