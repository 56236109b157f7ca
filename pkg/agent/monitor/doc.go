// Package monitor is the instance monitor, which runs on each compute host. It reports the host's libvirt domains and
// the disks that its nova-compute would find, and removes leftover guests. Package instancemonitor has the protocol and
// the client. The monitor runs no tool of Pacemaker, since those can crash or hang the controller that holds the host's
// connection.
//
//	Client.Ask       -> Server -> Libvirt.Domains, StorageWatch.Marks, Sampler.Pulses
//	Client.AskPulses -> Server -> Sampler.Request     -> Libvirt.Sample, which may wait for a QEMU -> pulse
//	Client.AskGuests -> Server -> Remover.Answer      -> removal.run, the only one that changes a domain
//	Client.AskDisks  -> Server -> StorageWatch.Answer -> compute.look -> look.py, in nova-compute's place
//	every minute:                 StorageWatch.Run    -> compute.look -> look.py writes the mark; mountNoter
//	for a new nova-compute:       compute.settingsOf  -> settings.py  -> compute.believe -> memory
//
// A mark is a host's name with a time, in the directory or the pool that has the disks of the host's instances.
package monitor
