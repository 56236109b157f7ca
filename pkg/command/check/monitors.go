package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

const (
	monitorUnit    = "nova-evac-instance-monitor.service"
	enableMonitors = "enable " + monitorUnit + " on the compute hosts, " +
		"then run 'nova-evac setup --apply --set instance_monitor=yes'"
)

// InstanceMonitors holds the answers of the connected compute hosts' instance monitors.
type InstanceMonitors struct {
	// KeyErr is why this machine has no usable key. No monitor was asked then.
	KeyErr error
	// Errs has an entry for each node. It is nil if the node's monitor has listed the domains.
	Errs map[string]error
	// Marks are by Nova's name of the host.
	Marks disks.Reports
	// ShutOff has the IDs of the domains that are shut off, by Nova's name of the host.
	ShutOff map[string][]string
	// PanicLogs has an entry for each node whose monitor has answered, even without libvirt.
	PanicLogs map[string]instancemonitor.PanicLog
	// Pulses has an entry for each node whose monitor has listed the domains. It is nil for a monitor of 0.9.0.
	Pulses map[string]map[string]instancemonitor.Pulse
}

// libvirtError is the answer of a monitor that libvirt does not answer.
type libvirtError string

func (e libvirtError) Error() string { return string(e) }

// connectedNodes returns the compute hosts that the cluster is connected to.
func connectedNodes(f Facts) (nodes []instancemonitor.Node) {
	covers := cluster.CoverageOf(f.Cluster.Config).Nodes
	for _, n := range computeNodes(f).nodes {
		if f.Cluster.View.Nodes[n.name].Live() {
			nodes = append(nodes,
				instancemonitor.Node{Name: n.name, Connection: covers[n.name].Address, Host: n.match.Service.Host})
		}
	}
	return nodes
}

// listedHypervisors implements instancemonitor.Hypervisors without a query, so that a Nova that fails hides no monitor.
type listedHypervisors []nova.Hypervisor

func (all listedHypervisors) Hypervisor(_ context.Context, host string) (nova.Hypervisor, error) {
	if n := slices.IndexFunc(all, func(h nova.Hypervisor) bool { return h.Host == host }); n >= 0 {
		return all[n], nil
	}
	return nova.Hypervisor{}, nil
}

// queryReports asks all nodes at once, so that many silent hosts take no longer than one.
func queryReports(
	ctx context.Context, monitors instancemonitor.Monitors, nodes []instancemonitor.Node,
) InstanceMonitors {
	all := InstanceMonitors{Errs: map[string]error{}, Marks: disks.Reports{}, ShutOff: map[string][]string{},
		PanicLogs: map[string]instancemonitor.PanicLog{}, Pulses: map[string]map[string]instancemonitor.Pulse{}}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, node := range nodes {
		requests.Go(func() {
			report, err := monitors.Report(ctx, node.Key())
			mu.Lock()
			defer mu.Unlock()
			all.Errs[node.Name] = err
			if err == nil {
				all.PanicLogs[node.Name] = report.PanicLog
			}
			if err == nil && report.LibvirtError != "" {
				all.Errs[node.Name] = libvirtError(report.LibvirtError)
			}
			if all.Errs[node.Name] == nil {
				all.Pulses[node.Name] = report.Pulses
			}
			if node.Host != "" {
				all.Marks[node.Host] = disks.ReportOf(report, err)
				all.ShutOff[node.Host] = shutOffIn(report)
			}
		})
	}
	requests.Wait()
	return all
}

// queryMonitors fills in f.Monitors. It returns their client, or nil if this machine has no usable key.
func (f *Facts) queryMonitors(ctx context.Context, keyFile string) instancemonitor.Monitors {
	if _, err := instancemonitor.LoadKey(keyFile); err != nil {
		f.Monitors = &InstanceMonitors{KeyErr: err}
		return nil
	}
	nodes, hypervisors := connectedNodes(*f), listedHypervisors(f.Cloud.Placement.Value.Hypervisors)
	monitors := instancemonitor.NewHostClient(keyFile, instancemonitor.Among(nodes), hypervisors)
	f.Monitors = new(queryReports(ctx, monitors, nodes))
	return monitors
}

