package check

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// amphora begins the names that Octavia gives its instances. Octavia puts files into them when it makes
// them. Nova does not do that again on another host (nova/compute/api.py, evacuate: injected_files=None).
const amphora = "amphora-"

// instances names the instances that would not come back, or not as they were.
func (ck *checker) instances(f Facts) {
	c := f.Cloud
	if c == nil || !c.Reached {
		return
	}
	ck.unlisted(c)
	ck.unread(c, f.Supervisor.Policy.Rules)
	inState := map[string][]string{}       // stay, by their state
	left := map[evacuate.Reason][]string{} // stay for another reason
	var hidden, amphorae []string          // that Nova does not show; Octavia's
	var losing, losingHosts []string       // would lose the data on their disks; their hosts
	undecided := false                     // the aggregates decide where an instance may go, and are not known
	hindered, demandOf := byObstacle{}, c.demands()
	factsOf, localDisks := c.hostFacts(), c.Placement.Answer.localDisks()
	for _, host := range slices.Sorted(maps.Keys(c.Instances)) {
		on := factsOf(host)
		for _, i := range c.Instances[host].Answer {
			name := cmp.Or(i.Name, i.ID)
			switch reason := evacuate.SkipReason(i, on, f.Supervisor.Policy); {
			case i.Partial:
				hidden = append(hidden, name)
			case reason == evacuate.SkippedInError:
				inState["error"] = append(inState["error"], name)
			case reason == evacuate.NotEvacuable:
				inState[i.VMState] = append(inState[i.VMState], name)
			case reason != evacuate.NoReason:
				left[reason] = append(left[reason], name)
			default:
				o := demandOf(host, i).obstacle()
				if o != nil {
					hindered.add(o, name)
				}
				if o.prevents() {
					continue
				}
				if strings.HasPrefix(i.Name, amphora) {
					amphorae = append(amphorae, name)
				}
				if f.Supervisor.Policy.Rules.Missing(i, on) == rules.Aggregates {
					undecided = true
				} else if hasUndeclaredDisk(i, on, localDisks) {
					losing = append(losing, name)
					losingHosts = append(losingHosts, host)
				}
			}
		}
	}
	for _, state := range slices.Sorted(maps.Keys(inState)) {
		severity, why, do := stays(state)
		ck.about(severity, Instances, state, inState[state], "would not be evacuated: "+why, do)
	}
	hindered.each(func(o *Obstacle, sentence string) {
		severity := Hint // an operator can do little about it, and check must be able to pass
		if o.Outcome != Unknown {
			severity = Warning
		}
		ck.add(severity, Instances, o.ID, sentence, o.Remedy)
	})
	if len(hidden) > 0 {
		ck.add(Warning, Instances, "",
			"Nova returns no details of "+instancesNamed(hidden)+", which would keep their hosts powered off",
			"check the cell's database, then: openstack server show ID")
	}
	ck.about(Hint, Instances, "rules", left[evacuate.SkippedByRule], "would remain on their hosts, as instance_rules specifies", "")
	ck.about(Warning, Instances, "octavia", amphorae,
		"would be evacuated without the files that Octavia injected, and their load balancers could stay in error. "+
			"Octavia replaces its instances itself",
		`exclude them: instance_rules="leave name:amphora-*"`)
	ck.about(Warning, Instances, "stopped", left[evacuate.CannotStop],
		"would remain on their hosts: instance_rules wants them stopped after the evacuation, but this Nova starts them",
		"upgrade Nova to 2023.1 (microversion 2.95), or write 'evacuate' instead of 'stopped'")
	ck.about(Hint, Disks, "left", left[evacuate.LocalDisk],
		"would remain on their hosts to keep their disks (local_disks=leave)",
		"if the hosts share their disks: "+declareShared)
	if undecided {
		ck.refused(c.Aggregates.Err, Broken,
			"Instances with a local disk or a rule about aggregates would wait until the aggregates can be read",
			"os_compute_api:os-aggregates:index")
	}
	if len(losing) > 0 {
		ck.add(Hint, Disks, "", undeclaredDisks(losing, slices.Compact(losingHosts)), undeclaredDisksRemedy)
	}
}

