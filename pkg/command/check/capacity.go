package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// ForForecast returns those of the facts that decide where instances fit.
func (f Facts) ForForecast() forecast.Facts {
	facts := forecast.Facts{Supervisor: f.Supervisor, Unhealthy: f.Unhealthy, Disarmed: f.Disarmed}
	if f.Cloud != nil && f.Cloud.Reached {
		facts.Cloud = &f.Cloud.Cloud
	}
	return facts
}

// FailureTolerance computes how many hosts the cloud and the cluster can lose. ok is false if placement did not respond.
func FailureTolerance(f Facts) (t forecast.Tolerance, ok bool) {
	voters, spare := quorumVoters(f)
	return forecast.FailureTolerance(f.ForForecast(), voters, spare)
}

// quorumVoters returns the compute hosts that are online full members of the cluster, by their names in Nova, and how
// many more members the cluster can lose. A cluster of two is assumed to have corosync's two_node, or a quorum device.
func quorumVoters(f Facts) (voters map[string]bool, spare int) {
	if f.Cluster == nil {
		return nil, 0
	}
	offline := func(name string) bool {
		n, known := f.Cluster.View.Nodes[name]
		return known && !n.Online
	}
	voters = map[string]bool{}
	for _, n := range computeNodes(f).nodes {
		voters[n.match.Service.Host] = !n.remote && !offline(n.name)
	}
	members := f.Cluster.Config.Members()
	spare = max(1, (len(members)-1)/2)
	for _, name := range members {
		if offline(name) {
			spare--
		}
	}
	return voters, spare
}

// unlistedHosts returns the hosts of which Nova has not shown all instances. Other findings say why.
func (c *Cloud) unlistedHosts() (hosts []string) {
	for _, s := range hostname.Distinct(c.Services.Value) {
		instances := c.Instances[s.Host]
		hasHidden := slices.ContainsFunc(instances.Value, func(i nova.Server) bool { return i.Partial })
		if s.Partial || instances.Err != nil || hasHidden {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// checkUnmapped reports and returns the hosts that have instances, and no hypervisor in Nova's list. Nothing else links a
// host to its allocations in placement.
func (ck *checker) checkUnmapped(c *Cloud) (hosts []string) {
	isMapped := map[string]bool{}
	for _, h := range c.Placement.Value.Hypervisors {
		isMapped[h.Host] = true
	}
	for _, s := range hostname.Distinct(c.Services.Value) {
		if n := len(c.Instances[s.Host].Value); n > 0 && !isMapped[s.Host] {
			hosts = append(hosts, s.Host)
			ck.add(Warning, NPlusOne, s.Host, "Nova lists no hypervisor of this host, so it is unknown whether other "+
				"hosts have room for its "+count(n, "instance"), forecast.DiscoverHosts)
		}
	}
	return hosts
}

// checkNPlusOne reports whether the cloud can absorb the loss of a host.
func (ck *checker) checkNPlusOne(f Facts, losses []forecast.Loss) {
	if f.Cloud == nil || !f.Cloud.Reached || f.Cloud.NoPlacement || f.Cloud.Services.Err != nil {
		return
	}
	if err := f.Cloud.Placement.Err; err != nil {
		ck.addQueryError(err, Warning, "Spare capacity is unknown",
			"placement:resource_providers:list")
		return
	}
	if err := f.Cloud.Aggregates.Err; err != nil {
		ck.addQueryError(err, Hint, "The capacity check ignores host aggregates", "os_compute_api:os-aggregates:index")
	}
	if err := f.Cloud.Groups.Err; err != nil {
		ck.addQueryError(err, Hint, "The capacity check ignores server groups",
			"os_compute_api:os-server-groups:index:all_projects")
	}
	if err := f.Cloud.NetworkAgentsErr(); err != nil {
		ck.addQueryError(err, Hint, "The capacity check counts hosts that may have no network", "get_agent")
	}
	down := map[string]bool{}
	for _, s := range f.Cloud.Services.Value {
		down[s.Host] = s.ForcedDown
	}
	safe, uncertain := 0, 0
	for _, loss := range losses {
		uncertain += loss.Uncertain
		if loss.Unplaced+loss.Blocked == 0 {
			safe++
		}
		if loss.Unplaced == 0 {
			continue
		}
		format := "If this host failed now, there would be no capacity for %d of its %s (%s). Missing: %s"
		if down[loss.Host] {
			format = "This host is down, and there is no capacity for %d of its %s (%s). Missing: %s"
		}
		found := fmt.Sprintf(format, loss.Unplaced, count(loss.Instances, "instance"), abridgedInstances(loss.Names),
			forecast.JoinShortages(loss.Shortages))
		ck.addListing(Warning, NPlusOne, loss.Host, loss.Names, found+loss.OtherZoneNote(), loss.Remedy())
	}
	severity, proviso := Fine, ""
	if ck.checkStrains(losses) {
		severity = Hint
	}
	if uncertain > 0 {
		severity, proviso = Hint, ". This is unverified for "+count(uncertain, "instance")+": see the check 'instances'"
	}
	if cmp.Or(f.Cloud.Aggregates.Err, f.Cloud.Groups.Err, f.Cloud.NetworkAgentsErr()) != nil {
		severity, proviso = Hint, proviso+". A query has failed, so fewer instances may fit"
	}
	if unjudged := slices.Concat(f.Cloud.unlistedHosts(), ck.checkUnmapped(f.Cloud)); len(unjudged) > 0 {
		severity, proviso = Hint, proviso+". That leaves out instances of "+abridged(unjudged)
	}
	switch {
	case len(losses) == 0:
		ck.add(severity, NPlusOne, "", "No host has instances that would be evacuated"+proviso, "")
	case safe < len(losses):
		found := fmt.Sprintf("%d of the %d hosts with instances can fail without leaving any of them down", safe,
			len(losses))
		ck.add(Hint, NPlusOne, "", found+proviso, "")
	default:
		tolerance, _ := FailureTolerance(f)
		found := fmt.Sprintf("Any one of %s can fail: its instances fit elsewhere. %d can fail in succession, "+
			"the fullest first",
			screen.Plural(len(losses), "host with instances", "hosts with instances"), tolerance.Hosts)
		if slices.ContainsFunc(losses, func(l forecast.Loss) bool { return l.LeavesZone }) {
			found += ", if all instances stay in their zones"
		}
		if len(tolerance.Shortages) > 0 {
			found += ". For a further host, these are lacking: " + forecast.JoinShortages(tolerance.Shortages)
		}
		ck.add(severity, NPlusOne, "", found+proviso, "")
	}
}