// queryDisks fills in f.Monitors, and what the monitors say and have shown before about the disks in f.Cloud. The error
// is that of the store.
func (f *Facts) queryDisks(ctx context.Context, client *nova.Client, notes store.Sharings) (err error) {
	f.Cloud.KnownSharing, err = disks.Load(ctx, notes)
	var monitors instancemonitor.Monitors
	var marks disks.Reports
	if f.Supervisor.InstanceMonitor && f.Cluster != nil {
		monitors = f.queryMonitors(ctx, instancemonitor.KeyFile())
		marks = f.Monitors.Marks
	}
	if f.Cloud.Reached {
		f.Cloud.QueryDisks(ctx, client, f.Supervisor.Policy.Rules, monitors, marks)
	}
	return err
}

// monitorFault is a cause for which hosts report no domains.
type monitorFault struct {
	matches func(error) bool
	// found is followed by the hosts, and then by the first one's error if quotesError is set.
	found, remedy string
	quotesError   bool
}

func isError(target error) func(error) bool {
	return func(err error) bool { return errors.Is(err, target) }
}

// monitorFaults are the causes. The first match wins, and the last one matches any error.
var monitorFaults = []monitorFault{
	{
		matches: isError(instancemonitor.ErrRefused),
		found:   "The instance monitor does not run, or a firewall rejects the connection, on ",
		remedy: "run 'systemctl enable --now " + monitorUnit + "' there; it is in nova-evac-compute. " +
			"If it runs, open TCP port " + instancemonitor.Port + " to the controllers",
	},
	{
		matches: isError(instancemonitor.ErrSilent),
		found:   "The instance monitor does not respond on ",
		remedy: "open TCP port " + instancemonitor.Port + " to the controllers in the firewall. " +
			"If it is open, run 'systemctl restart " + monitorUnit + "' there",
	},
	{
		matches: isError(instancemonitor.ErrOtherKey),
		found:   "The instance monitor has another key than this controller on ",
		remedy: "give the host the controllers' " + instancemonitor.DefaultKeyFile +
			", then run 'systemctl restart pacemaker_remote' there",
	},
	{
		matches:     func(err error) bool { return errors.As(err, new(libvirtError)) },
		found:       "The instance monitor gets no answer from libvirt on ",
		remedy:      "check libvirtd and its read-only socket there: 'virsh --readonly list --all'",
		quotesError: true,
	},
	{
		matches:     func(error) bool { return true },
		found:       "The instance monitor cannot be asked on ",
		remedy:      "check the host's address, and that only " + monitorUnit + " uses TCP port " + instancemonitor.Port,
		quotesError: true,
	},
}

const withoutMonitors = "Without instance monitors, nobody confirms that hosts share their disks, " +
	"and an instance that runs on two hosts (split brain) can go unnoticed"

// anyRuns reports whether any host has shown that it has a monitor.
func (m InstanceMonitors) anyRuns() bool {
	for _, err := range m.Errs {
		if err == nil || errors.Is(err, instancemonitor.ErrOtherKey) || errors.As(err, new(libvirtError)) {
			return true
		}
	}
	return false
}

