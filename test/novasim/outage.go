package novasim

import (
	"cmp"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Outage says which of the services that Nova depends on fail. All fail fast, as the real ones do while their database
// is broken.
type Outage struct {
	// Placement responds with 500, and the scheduler finds no valid host.
	Placement bool `json:"placement,omitempty"`
	// Cinder responds with 500. A rebuild fails after it has moved the instance's port.
	Cinder bool `json:"cinder,omitempty"`
	// Neutron responds with 500, and so does Nova when it is to show an instance. A rebuild fails before it has moved
	// anything.
	Neutron bool `json:"neutron,omitempty"`
	// Binding: Neutron's API works, but it binds no port, as when it takes all agents for dead.
	Binding bool `json:"binding,omitempty"`
}

// SetOutage replaces the cloud's outage. The zero Outage ends it.
func (c *Cloud) SetOutage(o Outage) {
	defer c.lock()()
	c.outage = o
}

// Available returns the refusal with which a service responds during its outage, or nil.
func (c *Cloud) Available(service nova.Dependency) error {
	defer c.look()()
	o := c.outage
	if service == nova.Placement && o.Placement || service == nova.Cinder && o.Cinder || service == nova.Neutron && o.Neutron {
		return Refuse(500, "The server has either erred or is incapable of performing the requested operation.")
	}
	return nil
}

// CanShowServers returns the refusal with which Nova responds to a request for the details of instances, or nil. It asks
// Neutron for their security groups (nova/api/openstack/compute/views/servers.py, _add_security_grps; seen on Nova 26.2).
func (c *Cloud) CanShowServers() error {
	if c.Available(nova.Neutron) != nil {
		return Refuse(500, "Unexpected API Error. <class 'neutronclient.common.exceptions.InternalServerError'>")
	}
	return nil
}

// VolumeStatus returns the status that SetVolume has given a volume, or "".
func (c *Cloud) VolumeStatus(volume string) string {
	defer c.look()()
	if i, err := c.instance(InstanceOf(volume)); err == nil {
		return i.volumeStatus
	}
	return ""
}

// bind has Neutron and Cinder prepare an instance's port and volumes for a destination, which is the first step there
// (nova/compute/manager.py, _do_rebuild_instance). It returns the instance's fault if one refuses. The port moves first,
// and no failure moves it back.
func (c *Cloud) bind(i *instance, h *host) (fault string) {
	if c.outage.Neutron {
		return "InternalServerError"
	}
	if i.taskState == "rebuilding" {
		i.portOn = h.name
	}
	switch status := nova.VolumeStatus(cmp.Or(i.volumeStatus, "in-use")); {
	case c.outage.Binding:
		return fmt.Sprintf("Binding failed for port port-%s, please check neutron logs for more information.", i.id)
	case len(i.volumes()) == 0:
	case c.noVolumes:
		return "Connection to cinder host failed: Unable to establish connection"
	case c.outage.Cinder:
		return "ClientException"
	case status.InError():
		return "Invalid input received: Invalid volume: " +
			"Volume attachments can not be created if the volume is in an error state."
	case status != "in-use" && status != "reserved":
		return fmt.Sprintf("Invalid input received: Invalid volume: Volume %s status must be available or downloading "+
			"to reserve, but the current status is %s. (HTTP 400)", i.volumes()[0].ID, status)
	}
	return ""
}
