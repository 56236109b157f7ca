package novasim

import "strings"

// autoPrefix begins the reasons that nova-compute writes itself (nova/virt/libvirt/driver.py, DISABLE_PREFIX).
const autoPrefix = "AUTO: "

// hypervisorUnavailable is the fault of a rebuild without libvirt (nova/exception.py, HypervisorUnavailable).
const hypervisorUnavailable = "Connection to the hypervisor is broken on host"

// setLibvirt starts or stops a host's libvirtd. nova-compute reacts only to the change: a service that somebody enables
// while libvirtd is stopped stays enabled (nova/virt/libvirt/host.py, _get_connection).
func (c *Cloud) setLibvirt(h *host, runs bool) {
	changed := h.noLibvirt == runs
	h.noLibvirt = !runs
	if changed {
		h.crashed = nil // libvirtd forgets the reasons
	}
	switch {
	case !changed, !h.compute:
	case runs:
		c.enableItself(h)
	default:
		c.disableItself(h, "Connection to libvirt lost: 1")
	}
}

// disableItself is _set_host_enabled(False). A service that is disabled already keeps its reason.
func (c *Cloud) disableItself(h *host, reason string) {
	if h.enabled {
		h.enabled, h.reason, h.updated = false, autoPrefix+reason, c.now
	}
}

// enableItself is _set_host_enabled(True). It looks only at the beginning of the reason, and ignores forced_down.
func (c *Cloud) enableItself(h *host) {
	if !h.enabled && strings.HasPrefix(h.reason, autoPrefix) {
		h.enabled, h.reason, h.updated = true, "", c.now
	}
}
