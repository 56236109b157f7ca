package setup

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Removal is a plan in two writes. The Steps follow once the resources have stopped.
type Removal struct {
	Proposal
	// First are the steps of the first write, which stops the resources.
	First []Step
	// Left names what stays, and why.
	Left []string

	stopping []string // the IDs of those resources
}

// All returns the steps of both writes.
func (r Removal) All() []Step { return slices.Concat(r.First, r.Steps) }

func (r *Removal) stop(s State, why string, resources ...cib.Primitive) {
	r.First = append(r.First, stop(s, why, resources...)...)
	r.stopping = append(r.stopping, cib.IDs(resources)...)
}

func (r *Removal) leave(format string, args ...any) {
	r.Left = append(r.Left, fmt.Sprintf(format, args...))
}

// isOurs reports whether setup creates such resources. One under an older agent's name is the operator's.
func isOurs(p cib.Primitive) bool {
	return p.Alias == "" && slices.Contains([]string{agentType, hookType, cib.Patience, cib.Rejoin}, p.Type)
}

// IsInstalled reports whether a cluster has a resource that PlanRemoval deletes.
func IsInstalled(c cib.Config) bool { return slices.ContainsFunc(c.Primitives, isOurs) }

// Uninstallation is the request to take nova-evac out of a cluster.
type Uninstallation struct {
	// DeletesACLs is the operator's statement that no compute host has a gate any more.
	DeletesACLs bool
	// Busy are the hosts that status shows as down, drained or in maintenance.
	Busy []string
}

// PlanRemoval returns what is left to do to take nova-evac out of a cluster. It is pure.
func PlanRemoval(s State, u Uninstallation) Removal {
	var r Removal
	s.Windows = record.WithoutTrial(s.Windows) // a site must not have to arm nova-evac in order to remove it
	ours := lists.Filter(s.Config.Primitives, func(p cib.Primitive) bool { return isOurs(p) })
	if len(ours) > 0 {
		r.checkIdle(s, u.Busy)
	}
	for _, p := range ours {
		if p.Group != "" {
			r.refuse(IsGrouped, "%s is in the group %s. Take it out of that group first", p.ID, p.Group)
		}
	}
	r.unhook(s, ours)
	r.stop(s, "Pacemaker has to stop nova-evac's resources while it still knows them", ours...)
	const why = "take nova-evac out of the cluster"
	r.Steps = deleteResources(s, why, ours...)
	keepsOlderNames := slices.ContainsFunc(s.Config.Primitives, func(p cib.Primitive) bool { return p.Alias != "" })
	for _, alert := range s.configuration("alerts", "alert") {
		if path.Base(alert.Attr("path")) == "nova-evac" {
			r.Steps = append(r.Steps, Step{Change: Delete{"alert", alert.Attr("id")}, Why: why})
		}
	}
	if s.Config.IDs[cib.RecordsSetID] && len(s.Records)+len(s.Windows) == 0 && !keepsOlderNames {
		r.Steps = append(r.Steps, Step{Change: Delete{"cluster_property_set", cib.RecordsSetID}, Why: why})
	}
	acls := deleteACLs(s.Config, "", "no gate reads the CIB any more")
	if u.DeletesACLs {
		r.Steps = append(r.Steps, acls...)
	} else if len(acls) > 0 {
		r.leave("nova-evac's ACLs, without which a gate never opens. Once no compute host has nova-evac, " +
			"'nova-evac setup --remove --delete-acls' deletes them")
	}
	r.listLeft(s.Config)
	return r
}

// checkIdle refuses while a host needs nova-evac: nothing else would power it on, unpark it, or enable it in Nova.
func (r *Removal) checkIdle(s State, busy []string) {
	r.requireQuorum(s)
	offline := slices.DeleteFunc(slices.Sorted(maps.Keys(s.View.Nodes)), s.isOnline)
	if len(offline) > 0 {
		r.refuse(IsOffline, "These nodes are not online: %s. Start or remove them first", abridged(offline))
	}
	for _, stored := range s.Records {
		r.requireNoRecord(s, stored.Host)
	}
	busy = slices.Concat(busy, cluster.ParkedNodes(s.Config))
	for _, w := range s.Windows {
		if w.Host == record.AllHosts {
			w.Host = "the whole cloud"
		}
		busy = append(busy, w.Host)
	}
	slices.Sort(busy)
	if len(busy) > 0 {
		r.refuse(IsBusy, "nova-evac is still busy with %s. To see why: nova-evac status",
			abridged(slices.Compact(busy)))
	}
}

// unhook takes nova-evac's devices out of the fencing levels, which would fail without them.
func (r *Removal) unhook(s State, ours []cib.Primitive) {
	ids := cib.IDs(ours)
	for _, l := range s.Config.Levels {
		kept := lists.Without(l.Devices, func(id string) bool { return slices.Contains(ids, id) })
		if len(kept) < len(l.Devices) {
			r.First = append(r.First, setLevel(l, kept, "fence hosts without nova-evac's devices"))
		}
	}
	if !slices.ContainsFunc(ours, cib.Primitive.IsFenceDevice) {
		return
	}
	for _, pair := range s.configuration("crm_config", "cluster_property_set", "nvpair") {
		isAction := pair.Attr("name") == "stonith-action" || pair.Attr("name") == "fencing-action"
		if isAction && pair.Attr("value") == "off" {
			r.First = append(r.First, Step{Change: Delete{"nvpair", pair.Attr("id")},
				Why: "with " + pair.Attr("name") + "=off, nothing would power a fenced host on again"})
		}
	}
}

func (r *Removal) listLeft(c cib.Config) {
	if cib.IsTrue(c.Property("stonith-enabled")) {
		r.leave("the cluster, with its remote nodes, fence devices and options. It still fences a host that fails, " +
			"or that reboots too slowly")
	}
	if c.HasACLs() {
		r.leave("the option %s. Once the ACLs are deleted, it keeps the remote nodes from reading the CIB. To turn it "+
			"off: crm_attribute --name %[1]s --delete", cib.ACLOption)
	}
	for _, p := range c.Primitives {
		if p.Alias != "" || p.Type == ocf.Gate.Name {
			r.leave("your resource %s, which runs nova-evac. Delete it before you remove the packages", p.ID)
		}
		if p.Type == agentType && p.Parameters["metrics"] != "" {
			r.leave("the scrape job and the alert rules in Prometheus. Remove them first, or a critical alert fires")
		}
		if p.Type == agentType && p.Parameters["reserve"] != "" {
			r.leave("the reserved hosts, which stay disabled in Nova")
		}
	}
	r.leave("the rule in Nova's policy that reserves evacuations, if you have one. Delete it, or no administrator " +
		"can evacuate")
	r.leave("the packages, the files in /etc/nova-evac and %s, and the monitors' marks in the storage", UndoDir)
}
