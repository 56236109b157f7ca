package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"
)

// yesFlag is for scripts, which cannot answer a prompt. It answers "Continue?", and states no fact: each fact that
// nova-evac cannot verify has a flag of its own.
var yesFlag = &cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation", DisableDefaultText: true}

// maxAnswer limits the line that readAnswer reads, in bytes.
const maxAnswer = 4096

// readAnswer reads a line, and returns it in lower case. A terminal hands over one line at a time, so none is lost.
func readAnswer(in io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(in, maxAnswer)).ReadString('\n')
	return strings.ToLower(strings.TrimSpace(line)), err
}

// confirm prompts the operator, unless --yes is set. It returns nil if the command may proceed.
func confirm(c *cli.Context) error {
	if c.Bool("yes") {
		return nil
	}
	fmt.Fprint(c.App.Writer, "Continue? [y/N] ")
	answer, err := readAnswer(stdin(c.Context))
	if errors.Is(err, errInterrupted) {
		return interruptedAtPrompt(c, err)
	}
	if answer != "y" && answer != "yes" {
		if err != nil && answer == "" {
			return misuse("%s: no confirmation on standard input; use --yes to skip the prompt", c.Command.Name)
		}
		return refused("cancelled; the change was not made")
	}
	return nil
}

// interruptedAtPrompt ends the prompt's line, and returns the command's error for a signal that came instead of an
// answer.
func interruptedAtPrompt(c *cli.Context, err error) error {
	fmt.Fprintln(c.App.Writer)
	return &exitError{exitNotYet, fmt.Errorf("%w; the change was not made", err)}
}
