package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// This file has the warnings of the commands that can cost instances their disks.

// diskQueryTimeout limits the queries for one warning. Instances are down meanwhile, and Nova may be away.
const diskQueryTimeout = 10 * time.Second

// diskStake has the instances of one host whose disks its evacuation may replace.
type diskStake struct {
	// record is the one under which the host would be evacuated.
	record    record.Record
	instances []nova.Server
	// err is why the instances are unknown.
	err error
}

// diskStakes asks Nova which disks the evacuations under these records may replace. conn.nova may be nil, and
// noNova then says why.
func (conn connections) diskStakes(ctx context.Context, records []record.Record, noNova error) []diskStake {
	ctx, cancel := context.WithTimeout(ctx, diskQueryTimeout)
	defer cancel()
	var services []nova.Service
	err := noNova
	if err == nil && len(records) > 0 {
		services, err = conn.nova.Services(ctx)
	}
	stakes := make([]diskStake, len(records))
	var group errgroup.Group
	group.SetLimit(verify.Concurrency)
	for n, r := range records {
		stakes[n] = diskStake{record: r, err: err}
		if err == nil {
			group.Go(func() error {
				stakes[n].instances, stakes[n].err = conn.disksAtStake(ctx, services, r)
				return nil
			})
		}
	}
	_ = group.Wait() // stakes has the errors
	return slices.DeleteFunc(stakes, func(s diskStake) bool {
		policy := conn.cfg.Supervisor.Policy.For(s.record).Rules
		leavesDisks := policy.LocalDisks != rules.Evacuate && !policy.GivesUpDisks
		return len(s.instances) == 0 && (s.err == nil || leavesDisks)
	})
}

func (conn connections) disksAtStake(
	ctx context.Context, services []nova.Service, r record.Record,
) ([]nova.Server, error) {
	match := hostname.NewDirectory(services, conn.cfg.Supervisor.Domain, history.ClockOf(conn.nova.Skew())).Of(r)
	if match.State != hostname.Unique {
		return nil, errors.New("the record matches no unique host in Nova")
	}
	return conn.operator().DisksAtStake(ctx, match.Service.Host, r, conn.cfg.Supervisor.Policy)
}

// manualDiskStakes is diskStakes for `host`. It omits the hosts whose evacuation is under way or held, and what Nova
// does not tell: a host may have to be fenced while Nova is down.
func (conn connections) manualDiskStakes(ctx context.Context, names []string) []diskStake {
	ctx, cancel := context.WithTimeout(ctx, diskQueryTimeout)
	defer cancel()
	hosts, _ := conn.operator().Find(ctx, names...) // the command's next step reports that
	now := record.Stamp{At: time.Now(), By: machine()}
	var records []record.Record
	for _, h := range hosts {
		switch {
		case !h.Recorded:
			records = append(records, record.NewlyFenced(h.Service.Host, "", now))
		case !h.Record.Unfinished():
			records = append(records, h.Record.NextGeneration(h.Record.Node, now))
		}
	}
	return slices.DeleteFunc(conn.diskStakes(ctx, records, nil), func(s diskStake) bool { return s.err != nil })
}

// printDiskStakes lists the instances, and says what may happen to their data. It prints nothing without stakes.
func printDiskStakes(w io.Writer, stakes []diskStake) {
	for _, s := range stakes {
		if s.err != nil {
			why, _, _ := strings.Cut(s.err.Error(), "\n")
			fmt.Fprintf(w, "%s: its instances that have a local disk MAY LOSE THEIR DATA. They cannot be listed: %s\n",
				s.record.Host, why)
			continue
		}
		fmt.Fprintf(w, "%s: %s MAY LOSE THE DATA on a root or ephemeral disk:\n", s.record.Host,
			screen.Plural(len(s.instances), "instance", "instances"))
		for _, i := range s.instances {
			fmt.Fprintf(w, "  %s  %s (%s)\n", i.ID, screen.OneLine(cmp.Or(i.Name, "-")), i.VMState)
		}
	}
	if len(stakes) > 0 {
		fmt.Fprintln(w, "A destination that cannot access such a disk builds a blank one, "+
			"and the old host deletes the data when it returns.")
	}
}

// confirmDiskStakes prints the stakes, and asks if there are any and an operator is at the terminal. Scripts have
// always run these commands without an answer, so they only get the warning.
func confirmDiskStakes(c *cli.Context, stakes []diskStake) error {
	if _, isTerminal := terminalFile(os.Stdin); !isTerminal || len(stakes) == 0 {
		printDiskStakes(c.App.ErrWriter, stakes)
		return nil
	}
	printDiskStakes(c.App.Writer, stakes)
	return confirm(c)
}

// warnOfOldDisks says that admitting the hosts deletes the old disks of the instances that have left them.
func (conn connections) warnOfOldDisks(c *cli.Context, hosts []operator.Host) error {
	all, err := verify.Load(c.Context, conn.records)
	for _, v := range all {
		holdsDisks := func(h operator.Host) bool {
			hasNotStarted := h.Record.Power == record.PowerOff || h.Record.HoldsGate()
			return h.Recorded && h.Record.Host == v.Host && hasNotStarted
		}
		if n := len(v.ReplacedDisks()); n > 0 && slices.ContainsFunc(hosts, holdsDisks) {
			fmt.Fprintf(c.App.Writer, "%s: its nova-compute will DELETE THE OLD DISKS of %s "+
				"that may have got blank ones. To list them: nova-evac report %[1]s\n",
				v.Host, screen.Plural(n, "evacuated instance", "evacuated instances"))
		}
	}
	return err
}
