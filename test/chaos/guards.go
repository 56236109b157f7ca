package chaos

import (
	"slices"
	"strings"
)

// ---- guards that a run can turn off

// guards says which guards of the code are off in a run. The simulation has to find the harm then.
type guards struct {
	// noEarlyForceUp: forced_down is cleared only for a nova-compute that runs.
	noEarlyForceUp        bool
	noDetectionEvidence   bool // a supervisor takes a silence for a power cut
	noDetectionVetoes     bool // it reports a connection as failed despite a veto
	noReadBack            bool // a supervisor believes that a host is forced down, whatever Nova says
	noTakeover            bool // a supervisor does not see who owns a host, in the record or in Nova
	noUnconfirmed         bool // a supervisor takes a request without an answer for one that was not sent
	noDisconnect          bool // a supervisor has a host fenced again while the cluster is connected to it
	noSource              bool // a supervisor does not see that the source runs again
	oneClock              bool // a supervisor believes that all machines have one clock
	noIDs                 bool // only its time tells a fencing from another one
	noNames               bool // a supervisor does not see that a host is recorded under another name, too
	noClusterScope        bool // a supervisor takes the other cluster's hosts for its own
	noUnlisted            bool // a supervisor does not wait for the evacuation record of an instance that is rebuilding
	noRoles               bool // a supervisor does not see that a role hides something
	noUnknownKeys         bool // a supervisor drops the keys that a newer version has written into a record
	noRefusal             bool // a supervisor takes a list that was refused for an empty one
	noGuestCheck          bool // a supervisor does not ask whether an instance runs that stayed on its host
	noStall               bool // while evacuations hang in the API, the API answers all other requests
	noWriteStallCheck     bool // a supervisor does not see that Nova's database takes no writes
	noInFlightWindow      bool // a supervisor forgets that a dead owner may have sent instances
	noTierOrder           bool // no tier waits for the tier before it
	noDisarmCheck         bool // a supervisor does not ask which hosts operators have disarmed
	noCommand             bool // no operator's command runs
	noNeighbourCheck      bool // a supervisor does not see that a neighbour evacuates from a host that it powers on
	noSlots               bool // nothing bounds how many instances of all hosts are in progress together
	noWaveLimit           bool // nothing bounds how many rebuilds one destination gets
	noCinderWait          bool // a supervisor does not see that a rebuild waits for Cinder
	noNarrowing           bool // a supervisor takes each failed rebuild for a lock error
	noNetworkAgents       bool // a supervisor does not see the hosts' network agents
	noQueue               bool // a message that waits for a dead destination counts as an hour old
	noStopped             bool // a supervisor does not ask whether a user had stopped an instance
	noOtherEvacuations    bool // a supervisor does not ask for an instance's evacuations between other hosts
	noQueuedRPCCheck      bool // a supervisor powers a host on without asking whether users' messages wait for it
	noLiveMigrationCheck  bool // a supervisor does not ask whether an instance was being live-migrated
	noEndedMigrations     bool // a supervisor sees only the live migrations that the host's death has interrupted
	noMachineProbe        bool // a supervisor sends instances without asking the fenced machine whether it is on
	noListProof           bool // a supervisor takes each list from Nova for complete
	noSweep               bool // a supervisor does not look at the instances that have moved from or to a returned host
	noPlacement           bool // a supervisor does not ask placement where an instance was sent before
	noCutOff              bool // a supervisor does not see that a rebuild has failed for want of Nova's database
	noCleanupCheck        bool // a supervisor takes an error of Nova's cleanup for the rebuild's own
	noProofOfCheck        bool // a supervisor takes an error of the claim for a proof that the host has no guest
	noTraceback           bool // a supervisor reads only the messages of faults
	noGuestReports        bool // a supervisor does not see the monitors' guests when it evacuates, or starts on a returned host
	noArrived             bool // a supervisor does not see which instances have left a host that an operator wants back
	noFaultsByID          bool // lists have no faults, and a supervisor does not fetch them
	noByID                bool // a supervisor takes a list that lacks an instance for a failure of the database
	noTaskReset           bool // a supervisor does not see that Nova refuses an instance for its task
	noPostCopy            bool // a supervisor does not ask for live migrations in post-copy
	noPowerSyncCheck      bool // a supervisor takes the stop of Nova's power sync for a user's
	noPeers               bool // a supervisor believes that all hosts share their disks if some do
	noDiskCheck           bool // a supervisor's requests lack onSharedStorage
	noAsking              bool // a supervisor takes each host that answers for one with all disks
	noFreshness           bool // a supervisor takes a mark of any age for fresh
	noProof               bool // a supervisor asks for no proof after an arrival
	noRebuilder           bool // a supervisor asks only the present host about an instance that has moved on
	noOldFiles            bool // a supervisor believes that such an instance has taken its files along
	noDomainAge           bool // a supervisor does not see how old a domain is
	noSharingNote         bool // nobody knows before a failure which hosts share their disks
	noEarshot             bool // no supervisor knows whether the others reach the monitors
	noMarkReading         bool // no supervisor has the mark of a silent host read
	noOccupiedDomains     bool // a monitor does not see the calls that an earlier one has left behind
	noSilentMarks         bool // a supervisor does not see that a mark was written in a silence
	noEphemeral           bool // a supervisor does not see that an instance has an ephemeral disk
	noBMCProof            bool // no supervisor proves a BMC
	noDeviceChanges       bool // a supervisor does not see that a fence device has changed
	noBMCNote             bool // the note of the BMCs' proofs is never stored
	noBindings            bool // a supervisor does not ask where ports and volumes are bound
	noMasakari            bool // a supervisor takes the reason with which Masakari disables a host for an operator's
	noDrainReason         bool // a supervisor takes the reason of a drain for that of a maintenance
	noNoteRemoval         bool // a supervisor leaves the marker on a host that is up
	noNoteDoubt           bool // a supervisor does not see that a service has changed since the fencing in its marker
	noPurgeProof          bool // a supervisor believes that any command after an evacuation has purged the queue
	noPurgeShown          bool // admit confirms a purge that the record asked for only after the command began
	noLostHosts           bool // a supervisor does not see that the cluster has lost a host that Nova has up
	noStaysOff            bool // a supervisor believes that the cluster leaves every fenced host off
	noOverdue             bool // status does not ask how old a record is
	noHeartbeats          bool // a supervisor does not see that Nova hears a host whose watchdog has not reset it
	noRemoteWatchdog      bool // a supervisor trusts the watchdog of a remote node
	noStoredVerifications bool // a supervisor does not read the stored verifications
	noQuorum              bool // a supervisor believes that it has quorum
	noBootTime            bool // a supervisor does not wait for a guest to boot
	noConfirmation        bool // a supervisor takes a purge beside a consumer for confirmed
	noGateCheck           bool // a gate that reaches only Nova does not check the instances' actions
	noGateMemory          bool // a gate that loses the cluster forgets the record that has held it
	noRelease             bool // the gate opens when the evacuation has ended, without a supervisor's release
	noRestartWatch        bool // a host with the gate does not restart its nova-compute on request
	noRestartNote         bool // a host does not remember which request for a restart it has executed
	noMaintenance         bool // a supervisor does not see maintenance mode
	noCellFallback        bool // a list of migrations fails while any cell is down
	noARP                 bool // a supervisor takes its host's own ARP frames for a guest's traffic
	noOtherDomains        bool // a supervisor does not see the domains on other hosts than that of a crashed guest
	noSilence             bool // a supervisor takes a silent monitor for one without domains
	noSighting            bool // a supervisor overlooks that an evacuated host has booted
	noStopper             bool // a supervisor takes a user's stop for Nova's
	noRestartLimit        bool // a supervisor does not recognize earlier restarts
	noVictims             bool // a supervisor does not look at the restarts of a crashed guest's neighbours
	noGap                 bool // a supervisor does not see that heartbeats pause after a controller's loss
	noAPIAnswer           bool // a supervisor takes a proxy's timeout for nova-api's own answer
	noConductorName       bool // a supervisor takes any conductor for that of the fenced controller
	noRemovals            bool // no monitor answers a request for guests
	noCreationTime        bool // a late request for a removal means whichever guest its instance has by then
	noFirstRemoval        bool // a supervisor has all leftover guests of a host removed with the first
	noStopOfRemovals      bool // a supervisor has the other leftover guests removed after a retry has failed
	noRequester           bool // a supervisor takes each evacuation for its own
	noOnlineHosts         bool // a supervisor takes a host whose nova-compute is stuck for one that is off
	noFencingAge          bool // a supervisor takes each fencing for one that has just happened

	config      string // no guard: the settings that this run has, as -config takes them
	extraFaults string // no guard: a kind of ordinary faults that this run has, whatever -ordinary says
}

