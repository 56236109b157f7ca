package cib

import (
	"fmt"
	"hash/fnv"
	"maps"
)

// PowerFingerprint returns a short text that changes when a node's fencing may switch another machine than before. It
// is "" if none of its fencing levels has a power device. It depends on no password or timeout, and may be stored.
func (c Config) PowerFingerprint(node string) string {
	c.FenceActions = nil // only some readers have them
	hash, hasDevice := fnv.New32a(), false
	for _, level := range c.LevelsOf(node) {
		var devices []string
		for _, id := range level.Devices {
			if device, _ := c.Primitive(id); c.CutsPower(device) {
				selectors := device.canonicalParametersFor(node)
				maps.DeleteFunc(selectors, func(name, _ string) bool { return !device.isSelector(name) })
				devices = append(devices, fmt.Sprintf("%s %q", device.Type, selectors))
			}
		}
		if len(devices) > 0 {
			fmt.Fprintln(hash, devices)
			hasDevice = true
		}
	}
	if !hasDevice {
		return ""
	}
	return fmt.Sprintf("%08x", hash.Sum32())
}

// AddressFor returns the address to which the device's agent connects to fence a node.
func (p Primitive) AddressFor(node string) string { return p.canonicalParametersFor(node)["ip"] }
