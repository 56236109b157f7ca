// Package hostmonitor accounts for every compute host of the cluster. A host is protected only on evidence: Nova has it
// up, Pacemaker monitors it and would fence and record it, and its last boot left no guest off. Any other host has a
// record, is in maintenance or out of use, or gets a named condition within two minutes, also if the cause is unknown.
// One that has announced a reboot gets five.
//
//	Nova, the cluster, the records, Memory --> Facts --Classify--> Account --> status, check, metrics, events
//	                                                                       --> the actions of plan.go
//
// Classify is pure, and a Monitor does the rest. Each action follows a second observation without caches. The actions
// add no state machine: a fencing leads to the hook's record, and a boot to a record in the phase returning.
package hostmonitor
