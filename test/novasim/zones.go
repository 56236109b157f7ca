package novasim

import "slices"

// This file has what limits the scheduler's choice: availability zones, and the room of a host.

// DefaultZone is the availability zone of a host that no aggregate puts into another.
const DefaultZone = "nova"

// zone returns the availability_zone of the host's aggregates.
func (h *host) zone() string {
	for _, a := range h.cloud.aggregates {
		if zone := a.Metadata["availability_zone"]; zone != "" && slices.Contains(a.Hosts, h.name) {
			return zone
		}
	}
	return DefaultZone
}

// admits reports whether a host is in a zone that an instance may use, and has room for it.
func (h *host) admits(i *instance) bool {
	return (i.zone == "" || i.zone == h.zone()) && (h.allocated[i.id] || h.hasRoomFor(i))
}

func (h *host) hasRoomFor(i *instance) bool {
	return h.capacity == 0 || h.load()+h.cloud.size(i.id) <= h.capacity
}

// load adds up the sizes of a host's consumers in placement.
func (h *host) load() (n int) {
	for id := range h.allocated {
		n += h.cloud.size(id)
	}
	return n
}

// Size returns Batch.Size of a consumer in placement. That of a migration is 1.
func (c *Cloud) Size(consumer string) int {
	defer c.look()()
	return c.size(consumer)
}

func (c *Cloud) size(consumer string) int {
	if i := c.byID[consumer]; i != nil {
		return max(i.size, 1)
	}
	return 1
}
