package main

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file reads the names of hosts from a command line.

// oneHost returns the host's name and the output format, for a command that takes one host.
func oneHost(c *cli.Context, f formats) (name, format string, err error) {
	names, err := hostNames(c)
	if err != nil {
		return "", "", err
	}
	format, err = f.selected(c)
	if err == nil && len(names) > 1 {
		err = misuse("%s: expected only one host: nova-evac %[1]s %s", c.Command.Name, names[0])
	}
	return names[0], format, err
}

// hostNames returns a command's arguments, sorted and without duplicates. It fails if there are none, or if one is not
// a valid host name.
func hostNames(c *cli.Context) ([]string, error) {
	names := slices.Compact(slices.Sorted(slices.Values(c.Args().Slice())))
	if len(names) == 0 {
		return nil, misuse("%s: the host is missing; use its name in Nova: nova-evac %[1]s NAME…", c.Command.Name)
	}
	for _, name := range names {
		if err := record.CheckHost(name); err != nil {
			return nil, misuse("%w", err)
		}
	}
	return names, nil
}