// checkMonitors adds one finding for each cause, however many hosts have it.
func (ck *checker) checkMonitors(f Facts) {
	hasSupervisors := f.Cluster != nil && len(f.Cluster.Config.OfType("nova-evacuate")) > 0
	switch {
	case f.Supervisor.InstanceMonitor:
	case len(f.Supervisor.Policy.Rules.Restarts) > 0:
		ck.add(Warning, Monitors, "restart_rules",
			"It has no effect without instance_monitor: no crashed guest is restarted", enableMonitors)
	case hasSupervisors:
		ck.add(Hint, Monitors, "", withoutMonitors, enableMonitors)
	}
	if restarts := f.Supervisor.Policy.Rules.Restarts; len(restarts) > 0 {
		ck.countSelected(f, "restart_rules", restarts, "for a restart after a crash")
	}
	ck.checkHangRules(f)
	if f.Monitors == nil {
		return
	}
	// A site that has only the default may do without them. The topic Disks has a warning if its disks need them.
	isOptional := !f.Supervisor.ExpectsMonitors() && !f.Monitors.anyRuns()
	switch {
	case isOptional && f.Monitors.KeyErr == nil && len(f.Monitors.Errs) > 0:
		ck.add(Hint, Monitors, "", "No instance monitor answers. "+withoutMonitors,
			"open TCP port "+instancemonitor.Port+" to the controllers, and "+disks.InstallMonitors)
	case f.Monitors.KeyErr != nil:
		severity := Warning
		if isOptional {
			severity = Hint
		}
		ck.add(severity, Monitors, "", "No instance monitor can be asked from this machine: "+oneLine(f.Monitors.KeyErr),
			"run the check as root, and with Pacemaker's "+instancemonitor.KeyFileVariable+" if that is set. "+
				"Every controller and compute host needs the same key, also without remote nodes")
	default:
		ck.checkMonitorAnswers(f.Monitors.Errs)
		ck.checkNewerSettings(*f.Monitors)
		ck.checkOldDomains(f)
	}
}

// countSelected shows what the rules of a parameter select. Otherwise only a failure would reveal a mistyped key.
func (ck *checker) countSelected(f Facts, parameter string, selection rules.Selection, purpose string) {
	if !f.Supervisor.InstanceMonitor || f.Cloud == nil {
		return
	}
	var names []string
	total, unknown, factsOf := 0, 0, f.Cloud.HostFacts()
	for _, host := range slices.Sorted(maps.Keys(f.Cloud.Instances)) {
		facts := factsOf(host)
		for _, i := range f.Cloud.Instances[host].Value {
			total++
			selected, missing := selection.Selects(i, facts)
			if i.Partial || missing != rules.Nothing {
				unknown++
			} else if selected {
				names = append(names, cmp.Or(i.Name, i.ID))
			}
		}
	}
	found := fmt.Sprintf("It selects %d of %s %s", len(names), count(total, "instance"), purpose)
	switch unlisted := f.Cloud.unlistedHosts(); {
	case total == 0:
	case len(unlisted) > 0:
		ck.add(Hint, Monitors, parameter, found+". That leaves out the instances of "+abridged(unlisted), "")
	case unknown > 0:
		ck.add(Hint, Monitors, parameter, fmt.Sprintf("%s. A query has failed for %d more", found, unknown), "")
	case len(names) == 0:
		ck.add(Hint, Monitors, parameter, found, "check the rules; names, tags and keys are case-sensitive")
	default:
		ck.addListing(Fine, Monitors, parameter, names, found+": "+abridgedInstances(names), "")
	}
}

func (ck *checker) checkMonitorAnswers(errs map[string]error) {
	affected := make([][]string, len(monitorFaults))
	working := 0
	for _, node := range slices.Sorted(maps.Keys(errs)) {
		if errs[node] == nil {
			working++
			continue
		}
		at := slices.IndexFunc(monitorFaults, func(fault monitorFault) bool { return fault.matches(errs[node]) })
		affected[at] = append(affected[at], node)
	}
	for at, nodes := range affected {
		if len(nodes) == 0 {
			continue
		}
		fault := monitorFaults[at]
		found := fault.found + abridged(nodes) + ". A crashed guest or a second guest is not seen there"
		if !errors.As(errs[nodes[0]], new(libvirtError)) {
			found += ". Instances with shared disks may not be evacuated from or to such a host"
		}
		if fault.quotesError {
			found += ". The error of " + nodes[0] + ": " + oneLine(errs[nodes[0]])
		}
		ck.add(Warning, Monitors, soleName(nodes), found, fault.remedy)
	}
	if working > 0 {
		ck.add(Fine, Monitors, "", "The instance monitor reports libvirt's domains on "+count(working, "host"), "")
	}
}
