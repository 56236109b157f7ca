// Command example prints the configuration that the project ships, crm-examples/nova-evac.crm, as a
// lab of so many compute hosts can load it: example FILE CLOUD REMOTES [ipmi|guests].
package main

import (
	"fmt"
	"os"
	"strconv"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "example:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	example := lab.Example
	if len(args) == 4 && args[3] == "ipmi" {
		example, args = lab.ExampleWithIPMI, args[:3]
	}
	if len(args) == 4 && args[3] == "guests" {
		example = func(text, cloud string, remotes int) string { return lab.ForGuests(lab.Example(text, cloud, remotes)) }
		args = args[:3]
	}
	if len(args) != 3 {
		return fmt.Errorf("usage: example FILE CLOUD REMOTES [ipmi|guests]")
	}
	remotes, err := strconv.Atoi(args[2])
	if err != nil {
		return err
	}
	text, err := os.ReadFile(args[0])
	if err != nil {
		return err
	}
	_, err = fmt.Print(example(string(text), args[1], remotes))
	return err
}
