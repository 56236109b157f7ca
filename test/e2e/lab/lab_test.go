package lab

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Up runs no script for a lab that has nodes already, so a directory can stand in for one.
func TestOnlyASiteIsKeptAsASite(t *testing.T) {
	const prefix = "nova-evac-lab-"
	dir, err := os.MkdirTemp("/tmp", prefix)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Mkdir(filepath.Join(dir, "nodes"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("NOVA_EVAC_LAB", strings.TrimPrefix(filepath.Base(dir), prefix))

	if _, err := Up(t.Context(), Options{Keep: true}); err != nil {
		t.Errorf("a plain lab, kept as one: %v", err)
	}
	if _, err := Up(t.Context(), Options{Keep: true, Systemd: true}); !errors.Is(err, errNotASite) {
		t.Errorf("a plain lab, kept as a site: got %v, want %v", err, errNotASite)
	}
	if err := os.Symlink(t.TempDir(), filepath.Join(dir, "image")); err != nil {
		t.Fatal(err)
	}
	if _, err := Up(t.Context(), Options{Keep: true, Systemd: true}); err != nil {
		t.Errorf("a site, kept as one: %v", err)
	}
}
