// Package recovery is the folder of the decisions about hosts and instances. Their rules are pure functions, and the
// supervisor or a command carries out what they return.
//
//	a host is silent    sparing      does it lose its power?
//	it is fenced        evacuate     which instances move now, and where to?
//	a disk is to move   disks        which hosts have it? Does the new guest run on it?
//	it is evacuated     lifecycle    may it be powered on, start nova-compute, return to service?
//	it has returned     remedy       what starts each guest that is still down?
//	a guest is started  verify       does it work?
//
// An operator's hold, disarming or maintenance is a veto, and package permit says which action each one prevents.
// Package operator has the rules of the commands that write a record.
package recovery
