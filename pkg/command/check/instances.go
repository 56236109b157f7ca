package check

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// checkRules reports the rules that probably do not match what their author means.
func (ck *checker) checkRules(f Facts) {
	const remedy = "correct the rule, and try it: nova-evac plan HOST"
	set := f.Supervisor.Policy.Rules
	for _, warning := range set.Instances.Warnings() {
		ck.add(Warning, Instances, "instance_rules", warning, remedy)
	}
	for _, warning := range set.Tiers.Warnings() {
		ck.add(Warning, Instances, "instance_tiers", warning, remedy)
	}
	for _, warning := range set.Restarts.Warnings() {
		ck.add(Warning, Instances, "restart_rules", warning, "correct the rule")
	}
	for _, warning := range set.Hangs.Warnings() {
		ck.add(Warning, Instances, "hang_rules", warning, "correct the rule")
	}
	if f.Cloud == nil {
		return
	}
	for _, d := range f.Cloud.Dangling {
		ck.add(Warning, Instances, d.Parameter, d.Warning, remedy)
	}
}

// checkInstances reports the instances that would not be recovered, or not intact.
func (ck *checker) checkInstances(f Facts) {
	c := f.Cloud
	if c == nil || !c.Reached {
		return
	}
	ck.checkUnlistedHosts(c)
	ck.checkStorages(f)
	ck.checkMigratedGuests(c, f.Now)
	ck.checkFailedQueries(c, f.Supervisor.Policy.Rules)
	inState := map[string][]string{}          // skipped because of their state
	skipped := map[evacuate.Reason][]string{} // skipped for another reason
	var hidden, amphorae []string             // without details in Nova; Octavia's
	var resized []string                      // would have their resizes confirmed
	var atRisk, atRiskHosts []string          // might lose the data on their disks; their hosts
	var waitingHosts []string                 // have the instances in waiting
	anySharedMoves := false                   // an instance would be evacuated with a shared disk
	anyMoves := false                         // an instance would be evacuated
	undecided := false                        // an instance's destination depends on aggregates that could not be read
	obstructed, demandOf := byObstacle{}, c.Demands()
	waiting, diskHostsOf, site := waitingDisks{}, f.ForForecast().DiskHostsOf(), assessDisks(f)
	wait := func(kind disks.TroubleKind, host, name string) {
		waiting[kind], waitingHosts = append(waiting[kind], name), append(waitingHosts, host)
	}
	factsOf, localDisks := c.HostFacts(), c.Placement.Value.LocalDisks()
	for _, host := range slices.Sorted(maps.Keys(c.Instances)) {
		facts := factsOf(host)
		for _, i := range c.Instances[host].Value {
			name := cmp.Or(i.Name, i.ID)
			switch reason := evacuate.SkipReason(i, facts, f.Supervisor.Policy); {
			case i.Partial:
				hidden = append(hidden, name)
			case reason == evacuate.SkippedInError:
				inState["error"] = append(inState["error"], name)
			case reason == evacuate.NotEvacuable, reason == evacuate.NeverRan && i.VMState == "building":
				inState[i.VMState] = append(inState[i.VMState], name)
			case reason == evacuate.LocalDisk && i.Running() && facts.Looks.IsKnownShared():
				wait(disks.Unreachable, host, name)
			case evacuate.WaitsUnchosen(i, facts, f.Supervisor.Policy) && site.HasShared(host):
				wait(disks.Unreachable, host, name)
			case evacuate.WaitsUnchosen(i, facts, f.Supervisor.Policy):
				wait(disks.NotChosen, host, name)
			case reason != evacuate.NoReason:
				skipped[reason] = append(skipped[reason], name)
			case i.Running() && diskHostsOf(host, i).IsEmpty:
				wait(disks.Unreachable, host, name)
			default:
				o := demandOf(host, i).Obstacle()
				if o != nil {
					obstructed.add(o, name)
				}
				if o.Prevents() {
					continue
				}
				isShared, _ := facts.SharesDiskOf(i)
				anyMoves, anySharedMoves = true, anySharedMoves || isShared
				if rules.IsAmphora(i) {
					amphorae = append(amphorae, name)
				}
				if i.VMState == nova.VMResized {
					resized = append(resized, name)
				}
				if f.Supervisor.Policy.Rules.Missing(i, facts) == rules.Aggregates {
					undecided = true
				} else if mayLoseDisk(i, facts, localDisks) {
					atRisk = append(atRisk, name)
					atRiskHosts = append(atRiskHosts, host)
				}
			}
		}
	}
	for _, state := range slices.Sorted(maps.Keys(inState)) {
		severity, why, remedy := explainState(state)
		ck.addForInstances(severity, Instances, state, inState[state], "would not be evacuated: "+why, remedy)
	}
	obstructed.each(func(o *obstacleGroup, sentence string) {
		severity := Hint // an operator can do little about it, and check must be able to pass
		if o.Outcome != forecast.Unknown {
			severity = Warning
		}
		ck.addListing(severity, Instances, o.ID, o.names, sentence, o.Remedy)
	})
	if len(hidden) > 0 {
		ck.addListing(Warning, Instances, "", hidden,
			"Nova returns no details of "+describeInstances(hidden)+", which would keep their hosts powered off",
			"check the cell's database, then: openstack server show ID")
	}
	ck.addForInstances(Hint, Instances, "resize-confirmed", resized,
		"would be evacuated only if the host that they were resized from is another one, and up. "+
			"nova-evac then confirms the resize (reset_states), and nobody can revert it",
		"'nova-evac plan HOST' judges each one")
	ck.addForInstances(Hint, Instances, "never-ran", skipped[evacuate.NeverRan],
		"would not be evacuated: Nova neither evacuates nor starts an instance whose build has failed",
		"its user has to delete it, and create it again")
	ck.addForInstances(Hint, Instances, "rules", skipped[evacuate.SkippedByRule],
		"would remain on their hosts, as instance_rules specifies", "")
	ck.addForInstances(Hint, Instances, "amphorae", skipped[evacuate.Amphora],
		"would remain on their hosts: Octavia replaces its instances itself", "")
	ck.addForInstances(Warning, Instances, "octavia", amphorae,
		"would be evacuated without the files that Octavia injected, and their load balancers could stay in error. "+
			"Octavia replaces its instances itself",
		`a rule matches them; begin instance_rules with "leave name:amphora-*"`)
	ck.addForInstances(Warning, Instances, "stopped", skipped[evacuate.CannotStop],
		"would remain on their hosts: instance_rules wants them stopped after the evacuation, "+
			"but this Nova starts them",
		"upgrade Nova to 2023.1 (microversion 2.95), or write 'evacuate' instead of 'stopped'")
	ck.addWaitingDisks(site, waiting, waitingHosts, anyMoves)
	if anySharedMoves {
		ck.checkUnconfirmed(f)
	}
	ifShared := "if the hosts share their disks, " + disks.InstallMonitors
	if areCurrent := f.Monitors != nil && f.Monitors.Marks.AreCurrent(); areCurrent || lookError(f) != "" {
		ifShared = ""
	}
	ck.addForInstances(Hint, Disks, "left", skipped[evacuate.LocalDisk],
		"would remain on their hosts to keep their disks (local_disks)", ifShared)
	ck.addForInstances(Hint, Disks, "off", skipped[evacuate.OffWithDisk],
		"would remain on their hosts to keep their disks, because their guests are off", ifShared)
	if undecided {
		ck.addQueryError(c.Aggregates.Err, Broken,
			"Instances with a local disk or a rule about aggregates would wait until the aggregates can be read",
			"os_compute_api:os-aggregates:index")
	}
	if len(atRisk) > 0 {
		remedy := "local_disks=leave keeps the data"
		if ifShared != "" {
			remedy = record.Steps(ifShared, "If they are local, "+remedy)
		}
		ck.addListing(Hint, Disks, "", atRisk, endangeredDisks(atRisk, slices.Compact(atRiskHosts)), remedy)
	}
}

