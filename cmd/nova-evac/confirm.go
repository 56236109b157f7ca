package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"
)

// yesFlag is for scripts, which cannot answer a prompt.
var yesFlag = &cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation", DisableDefaultText: true}

// maxAnswer limits the line that confirm reads, in bytes.
const maxAnswer = 4096

// confirm prompts the operator, unless --yes is set. It returns nil if the command may proceed.
func confirm(c *cli.Context) error {
	if c.Bool("yes") {
		return nil
	}
	fmt.Fprint(c.App.Writer, "Continue? [y/N] ")
	answer, err := bufio.NewReader(io.LimitReader(stdin(c.Context), maxAnswer)).ReadString('\n')
	if errors.Is(err, errInterrupted) {
		fmt.Fprintln(c.App.Writer)
		return &exitError{exitNotYet, fmt.Errorf("%w; the change was not made", err)}
	}
	if word := strings.ToLower(strings.TrimSpace(answer)); word != "y" && word != "yes" {
		if err != nil && word == "" {
			return misuse("%s: no confirmation on standard input; use --yes to skip the prompt", c.Command.Name)
		}
		return refused("cancelled; the change was not made")
	}
	return nil
}
