package main

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/status/metrics"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

func testAlertCommand() *cli.Command {
	return &cli.Command{
		Name:  "test-alert",
		Usage: "raise a critical test alert in Prometheus, to prove that it reaches the operator on call",
		Description: "Has this controller's supervisor raise the alert NovaEvacTest for five minutes. It takes the " +
			"path of\nevery critical alert: the scrape, the rules, Alertmanager and your pager. Nothing else changes.",
		Flags:  parameterFlags("state_dir"),
		Action: testAlert,
	}
}

func testAlert(c *cli.Context) error {
	if c.Args().Present() {
		return misuse("test-alert: it takes no arguments")
	}
	const failed = "test-alert: no alert was raised: "
	stateDir := c.String("state-dir")
	if err := safefile.CheckOwned(stateDir); err != nil { // the socket may be another user's
		return fmt.Errorf(failed+"run this as root on a controller whose supervisor runs: %w", err)
	}
	ctx, cancel := context.WithTimeout(c.Context, 10*time.Second)
	defer cancel()
	response, err := control.Call(ctx, control.Socket(stateDir), control.Request{Op: control.OpTestAlert})
	if err != nil {
		return fmt.Errorf(failed+"%w", err)
	}
	if !response.OK {
		return fmt.Errorf(failed+"the supervisor refuses: %s", response.Error)
	}
	fmt.Fprintf(c.App.Writer, "raised: the supervisor on %s reports the critical alert NovaEvacTest for %.0f minutes\n"+
		"If no page arrives by then, see docs/runbooks/NovaEvacTest.md.\n", response.Node, metrics.TestAlertTime.Minutes())
	return nil
}
