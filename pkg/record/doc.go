// Package record is the record of one fenced host: its phases, its one line in the CIB, and its transitions. It is
// pure.
//
//	fenced --> evacuating --> evacuated --> returning --> the record is deleted
//
// Another fencing returns a record from any phase to fenced, with the next generation. A claim makes a supervisor the
// owner, and a hold keeps the evacuation from starting. The Status says what the host is waiting for.
//
// # The Nova marker
//
// The CIB can lose writes that it has acknowledged. Pacemaker accepts writes without quorum, and when two partitions
// merge, the CIB with more changes wins, even if it is the minority's. So a NovaMarker repeats the record's key facts
// in the disabled_reason of the host's service:
//
//	nova-evac gen=2 id=dgr3yvgc6io0 since=2026-03-01T03:00:11Z at=2026-03-01T03:00:12Z
//	          claim=ctl2/mmy7f3k1/1048576: fenced; 'nova-evac status' says more
//
// An owner writes its claim to the marker and reads it back before it requests any evacuation. If a new owner finds a
// different claim in Nova than in the record, the record has lost an update, and the owner waits as after a failover.
// If an owner finds a claim other than its own, the host has been taken over, and it stops. An operator's reason of
// more than about 100 characters leaves no room for the marker, and every owner of that host then waits.
//
// # The format
//
// A record is one line of key=value pairs. A release keeps the keys that it does not know, also when it changes the
// record. So some values say to which version of the record they belong, and count for no other:
//
//	gate_closed, purge_due, restart      repeat updated
//	wish, off, give_up_disks, trouble    end in a suffix, without which the key is dropped
//	text_crc                             is the checksum of the text that the status's typed fields describe
package record