// undeclaredDisks describes instances whose disks may or may not be shared. No API shows a host's images_type or what is
// mounted at its instances_path: with Ceph, too, each host reports the pool to placement as its own DISK_GB
// (nova/virt/libvirt/driver.py, _get_local_gb_info).
func undeclaredDisks(names, hosts []string) string {
	return fmt.Sprintf("It is unknown whether the root or ephemeral disks of %s on %s are shared: no API tells Ceph or NFS "+
		"from local disks. If they are local, an evacuation creates blank disks, and the old host deletes the data",
		instancesNamed(names), some(hosts))
}

const undeclaredDisksRemedy = "if they are shared, put the hosts of each Ceph pool or NFS export into an aggregate, then: " +
	declareShared + ". If they are local, local_disks=leave keeps the data"

// hasUndeclaredDisk reports whether an instance has a disk in its host's instance storage, and nothing says that other
// hosts reach it. local is the result of Placement.localDisks.
func hasUndeclaredDisk(i nova.Server, on rules.HostFacts, local map[string]bool) bool {
	has, _ := on.HasDiskOf(i)
	return has && !on.SharesDisks() && local[i.ID]
}

// declareShared is the command by which an operator says that hosts share their disks.
const declareShared = "openstack aggregate set --property " + rules.SharedDisks + "=true AGGREGATE"

// about adds a finding about instances, if there are any.
func (ck *checker) about(s Severity, t Topic, about string, names []string, found, do string) {
	if len(names) > 0 {
		ck.add(s, t, about, instancesNamed(names)+" "+found, do)
	}
}

// hostFacts returns a lookup of the facts about a host that decide, with its instances, which of them are evacuated.
func (c *Cloud) hostFacts() func(host string) rules.HostFacts {
	services := map[string]nova.Service{}
	for _, s := range slices.Backward(c.Services.Answer) { // the first service of a host wins
		services[s.Host] = s
	}
	cloud := rules.CloudFacts{Images: c.Images.Answer, RootOnVolume: c.RootOnVolume.Answer, CanEvacuateStopped: c.StopsEvacuated}
	if c.Aggregates.Err == nil {
		cloud = cloud.WithAggregates(c.Aggregates.Answer)
	}
	return func(host string) rules.HostFacts {
		service := services[host]
		service.Host = host // even if Nova does not list its service
		return cloud.Of(service)
	}
}

// unlisted names the hosts whose instances Nova did not list. If Nova refuses this for one host, it does
// for all, and one finding is enough.
func (ck *checker) unlisted(c *Cloud) {
	for _, host := range slices.Sorted(maps.Keys(c.Instances)) {
		err := c.Instances[host].Err
		if err == nil {
			continue
		}
		ck.refused(err, Broken, "Nova does not list the instances of "+host, "os_compute_api:servers:detail:get_all_tenants")
		if e := (*nova.Error)(nil); errors.As(err, &e) && (e.Policy != "" || e.Code != 0) {
			return
		}
	}
}

// stays says why instances in a state are left, and what can be done.
func stays(state string) (severity Severity, why, do string) {
	why = "Nova does not evacuate instances that are " + strings.ReplaceAll(state, "_", " ")
	switch state {
	case "error":
		return Hint, "leave_error is set", "find out why they are in error, or remove leave_error"
	case "paused", "suspended", "rescued":
		return Warning, why, "reset_states=" + state + " evacuates them; their memory is lost with the host anyway"
	case "resized":
		return Warning, "Nova does not evacuate instances whose resize is not confirmed", "openstack server resize confirm ID"
	case "building":
		return Hint, "Nova does not evacuate instances that are being built", ""
	}
	return Hint, why, ""
}
