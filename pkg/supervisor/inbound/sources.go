package inbound

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// This file finds the evacuations that are in progress anywhere in the cloud, whoever has requested them.

// fewSources is the number of sources up to which it is cheaper to ask about each than about the destination.
const fewSources = 1

// source is a host whose instances are to be evacuated.
type source struct {
	name string // as it is recorded
	host string // Nova's name of it
	// stalled is true if nothing is evacuating the host now.
	stalled bool
}

// sourcesFor returns the hosts whose evacuation may have sent an instance to host: those with an unfinished record, and
// those that are forced down without a record here, which another cluster or an operator evacuates. Hosts unknown to
// Nova are omitted, since no evacuation from them can have been requested. So are those of another cell that is down:
// no evacuation leaves its cell, and Nova would fail every query about them.
func (f *Finder) sourcesFor(host string, listed facts.Snapshot) []source {
	var all []source
	directory, recorded := listed.Directory, map[string]bool{}
	own, _ := history.ServiceOf(directory.Services, host)
	for _, r := range f.Facts.CachedRecords() {
		for _, service := range facts.ServicesOf(directory, r.Record) {
			recorded[service.Host] = true
			if r.Err == nil && r.Unfinished() && (!service.Partial || own.Partial) {
				all = append(all, source{r.Host, service.Host, r.OnHold()})
			}
		}
	}
	for _, service := range directory.Services {
		if service.ForcedDown && !recorded[service.Host] && !wasFinished(listed.ByHost[service.Host]) {
			all = append(all, source{service.Host, service.Host, !service.Fenced()})
		}
	}
	return all
}

// wasFinished reports whether a host had records when the services were listed, and none of an evacuation in progress.
// It may have returned since. If each such host counted as a source, the return of many would take quadratic time.
func wasFinished(records []record.Stored) bool {
	isInProgress := func(r record.Stored) bool { return r.Err != nil || r.Unfinished() }
	return len(records) > 0 && !slices.ContainsFunc(records, isInProgress)
}

// holdsOnlyItsOwn reports whether placement shows that the scheduler has chosen host for no instance of another host.
// That takes the same few requests however many hosts are down. An error proves nothing, nor does an empty list, which
// a cloud without placement has too.
func (f *Finder) holdsOnlyItsOwn(ctx context.Context, host string) bool {
	ids, err := f.Nova.AllocationsOn(ctx, host)
	if err != nil || len(ids) == 0 {
		return false
	}
	ids, err = f.withoutOwn(ctx, host, ids)
	return err == nil && len(ids) == 0
}

// withoutOwn returns ids without the instances that Nova has on host.
func (f *Finder) withoutOwn(ctx context.Context, host string, ids []string) ([]string, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	servers, err := f.Nova.Servers(ctx, host)
	return slices.DeleteFunc(ids, func(id string) bool {
		return slices.ContainsFunc(servers, func(i nova.Server) bool { return i.ID == id && !i.Partial })
	}), err
}
