package cluster

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// healthPrefix begins the node attributes with which Pacemaker's own agents report a node's health.
const healthPrefix = "#health"

// IsHealthAttribute reports whether an attribute is one of those.
func IsHealthAttribute(name string) bool { return strings.HasPrefix(name, healthPrefix) }

// Health is what one node attribute says about its node.
type Health int

// The states of an attribute. One that is missing, or has any other value, is unknown.
const (
	HealthUnknown Health = iota
	HealthGood
	HealthBad
)

// HealthOf interprets the value of an attribute. Pacemaker's health attributes are colours, and for them the number 0
// is no fault. Any other attribute counts what works, as those of ocf:pacemaker:ping and ocf:heartbeat:ethmonitor do.
func HealthOf(name, value string) Health {
	if IsHealthAttribute(name) {
		return map[string]Health{"green": HealthGood, "red": HealthBad}[strings.ToLower(value)]
	}
	switch n, err := strconv.Atoi(value); {
	case err != nil, n < 0:
		return HealthUnknown
	case n == 0:
		return HealthBad
	}
	return HealthGood
}

// healthAttributesOf returns the value of Coverage.HealthAttributes. The attribute manager cannot list names, so only
// the CIB shows which exist. ACLs may keep a remote node's attributes out of the CIB, so those of the probes count too.
func healthAttributesOf(c cib.Config) map[string]map[string]string {
	all := map[string]map[string]string{}
	for _, pair := range c.Status.Find("node_state", "transient_attributes", "instance_attributes", "nvpair") {
		if name := pair.Attr("name"); IsHealthAttribute(name) {
			all[name] = nil
		}
	}
	for _, p := range c.Primitives {
		if name := p.Attribute(); IsHealthAttribute(name) {
			all[name] = nil
		}
	}
	for _, node := range c.Nodes {
		for name, value := range node.Attributes {
			if !IsHealthAttribute(name) {
				continue
			}
			if all[name] == nil {
				all[name] = map[string]string{}
			}
			all[name][node.Name] = value
		}
	}
	return all
}

// ProbedNodes returns the value of Coverage.Probed. results are those of c's status. An attribute has no age, and keeps
// its value when its probe is paused, hangs or fails. So only a successful last monitor shows that it is current.
func ProbedNodes(c cib.Config, results map[string]map[string]Result) map[string]map[string]bool {
	probed := map[string]map[string]bool{}
	for _, p := range c.Primitives {
		name := p.Attribute()
		if name == "" {
			continue
		}
		if probed[name] == nil {
			probed[name] = map[string]bool{}
		}
		if c.IsPaused(p) {
			continue
		}
		for node, byResource := range results {
			if r := byResource[p.ID]; r.Action == "monitor" && !r.probe && r.Code == 0 {
				probed[name][node] = true
			}
		}
	}
	return probed
}

// healthFencingName is the name of the nvpair that holds Coverage.LastHealthFencing.
const healthFencingName = "health-fencing"

// NoteHealthFencing replaces Coverage.LastHealthFencing.
func (Recovery) NoteHealthFencing(ctx context.Context, f record.HealthFencing) error {
	if err := putNote(ctx, healthFencingName, f.Encode()); err != nil {
		return fmt.Errorf("note that %s is fenced for its health: %w", f.Host, err)
	}
	return nil
}
