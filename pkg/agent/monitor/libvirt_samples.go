package monitor

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/digitalocean/go-libvirt"
)

// This file has libvirt's calls for a Sampler. All use the read-only socket.

var errNoSample = errors.New("it does not run, has no balloon, or is busy with another call")

// requestCounters end the names of the statistics that Sample.Requests sums. A guest that hangs still receives packets.
var requestCounters = []string{libvirt.DomainStatsBlockSuffixRdReqs, libvirt.DomainStatsBlockSuffixWrReqs,
	libvirt.DomainStatsBlockSuffixFlReqs, libvirt.DomainStatsNetSuffixTxPkts}

// Occupied implements Statistics.
func (l Libvirt) Occupied(ids []string) (occupied []string, err error) {
	isAsked := setOf(ids)
	err = call(context.Background(), l.socket(), func(daemon *libvirt.Libvirt) error {
		domains, _, err := daemon.ConnectListAllDomains(1, libvirt.ConnectListDomainsActive)
		if err != nil {
			return err
		}
		for _, domain := range domains {
			if !isAsked[idOf(domain)] {
				continue
			}
			hangs, err := keepsCallWaiting(daemon, domain)
			hasEnded := libvirt.IsNotFound(err) || hasCode(err, libvirt.ErrOperationInvalid)
			if err != nil && !hasEnded {
				return err
			}
			if hangs {
				occupied = append(occupied, idOf(domain))
			}
		}
		return nil
	})
	return occupied, err
}

// Sample implements Statistics.
func (l Libvirt) Sample(id string) (sample Sample, err error) {
	const groups = libvirt.DomainStatsBalloon | libvirt.DomainStatsBlock | libvirt.DomainStatsInterface
	// Nowait does not queue behind another call. For a domain without a QEMU, libvirt would open the disks itself, and
	// keep the domain locked meanwhile: a storage that hangs would then block every list.
	const flags = libvirt.ConnectGetAllDomainsStatsNowait | libvirt.ConnectGetAllDomainsStatsRunning
	err = callDomain(context.Background(), l.socket(), id, func(daemon *libvirt.Libvirt, domain libvirt.Domain) error {
		records, err := daemon.ConnectGetAllDomainStats([]libvirt.Domain{domain}, uint32(groups), uint32(flags))
		if err != nil {
			return err
		}
		if len(records) != 1 {
			return errNoSample
		}
		sample, err = sampleOf(records[0])
		return err
	})
	return sample, err
}

// sampleOf fails without the balloon's time. libvirt omits that, and the disks' counters, during another call.
func sampleOf(r libvirt.DomainStatsRecord) (Sample, error) {
	sample, err := Sample{Run: r.Dom.ID}, errNoSample
	for _, p := range r.Params {
		value, _ := p.Value.I.(uint64)
		switch {
		case p.Field == libvirt.DomainStatsBalloonLastUpdate:
			sample.LastUpdate, err = value, nil
		case slices.ContainsFunc(requestCounters, func(suffix string) bool { return strings.HasSuffix(p.Field, suffix) }):
			sample.Requests += value
		}
	}
	return sample, err
}
