package monitor

import (
	"fmt"
	"time"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file decides from one guest's samples whether it hangs. It does no I/O.

const (
	// maxSampleGap is the longest time between two samples in which the guest counts as observed.
	maxSampleGap = 3 * protocol.PulseInterval
	// maxBalloonPeriod is how soon after an answer of its balloon a guest must have given the next. With a long
	// mem_stats_period_seconds in Nova, an idle guest would otherwise hang between any two answers.
	maxBalloonPeriod = protocol.HangAfter / 2
)

// Sample is one reading of a running guest's statistics.
type Sample struct {
	// Run is libvirt's number of the guest's QEMU.
	Run int32
	// LastUpdate is when the balloon has last answered, in seconds of Unix time. It is 0 if it never has.
	LastUpdate uint64
	// Requests is the sum of its completed disk requests and its sent packets.
	Requests uint64
}

// pulse is what the samples have shown of one guest.
type pulse struct {
	protocol.Pulse
	// last is the newest sample, which was read at readAt.
	last   Sample
	readAt time.Time
	// quietSince is the first of an unbroken series of samples that equal last. It is zero after a gap.
	quietSince time.Time
	// triedAt is when a sample was last read, missed or blocked.
	triedAt time.Time
}

// noteSample adds a sample. A gap restarts the count, and ends no hang: only progress does.
func (p *pulse) noteSample(s Sample, now time.Time) {
	if s.Run != p.last.Run {
		*p = pulse{}
	}
	period := time.Duration(s.LastUpdate-p.last.LastUpdate) * time.Second
	hasAnsweredAgain := p.last.LastUpdate > 0 && s.LastUpdate > p.last.LastUpdate
	if hasAnsweredAgain && period <= maxBalloonPeriod {
		p.HasAnswered = true
	}
	followsGap := p.quietSince.IsZero() || now.Sub(p.readAt) > maxSampleGap
	switch {
	case s != p.last:
		p.quietSince, p.IsHung = now, false
	case followsGap:
		p.quietSince = now
	case p.HasAnswered && now.Sub(p.quietSince) >= protocol.HangAfter:
		p.IsHung = true
	}
	p.last, p.readAt, p.triedAt = s, now, now
	p.IsBlocked, p.Progress = false, fmt.Sprintf("%d/%d/%d", s.Run, s.LastUpdate, s.Requests)
}

// noteMiss notes that no sample could be read.
func (p *pulse) noteMiss(isBlocked bool, now time.Time) {
	p.quietSince, p.IsBlocked, p.triedAt = time.Time{}, isBlocked, now
}

// noteStandstill notes that the guest does not run. That explains its silence, also for a moment after a pause.
func (p *pulse) noteStandstill() { p.quietSince, p.IsHung = time.Time{}, false }
