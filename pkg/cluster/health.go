package cluster

import (
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// healthPrefix begins the node attributes with which Pacemaker's own agents report a node's health.
const healthPrefix = "#health"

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
	if strings.HasPrefix(name, healthPrefix) {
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
// the CIB shows which exist.
func healthAttributesOf(c cibconfig.Config) map[string]map[string]string {
	all := map[string]map[string]string{}
	for _, pair := range c.Status.Find("node_state", "transient_attributes", "instance_attributes", "nvpair") {
		if name := pair.Attr("name"); strings.HasPrefix(name, healthPrefix) {
			all[name] = nil
		}
	}
	for _, node := range c.Nodes {
		for name, value := range node.Attributes {
			if !strings.HasPrefix(name, healthPrefix) {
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
