package chaos

import "github.com/nova-evac/nova-evac/test/novasim"

// ---- TripleO's wrapper of nova-compute

// wrapped reports whether each nova-compute waits until forced_down of its host is cleared.
func (w *world) wrapped() bool {
	return w.guards.against() == "wrapper" || ordinaries() == "wrapper" || w.has("wrapper") && w.chance("wrapper") < 0.05
}

// wrapComputes gives a cloud the wrapper, and a Nova of its time: a newer one never lets such a host return.
func (w *world) wrapComputes(cfg *novasim.Config) {
	cfg.StartWrapper, cfg.ForcesUpUnchecked = w.wrapped(), w.wrapped()
}