// requiredFaults returns the kind of ordinary faults that this run has for the sake of a guard; empty: none.
func (g guards) requiredFaults() string {
	switch {
	case g.noQueuedRPCCheck, g.noPurgeProof, g.noRelease:
		return "users"
	case g.noWaveLimit:
		return largeHost
	case g.noCinderWait:
		return slowCinder
	case g.noNarrowing:
		return slowNeutron
	case g.noNetworkAgents:
		return deadAgent
	case g.noGap:
		return hyperconverged
	case g.noAPIAnswer:
		return heldByAPI
	case g.noConductorName:
		return heldByConductor
	case g.noOtherDomains:
		return crashBesideGuest
	case g.noSilence:
		return crashBesideSilent
	case g.noSighting:
		return crashAfterDeath
	case g.noStopper:
		return crashAndStop
	case g.noRestartLimit:
		return crashLoop
	case g.noVictims:
		return outOfMemory
	case g.noCellFallback:
		return "cell"
	case g.noConfirmation:
		return heldRequests
	case g.noGateMemory:
		return gateLosesCluster
	case g.noGateCheck:
		return buttonAfterEvacuation
	case g.noRestartWatch, g.noRestartNote:
		return deadDestination
	case g.noArrived:
		return admitInMidRebuild
	case g.noPurgeShown:
		return slowAnswer
	case g.noLiveMigrationCheck, g.noPostCopy:
		return "moves"
	case g.noEndedMigrations:
		return lostMigrations
	case g.noMachineProbe:
		return "fences"
	case g.noHeartbeats, g.noRemoteWatchdog:
		return "watchdogs"
	case g.noOverdue:
		return slowBoot
	case g.noDisconnect:
		return "eager"
	case g.noCutOff:
		return "results"
	case g.noCleanupCheck, g.noProofOfCheck:
		return hiddenGuests
	case g.noTraceback:
		return languages
	case g.noLostHosts:
		return "racks"
	case g.noNoteRemoval:
		return oldNote
	case g.noNoteDoubt:
		return oldNoteUnseen
	case g.noNames:
		return twoRecords
	case g.noIDs:
		return earlierRecord
	case g.noUnlisted:
		return neighbourBetweenLists
	case g.noNeighbourCheck:
		return neighbourTakesRest
	case g.noOtherEvacuations:
		return neighbourOvertakes
	case g.noStaysOff, g.noQueue:
		return slowReboot
	case g.noEarlyForceUp:
		return "wrapper"
	case g.noStoredVerifications, g.noQuorum, g.noBootTime, g.noARP:
		return "arrivals"
	case g.noMaintenance:
		return "maintenance"
	case g.noPlacement:
		return "nova"
	}
	return g.extraFaults
}

// shows reports whether a run has a violation with the wanted text. In a scenario, exempted harm counts too: the guards
// prevent some of the harm that another evacuator can cause.
func (o outcome) shows(want string, g guards) bool {
	_, scripted := g.scenario()
	return strings.Contains(o.violations.String(), want) ||
		scripted && slices.ContainsFunc(o.harms, func(h harm) bool { return strings.Contains(h.String(), want) })
}

// areOn reports whether no guard is off.
func (g guards) areOn() bool { return g == guards{extraFaults: g.extraFaults, config: g.config} }
