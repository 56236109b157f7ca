package status

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

var picture = flag.String("picture", "", "have chromium draw the status page into this PNG file")

// TestPageOfTheManual also draws the manual's picture of the status page:
//
//	go test ./pkg/status -run TestPageOfTheManual -picture "$PWD/docs/images/status-page.png"
func TestPageOfTheManual(t *testing.T) {
	unbound := verify.Result{
		State: verify.NeedsLook, Cause: verify.PortUnbound, Name: "db-2", Host: "compute-5",
		Instance: "7c1f0a52-8f5a-4d0e-9a53-6f0f3f7f4b10", Subject: "5b1c93e4-20d7-4c8b-b1a6-d94e07c3a2f1",
	}
	text := render(t, pageOf(24, evacuating("compute-7"), withFindings("compute-12", unbound)))
	content := text[strings.Index(text, "<main>"):strings.Index(text, "<script>")]
	golden.Compare(t, filepath.Join("testdata", "page.golden"), content)
	if *picture != "" {
		draw(t, text, *picture)
	}
}

// draw has chromium write a screenshot of a page to a file.
func draw(t *testing.T, text, file string) {
	t.Helper()
	dir := t.TempDir()
	page := filepath.Join(dir, "page.html")
	if err := os.WriteFile(page, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--headless", "--disable-gpu", "--disable-background-networking", "--disable-component-update", "--no-first-run",
		"--hide-scrollbars", "--user-data-dir=" + filepath.Join(dir, "profile"), "--window-size=1200,800",
		"--screenshot=" + file, "file://" + page,
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox")
	}
	if out, err := exec.CommandContext(t.Context(), "chromium", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}
