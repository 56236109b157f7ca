package main

import (
	"os"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/playbook"
)

// playbookCommand is hidden, because only the Ansible collection of the same release knows its input and its output.
func playbookCommand() *cli.Command {
	return &cli.Command{
		Name:      "playbook",
		Usage:     "take a step of the Ansible playbooks, with JSON on standard input and output",
		ArgsUsage: "STEP",
		Hidden:    true,
		Action: func(c *cli.Context) error {
			return playbook.Run(c.Context, c.Args().First(), userAgent("shell"), os.Stdin, c.App.Writer)
		},
	}
}
