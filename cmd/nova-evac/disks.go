package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// This file has the warnings of the commands that can cost instances their disks.

// printDiskStakes lists the instances, and says what may happen to their data. It prints nothing without stakes.
func printDiskStakes(w io.Writer, stakes []operator.DiskStake) {
	for _, s := range stakes {
		if s.Err != nil {
			why, _, _ := strings.Cut(s.Err.Error(), "\n")
			fmt.Fprintf(w, "%s: its instances that have a local disk MAY LOSE THEIR DATA. They cannot be listed: %s\n",
				s.Record.Host, why)
			continue
		}
		fmt.Fprintf(w, "%s: %s MAY LOSE THE DATA on a root or ephemeral disk:\n", s.Record.Host,
			screen.Plural(len(s.Instances), "instance", "instances"))
		for _, i := range s.Instances {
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
func confirmDiskStakes(c *cli.Context, stakes []operator.DiskStake) error {
	if _, isTerminal := terminalFile(os.Stdin); !isTerminal || len(stakes) == 0 {
		printDiskStakes(c.App.ErrWriter, stakes)
		return nil
	}
	printDiskStakes(c.App.Writer, stakes)
	return confirm(c)
}

// warnOfOldDisks says that admitting the hosts deletes the old disks of the instances that have left them. It lists
// those that lack a proof, and returns them.
func (conn connections) warnOfOldDisks(c *cli.Context, hosts []operator.Host) ([]verify.Verification, error) {
	all, err := verify.Load(c.Context, conn.records)
	for _, v := range operator.WithOldDisks(all, hosts) {
		fmt.Fprintf(c.App.Writer, "%s: its nova-compute will DELETE THE OLD DISKS of %s "+
			"that may have got blank ones. To list them: nova-evac report %[1]s\n",
			v.Host, screen.Plural(len(v.ReplacedDisks()), "evacuated instance", "evacuated instances"))
	}
	unproven := operator.UnprovenDisks(all, hosts)
	for _, v := range unproven {
		fmt.Fprintf(c.App.Writer, "%s: %s MAY LOSE THE DATA on a root or ephemeral disk, unless you have saved it:\n",
			v.Host, screen.Plural(len(v.Results), "instance", "instances"))
		for _, r := range v.Results {
			fmt.Fprintf(c.App.Writer, "  %s\n", screen.OneLine(r.Described()+": "+r.WhyUnproven(v.Source)))
		}
	}
	return unproven, err
}