// endangeredDisks describes instances that would be evacuated although no other host is known to have their disks.
func endangeredDisks(names, hosts []string) string {
	return fmt.Sprintf("No other host is known to have the root or ephemeral disks of %s on %s. "+
		"If they are local, an evacuation creates blank disks, and the old host deletes the data",
		describeInstances(names), abridged(hosts))
}

// mayLoseDisk reports whether an instance has a disk in its host's instance storage, and nothing shows that other hosts
// can reach it. local is the result of Placement.LocalDisks. With Ceph, too, each host reports the pool to placement as
// its own DISK_GB (nova/virt/libvirt/driver.py, _get_local_gb_info).
func mayLoseDisk(i nova.Server, facts rules.HostFacts, local map[string]bool) bool {
	has, _ := facts.HasDiskOf(i)
	isShared, _ := facts.SharesDiskOf(i)
	return has && !isShared && local[i.ID]
}

// addForInstances adds a finding about the named instances, if there are any.
func (ck *checker) addForInstances(s Severity, t Topic, addForInstances string, names []string, found, remedy string) {
	if len(names) > 0 {
		ck.addListing(s, t, addForInstances, names, describeInstances(names)+" "+found, remedy)
	}
}

// checkUnlistedHosts reports the hosts whose instances Nova did not list. If Nova denies that for one host, it does so
// for all, and one finding suffices.
func (ck *checker) checkUnlistedHosts(c *Cloud) {
	for _, host := range slices.Sorted(maps.Keys(c.Instances)) {
		err := c.Instances[host].Err
		if err == nil {
			continue
		}
		ck.addQueryError(err, Broken, "Nova does not list the instances of "+host,
			"os_compute_api:servers:detail:get_all_tenants")
		if e := (*nova.Error)(nil); errors.As(err, &e) && (e.Policy != "" || e.Code != 0) {
			return
		}
	}
}

// explainState returns why instances in a state are not evacuated, and the remedy.
func explainState(state string) (severity Severity, why, remedy string) {
	why = "Nova does not evacuate instances that are " + strings.ReplaceAll(state, "_", " ")
	switch state {
	case "error":
		return Hint, "leave_error is set", "find out why they are in error, or remove leave_error"
	case "paused", "suspended", "rescued":
		return Warning, why, "reset_states=" + state + " evacuates them; their memory is lost with the host anyway"
	case "resized":
		return Warning, "Nova does not evacuate instances whose resize is not confirmed",
			"reset_states=resized confirms and evacuates those on volumes, or whose disks an instance monitor finds. " +
				"Otherwise: openstack server resize confirm ID"
	case "building":
		return Hint, "Nova does not evacuate instances that are being built", ""
	}
	return Hint, why, ""
}
