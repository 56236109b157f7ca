package report

import (
	"bytes"
	"image/color"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/support/suite"
)

func TestABrowserDrawsThePage(t *testing.T) {
	browser, err := exec.LookPath("chromium")
	if err != nil {
		suite.Lacks(t, "chromium")
	}
	dir := t.TempDir()
	page, picture := filepath.Join(dir, "page.html"), filepath.Join(dir, "page.png")
	var text bytes.Buffer
	if err := Build(eventful()).HTML(&text); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(page, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), browser, "--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--enable-logging=stderr",
		"--user-data-dir="+filepath.Join(dir, "profile"), "--window-size=1200,1100", "--screenshot="+picture, "file://"+page)
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if strings.Contains(string(out), "CONSOLE") {
		t.Errorf("the page is in error: %s", out)
	}
	file, err := os.Open(picture)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	drawn, err := png.Decode(file)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[color.RGBA]int{}
	for y := range drawn.Bounds().Dy() {
		for x := range drawn.Bounds().Dx() {
			r, g, b, _ := drawn.At(x, y).RGBA()
			seen[color.RGBA{uint8(r >> 8), uint8(g >> 8), uint8(b >> 8), 255}]++
		}
	}
	for what, c := range map[string]color.RGBA{
		"waiting": {0xcf, 0xd6, 0xe1, 255}, "rebuilding": {0x3b, 0x82, 0xf6, 255}, "failed": {0xdc, 0x26, 0x26, 255}, "retried": {0xf5, 0xb5, 0x4a, 255},
		"a takeover": {0x7c, 0x3a, 0xed, 255}, "a hold": {0xb4, 0x53, 0x09, 255},
		"detection": {0x64, 0x74, 0x8b, 255}, "fencing": {0xf4, 0x72, 0xb6, 255}, "boot": {0x5e, 0xea, 0xd4, 255},
	} {
		// The legend has each colour as well, so the page needs more dots than the legend has.
		if least := 12 * 14; seen[c] <= least {
			t.Errorf("%s: %d dots", what, seen[c])
		}
	}
}
