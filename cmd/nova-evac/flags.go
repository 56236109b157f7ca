package main

import (
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
)

// parameterFlag is the flag of a parameter. Its value remains a string, which package config parses and validates like
// that of any other source.
type parameterFlag struct {
	*cli.GenericFlag
	parameter config.Parameter
	// onlyWithoutSupervisor is true if the command ignores the flag while a supervisor runs.
	onlyWithoutSupervisor bool
}

// parameterFlags returns the flags for the parameters that a command accepts: see config.Offered.
func parameterFlags(groupsOrNames ...string) (flags []cli.Flag) {
	for _, p := range config.Offered(groupsOrNames...) {
		flags = append(flags, newFlag(p))
	}
	return flags
}

// flagAliases are the other names of the parameters' flags. The openstack command has --os-cloud.
var flagAliases = map[string][]string{"cloud": {"os-cloud"}}

func newFlag(p config.Parameter) *parameterFlag {
	return &parameterFlag{parameter: p, GenericFlag: &cli.GenericFlag{Name: flagName(p), Aliases: flagAliases[p.Name],
		Usage: p.Short, Value: &flagValue{p.Default, p.Kind == config.YesNo}}}
}

func flagName(p config.Parameter) string { return strings.ReplaceAll(p.Name, "_", "-") }

// givenParameters returns the flags that were set, by parameter name.
func givenParameters(c *cli.Context) map[string]string {
	set := map[string]string{}
	for _, flag := range c.Command.Flags {
		if f, ok := flag.(*parameterFlag); ok && c.IsSet(f.Name) {
			set[f.parameter.Name] = c.String(f.Name)
		}
	}
	return set
}

// TakesValue reports whether the next argument is the flag's value.
func (f *parameterFlag) TakesValue() bool { return f.parameter.Kind != config.YesNo }

// String returns the flag's line in a help text. It omits the default of a switch that is off by default.
func (f *parameterFlag) String() string {
	p := f.parameter
	line := "--" + strings.Join(f.Names(), ", --")
	if f.TakesValue() {
		line += " " + strings.ToUpper(p.Placeholder)
	}
	line += "\t" + p.Short
	if p.Values != nil {
		line += ": " + strings.Join(p.Values, ", ")
	}
	switch {
	case p.Kind == config.YesNo && p.Default == "yes":
		line += " (default: yes; --" + f.Name + "=no)"
	case p.Kind == config.YesNo:
	case p.Default != "":
		line += " (default: " + p.Default + ")"
	case p.WhenUnset != "":
		line += " (default: " + p.WhenUnset + ")"
	}
	return line
}

// flagValue is the value of a parameterFlag. For a switch, the value may be omitted on the command line.
type flagValue struct {
	text     string
	isSwitch bool
}

func (t *flagValue) Set(s string) error {
	t.text = s
	return nil
}

func (t *flagValue) String() string { return t.text }

// IsBoolFlag makes package flag pass "true" where no value is given.
func (t *flagValue) IsBoolFlag() bool { return t.isSwitch }
