package main

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/util/suggest"
)

// synonyms maps the words that other tools have for a command or an option to ours. They are suggested, never accepted.
var synonyms = map[string]string{
	"evacuate": "host", "list": "status", "show": "status", "history": "report", "pause": "hold",
	"maintenance": "disarm", "format": "output", "json": "output", "f": "output", "y": "yes",
	"drain": "maintenance --migrate", "migrate": "maintenance --migrate",
}

// closest returns the known commands or options that a user may have meant by name.
func closest(name string, known []string) []string {
	synonym := synonyms[name]
	if first, _, _ := strings.Cut(synonym, " "); slices.Contains(known, first) {
		return []string{synonym}
	}
	return suggest.Closest(name, known)
}

// unknownCommand returns the error for a name that is not a command of app.
func unknownCommand(app *cli.App, name string) error {
	var known []string
	for _, command := range app.VisibleCommands() {
		known = append(known, command.Name)
	}
	return misuse("unknown command %q%s", name,
		cmp.Or(suggest.Hint(closest(name, known)), "; 'nova-evac help' lists the commands"))
}

var errUnknownOption = errors.New("unknown option")

// reportUsageErrors makes app and its commands exit with exitMisuse if they cannot parse args, which is a result of
// optionsFirst. The parser's error for an unknown option has no type, so the option is looked for in args.
func reportUsageErrors(app *cli.App, args []string) {
	app.OnUsageError = func(_ *cli.Context, err error, _ bool) error {
		if option := firstUnknownOption(app.Flags, args[1:]); option != "" {
			return misuse("%w %q before the command; the order is: nova-evac COMMAND [OPTIONS] [NAME…]",
				errUnknownOption, option)
		}
		return &exitError{exitMisuse, err}
	}
	for _, command := range app.Commands {
		command.OnUsageError = func(_ *cli.Context, err error, _ bool) error {
			rest := args[slices.Index(args, command.Name)+1:]
			if option := firstUnknownOption(command.Flags, rest); option != "" {
				return unknownOption(command, option)
			}
			return &exitError{exitMisuse, err}
		}
	}
}

// firstUnknownOption returns the first option in args that is none of flags, without its value, or "".
func firstUnknownOption(flags []cli.Flag, args []string) string {
	takesValue := optionsOf(flags)
	for len(args) > 0 && strings.HasPrefix(args[0], "-") && args[0] != "--" {
		option, _, hasValue := strings.Cut(args[0], "=")
		needsValue, known := takesValue[strings.TrimLeft(option, "-")]
		if !known {
			return option
		}
		args = args[1:]
		if needsValue && !hasValue && len(args) > 0 {
			args = args[1:]
		}
	}
	return ""
}

// unknownOption returns the error for an option that a command does not have.
func unknownOption(command *cli.Command, option string) error {
	var known []string
	for _, flag := range command.VisibleFlags() {
		known = append(known, flag.Names()[0])
	}
	name := strings.TrimPrefix(strings.TrimLeft(option, "-"), "os-") // the openstack command has --os-username
	similar := closest(name, known)
	for n := range similar {
		similar[n] = "--" + similar[n]
	}
	return misuse("%s: %w %q%s", command.Name, errUnknownOption, option,
		cmp.Or(suggest.Hint(similar), "; 'nova-evac help "+command.Name+"' lists the options"))
}
