// Package maintenance is an operator's way to work on machines. A host in maintenance has a window of disarm without an
// end, which vetoes every automatic action. For as long as that lasts, it is parked, and disabled in Nova. The loops of
// package parking keep it so.
package maintenance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// maintenancePoll is the interval at which an operator's command checks the cluster.
const maintenancePoll = time.Second

// Cluster parks hosts. cluster.Parking implements it, and has the contracts.
type Cluster interface {
	CanUnpark(ctx context.Context, view cluster.View) (bool, error)
	Park(ctx context.Context, node string) error
}

// Command begins and ends the maintenance of hosts.
type Command struct {
	Cluster       Cluster
	Disarmings    store.Disarmings
	Records       store.Records
	View          func(ctx context.Context) (cluster.View, error)
	Coverage      func(ctx context.Context) (cluster.Coverage, error)
	BeingSwitched func(ctx context.Context) ([]string, error)
	Probe         func(ctx context.Context, node string) (cluster.ProbeResult, error)
	// Nova is nil if there is no client, and NovaErr then says why.
	Nova    Nova
	NovaErr error
	// Directory resolves names against Nova's services.
	Directory func(services []nova.Service) hostname.Directory
	Now       func() time.Time
	// Notice receives what the command waits for, whenever that changes.
	Notice func(text string)
}

// Begin takes hosts into maintenance, and returns when nothing will switch their machines on or off. window has the
// reason. nodes maps the name of each host's window to its node, or to "" for a host outside the cluster. The
// result has the same keys. The maintenance stays in force if ctx ends first.
func (m Command) Begin(
	ctx context.Context, window record.Disarmed, nodes map[string]string,
) (map[string]InNova, error) {
	hosts := slices.Sorted(maps.Keys(nodes))
	view, err := m.View(ctx)
	if err == nil {
		err = cluster.CheckParkable(ctx, m.Cluster.CanUnpark, view)
	}
	if err == nil {
		err = checkMembers(view, nodes)
	}
	if err == nil {
		err = m.checkWatchdogs(ctx, hosts, nodes)
	}
	if err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	// Evacuations pause while the cluster has lost a host that Nova would schedule to, so Nova comes first.
	m.eachService(ctx, hosts, m.disable)
	window.Parks = true
	// Any write starts a transition, which must not find a host unparked that has left already. The window follows
	// before a supervisor can unpark the host.
	for _, host := range hosts {
		if view.Nodes[nodes[host]].Remote {
			if err := m.Cluster.Park(ctx, nodes[host]); err != nil {
				return nil, err
			}
		}
		window.Host = host
		if err := m.Disarmings.Disarm(ctx, window); err != nil {
			return nil, err
		}
		if err := m.noteBeginning(ctx, window); err != nil {
			return nil, err
		}
	}
	// A supervisor may just have decided to power a host on or to unpark it, so the state has to last.
	err = m.await(ctx, timing.AlertSettling, func() ([]string, error) { return m.obstacles(ctx, nodes) })
	if err != nil {
		return nil, err
	}
	return m.eachService(ctx, hosts, func(ctx context.Context, host *InNova) {
		m.disable(ctx, host) // a return to service may have enabled it meanwhile
		m.mark(ctx, host, func(r record.Record) record.Record { return r })
		m.findGuests(ctx, host)
	}), nil
}

// checkMembers returns an error if one of the nodes may have its connection on a member that is lost. Pacemaker fences a
// remote node with resources if such a connection may start nowhere else (get_remote_node_state). depart.Run needs no
// such check, because it writes through a connection that works.
func checkMembers(view cluster.View, nodes map[string]string) error {
	for _, node := range nodes {
		if view.Nodes[node].Remote && view.HasLostMember() {
			return errors.New("the cluster has yet to fence a full member, and might also fence a host that is parked " +
				"now. Repeat this command when 'crm_mon -1' shows no member as UNCLEAN")
		}
	}
	return nil
}

// checkWatchdogs returns an error if parking one of the hosts would have its watchdog reset it.
func (m Command) checkWatchdogs(ctx context.Context, hosts []string, nodes map[string]string) error {
	coverage, err := m.Coverage(ctx)
	if err != nil {
		return err
	}
	atRisk := lists.Filter(hosts, func(host string) bool {
		return coverage.Nodes[nodes[host]].Connection.BanResetsNode()
	})
	if len(atRisk) == 0 {
		return nil
	}
	return fmt.Errorf("sbd would reset %s, with all guests, when the cluster disconnects. First run 'systemctl stop "+
		"pacemaker_remote' there, which also stops sbd. Then repeat this command",
		hostname.Few(atRisk))
}

