package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

// inTerminal is a program that runs a command on a terminal, and prints the command's output. The terminal is as wide
// as a page of the manual has room for.
func inTerminal() {
	var out bytes.Buffer
	terminal, end, err := makeTerminal(width-uint16(len(golden.Indent)), &out)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(99)
	}
	cmd := exec.Command(os.Args[1], os.Args[2:]...)
	cmd.Env = append(os.Environ(), "TERM=xterm", "NO_COLOR=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, terminal, os.Stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(99)
	}
	end()
	fmt.Print(strings.ReplaceAll(out.String(), "\r\n", "\n"))
	os.Exit(cmd.ProcessState.ExitCode())
}

// changing matches what differs between two runs: numbers, times and ids.
var changing = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}|\d[\d:.TZhms-]*|[ -]+`)

// quoted compares the output of the last command with the output that a page of the manual shows. Numbers and times
// may differ. With -update the page gets the output, in which this machine is ctl1.
func quoted(ts *testscript.TestScript, _ bool, args []string) {
	output := strings.ReplaceAll(ts.ReadFile("stdout"), " by "+machine()+"\n", " by ctl1\n")
	release, _, _ := strings.Cut(version, "+")
	output = strings.ReplaceAll(output, version, release)
	alike := func(text string) string { return changing.ReplaceAllString(text, "#") }
	ts.Check(golden.Block(filepath.Join(repositoryPath, args[0]), args[1], output, alike))
}

// repositoryPath is absolute, since each script has a directory of its own.
var repositoryPath, _ = filepath.Abs(repository)
