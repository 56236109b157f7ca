package novasim

import "cmp"

// VolumePool is the only pool of Cinder's only cinder-volume.
type VolumePool struct {
	// Host runs that service.
	Host string
	// Driver is rbd, lvm or nfs.
	Driver string
	// Down is true if Cinder lists the service as down. Rebuilds go on, as they do while that list lags.
	Down bool
}

// Backend returns the name of the service.
func (p VolumePool) Backend() string { return p.Host + "@" + p.Driver }

// Name returns the name of the pool.
func (p VolumePool) Name() string { return p.Backend() + "#" + p.Driver }

// SetVolumePool moves all volumes. By default they are in Ceph, and a controller manages them.
func (c *Cloud) SetVolumePool(p VolumePool) {
	defer c.lock()()
	c.pool = p
}

// VolumePool returns the pool of all volumes.
func (c *Cloud) VolumePool() VolumePool {
	defer c.look()()
	return cmp.Or(c.pool, VolumePool{Host: "controller", Driver: "rbd"})
}
