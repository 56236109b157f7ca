package check

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// This file reports which hosts share their disks, and the instances that would wait for theirs.

// diskSubjects has the subject and the cause of the finding for each kind of trouble.
var diskSubjects = map[disks.TroubleKind]struct {
	about string
	cause status.Cause
}{
	disks.Departed:     {"storage-lost", status.StorageLost},
	disks.Blinded:      {"cannot-look", status.NoMonitor},
	disks.Contradicted: {"not-shared", status.DisksNotShared},
	disks.Unreachable:  {"unreachable", status.DisksUnreachable},
	disks.NotChosen:    {"not-chosen", status.LocalDisksNotChosen},
	disks.Blind:        {"cannot-look", status.NoMonitor},
}

// diskSite returns the input of package disks. f.Cloud must not be nil.
func diskSite(f Facts) disks.Site {
	site := disks.Site{Services: f.Cloud.Services.Value, Known: f.Cloud.KnownSharing}
	if f.Supervisor.InstanceMonitor {
		site.Reports = disks.Reports{}
	}
	if f.Monitors != nil && f.Monitors.Marks != nil {
		site.Reports = f.Monitors.Marks
	}
	return site
}

func (ck *checker) addDiskTrouble(s Severity, t disks.Trouble, found string, instances []string) {
	subject := diskSubjects[t.Kind]
	ck.findings = append(ck.findings, Finding{Severity: s, Topic: Disks, About: subject.about, Cause: subject.cause,
		Found: found, Remedy: t.Remedy(), Instances: instances})
}

// checkStorages reports the groups of hosts that the marks show, and the faults in them.
func (ck *checker) checkStorages(f Facts) {
	var alone []string
	for _, g := range f.Cloud.Marks.Groups {
		if len(g.Hosts) == 1 {
			alone = append(alone, g.Hosts[0])
			continue
		}
		ck.findings = append(ck.findings, Finding{Severity: Fine, Topic: Disks, About: "shared", Hosts: g.Hosts,
			Found: "Disks in " + g.Storage() + " are shared by " + abridged(g.Hosts)})
	}
	if len(alone) > 0 {
		local := Finding{Severity: Fine, Topic: Disks, About: "local", Hosts: alone,
			Found: "No other host finds the disks of " + abridged(alone)}
		if silent, _ := f.Cloud.Marks.Silent(); len(silent) > 0 {
			local.Severity, local.Found = Hint, local.Found+". No monitor has looked on "+abridged(silent)
		}
		ck.findings = append(ck.findings, local)
	}
	for _, g := range disks.Grouped(disks.Faults(diskSite(f), f.Cloud.Aggregates.Value, f.Supervisor.Policy)) {
		ck.addDiskTrouble(Warning, g.Trouble, g.Warning().Description(), nil)
	}
}

// checkUnconfirmed reports the hosts that would get a shared disk on their declaration alone.
func (ck *checker) checkUnconfirmed(f Facts) {
	c := f.Cloud
	var hosts []string
	factsOf := c.HostFacts()
	for _, s := range c.Services.Value {
		if history.Usable(s) && factsOf(s.Host).SharesDisks() && !c.Marks.IsCurrent(s.Host) {
			hosts = append(hosts, s.Host)
		}
	}
	remedy := disks.InstallMonitors
	if diskSite(f).Reports.LookError(hosts) != "" {
		remedy = disks.MonitorLog
	}
	if len(hosts) > 0 {
		ck.add(Hint, Disks, "ceph", "No monitor confirms the declared disks of "+abridged(hosts)+
			". Nova would refuse a destination that lacks their directory. That proves nothing on Ceph: "+
			"a host with another pool or cluster accepts, and builds a blank disk", remedy)
	}
}

// assessDisks returns the site as package disks judges it. f.Cloud must not be nil.
func assessDisks(f Facts) disks.Assessment {
	return disks.Assess(diskSite(f), f.Cloud.Aggregates.Value, rules.CloudFacts{}, f.Supervisor.Policy)
}

// lookError returns why some host's monitor cannot look, or "". Such a site lacks neither monitors nor a choice.
func lookError(f Facts) string {
	reports := diskSite(f).Reports
	return reports.LookError(slices.Sorted(maps.Keys(reports)))
}

// waitingDisks has the names of the running instances that would wait for their disks although nobody has chosen that.
type waitingDisks map[disks.TroubleKind][]string

// addWaitingDisks reports them. hosts are theirs, and anyMoves is true if any instance would be evacuated.
func (ck *checker) addWaitingDisks(site disks.Assessment, waiting waitingDisks, hosts []string, anyMoves bool) {
	for _, kind := range slices.Sorted(maps.Keys(waiting)) {
		trouble := site.TroubleOf(kind, hosts...)
		lack, fault := trouble.Lack, cmp.Or(trouble.Error, trouble.OtherError)
		why := "their disks may be local, and local_disks is not set"
		switch {
		case fault != "":
			why = "a monitor cannot look for their disks (" + record.Foreign(fault) + ")"
		case kind == disks.NotChosen && lack == disks.LacksNothing:
			why = "no other host finds their disks, and local_disks is not set"
		case kind == disks.Unreachable && lack == disks.LacksNothing:
			why = "no usable host shares their disks"
		case kind == disks.Unreachable:
			why = "no monitor confirms who shares their disks, and a declaration suffices only if it has all hosts"
		}
		severity, found := Warning, describeInstances(waiting[kind])+" would not be evacuated: "+why
		if !anyMoves {
			severity, found = Broken, found+". No instance at all would be evacuated"
		}
		ck.addDiskTrouble(severity, trouble, found, waiting[kind])
	}
}
