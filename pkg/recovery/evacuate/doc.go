// Package evacuate moves the instances of one dead compute host, the source, to other hosts, the destinations.
//
//	Nova, the monitors, the Cluster --reader--> Situation --Decide--> Plan --Engine--> requests to Nova
//
// The reader changes nothing, and has the caches. An Engine acts for an Owner; an Observation and Predict only read.
// Decide is pure, and gives each instance a Verdict. The Ledger has this process's requests, each of which occupies a
// slot. A new owner needs none of that, but only the host's record and a snapshot of Nova.
//
// # Unconfirmed requests
//
// Nova shows an evacuation from the moment it responds to the request. A snapshot reads the evacuation records first
// and the instances second. It therefore shows every evacuation in progress, except for requests that have had no
// response. Three rules cover those:
//
//   - A supervisor that takes over from a dead owner requests no evacuation until none of that owner's requests can
//     take effect any more. One that is stopped gracefully waits up to 8 s for its responses, and so leaves none
//     unconfirmed.
//   - A request may need a login and a state reset first. One timeout, api_timeout, covers all of it. Quorum and the
//     host's power are checked again immediately before each of them is sent.
//   - A request whose response is lost is not retried until Nova shows the evacuation, or it can no longer take effect.
//
// # Retries
//
// Retries try each host in turn, because the scheduler prefers the emptiest host, on which every rebuild may fail. If a
// failed rebuild may have left a guest, the instance is retried on that host until its hypervisor has found none. The
// host's monitor is asked too, because a fault may hide the guest. A domain that is shut off and older than the failure
// is no guest: see old_domains.go.
//
// If a destination is forced down, the evacuation is retried. One that is merely unreachable may still be rebuilding,
// so the engine waits for it. It also waits until a probe has found the fenced machine off or, if there is no address,
// until its heartbeats have ended.
//
// # Leftover guests
//
// A rebuild whose result Nova has lost leaves a guest that Nova cannot adopt. removals.go decides when its host's monitor
// removes it, and heal.go has that done.
//
// # Disks
//
// An instance with a disk that is not a volume goes only where that disk is. looks.go asks the hosts, and disks.go has the
// rules.
//
// # The wave
//
// A snapshot takes three requests, whatever the number of instances. In between, a short list of the instances that
// Nova is rebuilding shows which slots are free. An empty list frees no slot, because a lost query looks the same.
// Fewer snapshots would spare Nova work, but requests would rest on older facts.
//
// When many hosts fail, each supervisor computes its part of the concurrency limits from the records. wave.go limits
// what one destination and Cinder get. Only a snapshot shows how far a request has come, so a wave grows by at most 16
// requests with each. The Throttle narrows it after failed rebuilds, for all of a supervisor's hosts. A new owner
// derives that width from the recent failures that Nova shows.
package evacuate
