package config

import (
	"slices"
	"testing"
)

func TestPathOfATransportFileMayContainASpace(t *testing.T) {
	for text, want := range map[string][]string{
		"":                                   nil,
		"/etc/cell 1/nova.conf":              {"/etc/cell 1/nova.conf"},
		" /etc/cell 1.conf , /etc/b.conf,":   {"/etc/cell 1.conf", "/etc/b.conf"},
		"/etc/a.conf /etc/b.conf\n/c 2.conf": {"/etc/a.conf", "/etc/b.conf", "/c 2.conf"},
	} {
		cfg, _, err := Load(Sources{Given: map[string]string{"transport_url_file": text}})
		if err != nil || !slices.Equal(cfg.TransportURLFiles, want) {
			t.Errorf("%q: got %q (%v), want %q", text, cfg.TransportURLFiles, err, want)
		}
	}
	if _, err := ParseAssignments([]string{"transport_url_file=/etc/cell 1/nova.conf"}); err != nil {
		t.Errorf("setup --set refuses it: %v", err)
	}
}
