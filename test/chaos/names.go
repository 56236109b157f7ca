package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// ---- the names of compute hosts

// names are a compute host's names besides Nova's.
type names struct {
	node string // the cluster's
	// plugs are the host's names at its fence device. There are two if an
	// operator may correct the host map at any time.
	plugs []string
}

// assignNames gives the compute hosts their names, by chance: one for all purposes, short and full
// ones, capitals, a host map, or a host map that changes.
func (w *world) assignNames(hosts int) {
	kind := w.chance("names")
	if w.guards.requiredFaults() == twoRecords {
		kind = 0.8
	}
	for n := range hosts {
		host := fmt.Sprintf("compute-%d", n+1)
		of, full := names{host, []string{host}}, host+".x.org"
		switch {
		case kind < 0.5:
		case kind < 0.6:
			host = full
		case kind < 0.7:
			host = strings.ToUpper(host)
		case kind < 0.85:
			of.plugs, host = []string{host, full}, full
		default:
			of, host = names{fmt.Sprintf("node-%d", n+1), []string{full, host}}, full
		}
		w.hosts = append(w.hosts, host)
		w.names[host] = of
		w.machines[host] = &machine{up: true, connectedAt: w.began, powerLock: make(chan struct{}, 1)}
	}
	w.hasAliases = kind >= 0.5
	// The service of an old host name, which nobody has deleted.
	if kind >= 0.7 && w.chance("stale") < 0.3 {
		w.staleService = nova.Service{ID: "stale", Host: "compute-1", Enabled: true, Updated: w.clock(novaClock)().Add(-30 * 24 * time.Hour)}
	}
}

// plug returns the name under which the fencing level calls the hook, and the node's name if that is another one.
func (w *world) plug(about, host string) (plug, node string) {
	of := w.names[host]
	plug, node = of.plugs[int(w.chance("plug "+about)*float64(len(of.plugs)))], of.node
	if node == plug {
		node = ""
	}
	return plug, node
}

// novaName returns Nova's name of the host that has a name in the cluster or in a record; empty: no host has it.
func (w *world) novaName(name string) string {
	for _, host := range w.hosts {
		of := w.names[host]
		if strings.EqualFold(name, host) || name == of.node || slices.Contains(of.plugs, name) {
			return host
		}
	}
	return ""
}

// nodeOf gives the cluster's node of a host, as the shell finds it by the host map.
func (w *world) nodeOf(_ context.Context, names ...string) (string, error) {
	for _, name := range names {
		if host := w.novaName(name); host != "" {
			return w.names[host].node, nil
		}
	}
	return "", nil
}
