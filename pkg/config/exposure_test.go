package config

import "testing"

func TestOtherMachinesReadOnlyWhatWasChosen(t *testing.T) {
	for _, c := range []struct {
		address, expose string
		refused, page   bool
	}{
		{address: "127.0.0.1:9817", page: true},
		{address: "[::1]:9817", expose: "metrics", page: true},
		{address: "0.0.0.0:9817", refused: true},
		{address: "[::]:9817", expose: "Nothing", refused: true},
		{address: "192.0.2.1:9817", expose: "yes", refused: true},
		{address: "0.0.0.0:9817", expose: "metrics"},
		{address: "192.0.2.1:9817", expose: "metrics"},
		{address: "0.0.0.0:9817", expose: "ALL", page: true},
		{address: "localhost:9817", expose: "all", refused: true},
		{address: "0.0.0.0:0", expose: "all", refused: true},
	} {
		cfg, _, err := Load(Sources{Given: map[string]string{"metrics": c.address, "metrics_expose": c.expose}})
		if (err != nil) != c.refused || err == nil && cfg.ServesStatusPage() != c.page {
			t.Errorf("%+v: the page is served: %t; %v", c, cfg.ServesStatusPage(), err)
		}
	}
}
