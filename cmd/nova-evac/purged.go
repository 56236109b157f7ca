package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
)

// This file takes an operator's statement that a host's RPC queues are purged. nova-evac cannot verify it, and a stale
// request may start a second guest. So neither --yes nor a reflexive "y" makes it.

var purgedFlag = &cli.BoolFlag{Name: record.PurgedFlag, DisableDefaultText: true,
	Usage: "state that the RPC queues are empty whose purge 'nova-evac status' asks for; --yes does not"}

// purgedAnswer is the only answer that makes the statement.
const purgedAnswer = "purged"

// confirmPurges returns the hosts that await a purge, as operator.Commands.PurgeConfirmed takes them. It returns an
// error unless the operator states that each purge is done: by the flag, or on a terminal without --yes.
func confirmPurges(c *cli.Context, hosts []operator.Host) (map[string]bool, error) {
	confirmed := map[string]bool{}
	for _, h := range hosts {
		if !h.AwaitsPurge() {
			continue
		}
		if !c.Bool(purgedFlag.Name) {
			if err := askWhetherPurged(c, h); err != nil {
				return nil, err
			}
		}
		confirmed[h.Name] = true
	}
	return confirmed, nil
}

func askWhetherPurged(c *cli.Context, h operator.Host) error {
	if _, isTerminal := terminalFile(os.Stdin); isTerminal && !c.Bool(yesFlag.Name) {
		fmt.Fprintf(c.App.Writer, "%s: if you have seen that its RPC queues are empty, type '%s': ",
			h.Name, purgedAnswer)
		answer, err := readAnswer(stdin(c.Context))
		if errors.Is(err, errInterrupted) {
			return interruptedAtPrompt(c, err)
		}
		if answer == purgedAnswer {
			return nil
		}
	}
	return refused("host %s: a stale request may be in its RPC queues, so nothing was changed. Purge them as "+
		"described above, and only then run: nova-evac %s %[1]s --%[3]s", h.Name, c.Command.Name, purgedFlag.Name)
}
