package status

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Protection says which hosts would be evacuated if they failed now, provided that a supervisor runs.
type Protection struct {
	// Protected and Unprotected have Nova's names. Unknown are the operator's names that match no compute host.
	Protected, Unprotected, Unknown []string
	// DiskWarnings are the distinct texts about those of Protected whose instances could have to wait for their disks.
	// No wait would end that.
	DiskWarnings []string
}

// IsComplete reports whether there are hosts, and all of them are protected.
func (p Protection) IsComplete() bool {
	return len(p.Protected) > 0 && len(p.Unprotected)+len(p.Unknown) == 0
}

// Protection judges the named hosts or, without names, all that are in use, and the controllers. A spare host may be off
// for good.
func (s Snapshot) Protection(names ...string) (p Protection) {
	var census Census
	if s.Census != nil {
		census = *s.Census
	}
	wanted := map[string]bool{}
	var known []hostname.Names
	for _, host := range census.Names {
		wanted[host] = len(names) == 0 && !slices.Contains(census.Unused, host)
		known = append(known, hostname.Names{Host: host})
	}
	for _, name := range names {
		matches := hostname.Pick(known, name)
		if len(matches) == 0 {
			p.Unknown = append(p.Unknown, name)
		}
		for _, n := range matches {
			wanted[known[n].Host] = true
		}
	}
	for _, host := range census.Names {
		switch {
		case !wanted[host]:
		case s.NoQuorum, s.contradictsProtection(host):
			p.Unprotected = append(p.Unprotected, host)
		case slices.Contains(census.LocalDisks, host), slices.Contains(census.DiskWarnings, host):
			p.Protected = append(p.Protected, host)
			for _, entry := range Named(s.Hosts, host) {
				if entry.Phase == Unprotected && !slices.Contains(p.DiskWarnings, entry.WaitingFor) {
					p.DiskWarnings = append(p.DiskWarnings, entry.WaitingFor)
				}
			}
		case slices.Contains(census.ProtectedNames, host):
			p.Protected = append(p.Protected, host)
		default:
			p.Unprotected = append(p.Unprotected, host)
		}
	}
	for _, h := range s.Hosts {
		isController := h.Cause == Unfenceable && h.Host != record.AllHosts && !slices.Contains(census.Names, h.Host)
		if isController && len(names) == 0 {
			p.Unprotected = append(p.Unprotected, h.Host)
		}
	}
	return p
}

// AllowingUnfenceable returns the snapshot as if the fence devices of these nodes worked. Only a host that is protected
// in every other way has the cause Unfenceable.
func (s Snapshot) AllowingUnfenceable(nodes []string) Snapshot {
	if s.Census == nil || len(nodes) == 0 {
		return s
	}
	s.Census = new(*s.Census)
	for _, allowed := range Named(s.Hosts, nodes...) {
		if allowed.Cause != Unfenceable || allowed.Host == record.AllHosts {
			continue
		}
		s.Hosts = lists.Without(s.Hosts, func(h Host) bool { return h.Host == allowed.Host })
		s.Census.ProtectedNames = append(slices.Clone(s.Census.ProtectedNames), allowed.Host)
	}
	return s
}

// contradictsProtection reports whether an entry concerns the host itself, or all hosts. The entries may be a few
// seconds newer than the census.
func (s Snapshot) contradictsProtection(host string) bool {
	return slices.ContainsFunc(s.Hosts, func(h Host) bool {
		wouldBeEvacuated := h.Phase == Verifying || h.Phase == Guests || h.Phase == Draining ||
			h.Cause == NoMonitor || h.Cause == Unstable || h.Cause == NoNetwork || h.Cause == StorageLost ||
			h.Cause == NoQEMU || h.Cause.isDiskSetting()
		return !wouldBeEvacuated && (h.Host == record.AllHosts || len(Named([]Host{h}, host)) > 0)
	})
}