// obstacles returns what may still switch one of the hosts.
func (m Command) obstacles(ctx context.Context, nodes map[string]string) (found []string, err error) {
	view, viewErr := m.View(ctx)
	coverage, coverageErr := m.Coverage(ctx)
	switched, switchedErr := m.BeingSwitched(ctx)
	records, recordsErr := m.Records.Query(ctx)
	if err := errors.Join(viewErr, coverageErr, switchedErr, recordsErr); err != nil {
		return nil, err
	}
	for _, host := range slices.Sorted(maps.Keys(nodes)) {
		node := nodes[host]
		state, connection := view.Nodes[node], coverage.Nodes[node].Connection
		// Pacemaker does not stop an unmanaged connection, and does not fence its node either.
		isManaged := state.Remote && !view.MaintenanceMode && !state.MaintenanceMode
		switch {
		case !view.Quorum:
			return []string{"the cluster has no quorum"}, nil
		case state.Unclean:
			found = append(found, host+" is being fenced (if that has failed, see 'nova-evac status "+host+"')")
		case slices.Contains(switched, node): // a hold or a supervisor's stop ends the claim, but not its power-on
			found = append(found, "Pacemaker is switching the power of "+host)
		case slices.ContainsFunc(hostname.Recorded(records, host), isBeingSwitched):
			found = append(found, "a supervisor is at work on "+host)
		case state.Remote && !connection.IsParked(), isManaged && connection.State >= cluster.Connecting:
			found = append(found, "the cluster has yet to disconnect from "+host)
		}
	}
	return found, nil
}

// isBeingSwitched reports whether a supervisor may be powering a host on. An evacuation does not.
func isBeingSwitched(r record.Stored) bool {
	return r.Owner != "" && !r.Unfinished() || r.Request == record.RequestAdmit && r.Power == record.PowerOff
}

// Ending is what the end of its maintenance has done for one host.
type Ending struct {
	// InNova has no guests.
	InNova
	// IsAbsent is true for a parked host to which the cluster cannot connect. The supervisors unpark it later.
	IsAbsent bool
	PowerOn  PowerOn
}

// End ends the windows, and asks for the power-on of the fenced hosts that are off. It returns when the cluster is
// connected to each parked host whose pacemaker_remote runs. The keys of the result are the windows' hosts.
func (m Command) End(ctx context.Context, windows []record.Disarmed) (map[string]Ending, error) {
	// Nova comes first: once a window is gone, an owner may write its claim into the marker.
	m.markEnds(ctx, windows)
	var hosts, absent []string
	powerOns := map[string]PowerOn{}
	for _, window := range windows {
		var err error
		if powerOns[window.Host], err = m.noteEnd(ctx, window); err != nil {
			return nil, err
		}
		if err := m.Disarmings.Arm(ctx, window); err != nil {
			return nil, err
		}
		hosts = append(hosts, window.Host)
	}
	err := m.await(ctx, 0, func() (waiting []string, err error) {
		absent, waiting, err = m.unconnected(ctx, hosts)
		return waiting, err
	})
	endings := map[string]Ending{}
	for host, inNova := range m.eachService(ctx, hosts, m.enable) {
		endings[host] = Ending{InNova: inNova, IsAbsent: slices.Contains(absent, host), PowerOn: powerOns[host]}
	}
	return endings, err
}

// unconnected returns the remote nodes whose pacemaker_remote does not run, and a phrase for each that the cluster is
// about to connect to.
func (m Command) unconnected(ctx context.Context, hosts []string) (absent, waiting []string, err error) {
	view, viewErr := m.View(ctx)
	coverage, coverageErr := m.Coverage(ctx)
	if err := errors.Join(viewErr, coverageErr); err != nil {
		return nil, nil, err
	}
	for _, host := range hosts {
		state, c := view.Nodes[host], coverage.Nodes[host].Connection
		if !state.Remote || c.State == cluster.Connected && !c.IsParked() {
			continue
		}
		result, err := m.Probe(ctx, host)
		switch {
		case err != nil:
			return nil, nil, err
		case result != cluster.Connectable, c.Stopped, c.Unmanaged, view.MaintenanceMode, state.MaintenanceMode:
			absent = append(absent, host)
		case len(view.Supervisors) == 0:
			return nil, nil, fmt.Errorf("the maintenance is over, but %s stays parked until a supervisor runs", host)
		default:
			waiting = append(waiting, "the cluster has yet to connect to "+host)
		}
	}
	return absent, waiting, nil
}

// await returns when check has found nothing for a while, or with its first error.
func (m Command) await(ctx context.Context, lasting time.Duration, check func() ([]string, error)) error {
	var clearSince time.Time
	reported := ""
	for range loop.Every(ctx, maintenancePoll, loop.Immediately) {
		found, err := check()
		switch text := strings.Join(found, "; "); {
		case err != nil:
			return err
		case text != "":
			if text != reported {
				m.Notice("waiting: " + text)
			}
			clearSince, reported = time.Time{}, text
			continue
		case clearSince.IsZero():
			clearSince = m.Now()
		}
		if m.Now().Sub(clearSince) >= lasting {
			return nil
		}
	}
	return ctx.Err()
}
