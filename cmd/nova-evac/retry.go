package main

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

func retryCommand() *cli.Command {
	return &cli.Command{
		Name:      "retry",
		Usage:     "abandon overdue rebuilds that you have verified are dead, and evacuate their instances again",
		ArgsUsage: "NAME [ID…]",
		Description: "Without IDs, this applies to all overdue rebuilds of the host. " +
			"The instances are reset to error.\n" +
			"If nova-conductor or a nova-compute is still rebuilding one, " +
			"it runs on two hosts and may corrupt its disk\n" +
			"(split brain).",
		Flags:  append(parameterFlags(config.Login, "domain", "records"), yesFlag),
		Action: retry,
	}
}

func retry(c *cli.Context) error {
	host := c.Args().First()
	if host == "" {
		return misuse("retry: the host is missing: nova-evac retry NAME [ID…]")
	}
	if err := record.CheckHost(host); err != nil {
		return misuse("retry: %v", err)
	}
	conn, err := openConnections(c)
	if err != nil {
		return err
	}
	overdue, err := conn.operator().Overdue(c.Context, host, c.Args().Tail())
	if err != nil {
		return err
	}
	var ids []string
	for _, i := range overdue {
		ids = append(ids, i.ID)
		state := fmt.Sprintf("on %s since %s", cmp.Or(i.Dest, "no host yet"), i.Began)
		switch {
		case i.Reason == evacuate.Collided:
			state = "two requests have collided, and may have left guests"
		case i.NotBegun:
			state += ", not begun"
		}
		fmt.Fprintln(c.App.Writer, screen.OneLine(fmt.Sprintf("%s %s: %s", i.ID, record.QuoteName(i.Name), state)))
	}
	if slices.ContainsFunc(overdue, func(i evacuate.Verdict) bool { return i.NotBegun }) {
		fmt.Fprintln(c.App.Writer, "A request that is not begun may still arrive, "+
			"unless nova-api and nova-conductor were restarted on each controller.")
	}
	fmt.Fprintln(c.App.Writer, "If Nova is still rebuilding one of these, "+
		"it will run on two hosts and may corrupt its disk (split brain).")
	if err := confirm(c); err != nil {
		return err
	}
	if err := conn.operator().Retry(c.Context, host, ids); err != nil {
		return err
	}
	fmt.Fprintf(c.App.Writer, "%s: rebuilds abandoned: %d; the owner evacuates their instances again\n", host, len(ids))
	return nil
}
