package evacuate

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file keeps instances away from hosts that are up and do not work. Nova's scheduler knows nothing of that, so
// requests name the other hosts, one after the other. Disabling a host instead would leave state behind in Nova.

// preferred returns the healthy ones among hosts, or all of them if none is.
func (s Situation) preferred(hosts []string) []string {
	if len(s.Unhealthy)+len(s.Gap.Unheard) == 0 {
		return hosts
	}
	healthy := lists.Without(hosts, s.isUnhealthy)
	if len(healthy) == 0 {
		return hosts
	}
	return healthy
}

func (s Situation) isUnhealthy(host string) bool {
	return slices.Contains(s.Unhealthy, host) || s.isAwaited(host)
}

// healthyChoices returns the healthy candidates that may yet accept an instance. It returns none if no candidate has to
// be avoided, or if all healthy ones have just rejected the instance; the request may then go to any host. If that
// fails, too, the healthy hosts are asked again. Rejections while placement was failing do not count.
func (s Situation) healthyChoices(inst history.Instance, candidates []string) []string {
	healthy := s.preferred(candidates)
	if len(healthy) == len(candidates) {
		return nil
	}
	rejections := inst.LastRejections(s.PlacementFailedAt)
	if n := slices.IndexFunc(rejections, s.isUnhealthy); n >= 0 {
		rejections = rejections[:n]
	}
	refused := s.Attempts[inst.Server.ID].RejectedHosts
	return slices.DeleteFunc(healthy, func(host string) bool {
		return slices.Contains(rejections, host) || slices.Contains(refused, host)
	})
}
