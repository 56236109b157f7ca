package novasim

import "strings"

// Device names of an instance's disks.
const (
	RootDevice = "/dev/vda"
	DataDevice = "/dev/vdb"
)

// Attachment is a port or a volume of an instance, and the host to which Neutron or Cinder has it bound.
type Attachment struct {
	ID, Instance, Host string
	// Device is empty for a port.
	Device string
}

// volumes returns the volumes of an instance. Their ids end with the instance's.
func (i *instance) volumes() (all []Attachment) {
	if !i.fromImage || i.bootVolume {
		all = append(all, Attachment{"root-" + i.id, i.id, i.volumesOn, RootDevice})
	}
	if i.dataVolume {
		all = append(all, Attachment{"data-" + i.id, i.id, i.volumesOn, DataDevice})
	}
	return all
}

// hasHostDisk reports whether the instance has data on the storage of its host.
func (i *instance) hasHostDisk() bool { return i.fromImage && !i.bootVolume || i.ephemeral }

// moveTo ends a move or an evacuation: Nova, Neutron and Cinder have the instance on the host.
func (i *instance) moveTo(h *host) { i.host, i.portOn, i.volumesOn = h.name, h.name, h.name }

// Attachments gives the port and the volumes of an instance.
func (c *Cloud) Attachments(id string) (port Attachment, volumes []Attachment, err error) {
	defer c.look()()
	i, err := c.instance(id)
	if err != nil {
		return port, nil, err
	}
	return Attachment{ID: "port-" + i.id, Instance: i.id, Host: i.portOn}, i.volumes(), nil
}

// VolumeIDs returns the IDs of the volumes of all instances.
func (c *Cloud) VolumeIDs() (ids []string) {
	defer c.look()()
	for _, i := range c.instances {
		for _, v := range i.volumes() {
			if !i.deleted {
				ids = append(ids, v.ID)
			}
		}
	}
	return ids
}

// InstanceOf returns the id of the instance that has a port or a volume.
func InstanceOf(attachment string) string {
	_, id, _ := strings.Cut(attachment, "-")
	return id
}

// BindPort is an operator's `openstack port set --host`.
func (c *Cloud) BindPort(port, host string) error {
	return c.ask(InstanceOf(port), "", "", func(i *instance) error {
		c.count(i)
		if i.portOn = host; i.has(PortUnbound) {
			i.defect = ""
		}
		return nil
	})
}

// RefreshVolumes is an operator's `nova-manage volume_attachment refresh` for each volume of a stopped instance.
func (c *Cloud) RefreshVolumes(id string) error {
	return c.ask(id, "", "", func(i *instance) error {
		err := wrongState(i, "refresh", []string{"stopped"}, true)
		if err == nil {
			i.volumesOn = i.host
		}
		return err
	})
}
