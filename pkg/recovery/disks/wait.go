package disks

import "time"

// This file has the facts of waitRules and timeoutRules.

// answerTimeout is how long an instance waits for a host that may yet say yes, such as a reserved one.
const answerTimeout = 1 * time.Minute

// Wait is what an evacuation knows while no host can be chosen for a disk of its source.
type Wait struct {
	// Since is when the wait has begun, or begun again.
	Since, Now time.Time
	// AsksMonitors is false if nobody is asked. LacksFirstAnswers is true until each host has answered or failed once,
	// and what was known before has been read.
	AsksMonitors, LacksFirstAnswers bool
	// IsSourceOn is true if the source is powered on again.
	IsSourceOn bool
	// IsInGap is true while Nova does not hear all hosts, so that those that have the disk may merely seem to be down.
	IsInGap bool
}

// Deadline returns when the instances stop waiting for a yes.
func (w Wait) Deadline() time.Time { return w.Since.Add(timeoutRules.first(w)) }

// IsOverdue reports whether the Deadline has come.
func (w Wait) IsOverdue() bool { return !w.Now.Before(w.Deadline()) }

// AwaitsYes reports whether a host may yet say that it has an instance's disk, and the instance has to wait for that.
// reach is that of the usable hosts.
func (w Wait) AwaitsYes(reach Reach) bool { return waitRules.first(waitingDisk{w, reach}) }

// waitingDisk is the Wait of one instance.
type waitingDisk struct {
	Wait
	reach Reach
}

func (d waitingDisk) lacksFirstAnswers() bool { return d.LacksFirstAnswers }
func (d waitingDisk) isNobodyAsked() bool     { return !d.AsksMonitors }
func (d waitingDisk) isSourceOn() bool        { return d.IsSourceOn }
func (d waitingDisk) isInGap() bool           { return d.IsInGap }

func (d waitingDisk) haveAllSaidNo() bool {
	hosts := d.reach.Hosts
	hasOtherSight := len(hosts[Unknown])+len(hosts[Declared])+len(hosts[Yes]) > 0
	return len(hosts[No]) > 0 && !hasOtherSight
}
