package fence

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// Exit codes of the fence-agents API (fence-agents, doc/FenceAgentAPI.md). Pacemaker interprets 2 as "off".
const (
	exitOK    = 0
	exitError = 1
	exitOff   = 2
)

// Protocol implements the fence-agents API for all agents: it parses their parameters and prints their output.
type Protocol struct {
	// As is the agent under whose name the program was invoked.
	As ocf.Agent
	// Version is what --version prints.
	Version string

	Stdout, Stderr io.Writer
}

// request holds the parameters of one invocation.
type request struct {
	// raw holds the parameters as received. given holds those that package config knows, under their canonical names
	// and with the agent's defaults.
	raw, given map[string]string
	action     string
}

// actionAliases maps the alternative action names that other fence agents accept to ours.
var actionAliases = map[string]string{"disable": "off", "enable": "on", "meta-data": "metadata"}

// parseRequest reads the parameters from args or, if there are none, from stdin. It handles malformed requests and
// those for help, version or metadata itself; done is then true, and code is the exit code.
func (p Protocol) parseRequest(args []string, stdin io.Reader) (r request, code int, done bool) {
	var err error
	r.raw, err = p.parseArgs(args)
	if err == nil && len(args) == 0 {
		r.raw, err = parseStdin(stdin)
	}
	if err != nil {
		return r, p.fail(err), true
	}
	r.given = p.As.WithDefaults(config.Canonicalize(r.raw))
	r.action = cmp.Or(r.given["action"], config.Default("action"))
	r.action = cmp.Or(actionAliases[r.action], r.action)
	switch {
	case r.raw["help"] != "":
		p.usage()
	case r.raw["version"] != "":
		fmt.Fprintln(p.Stdout, p.Version)
	case r.action == "metadata":
		fmt.Fprint(p.Stdout, p.As.Metadata())
	default:
		return r, exitOK, false
	}
	return r, exitOK, true
}

// fail prints err and returns exitError.
func (p Protocol) fail(err error) int {
	for line := range strings.Lines(err.Error()) {
		fmt.Fprintf(p.Stderr, "%s: %s\n", p.As.Name, strings.TrimRight(line, "\n"))
	}
	return exitError
}

// warn prints a warning on a single line.
func (p Protocol) warn(format string, args ...any) {
	text := strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "; ")
	fmt.Fprintf(p.Stderr, "%s: warning: %s\n", p.As.Name, text)
}

// rejects prints the error of a parameter that has a default, if any, and reports whether the action must fail. Only
// validate-all does: Pacemaker stops a device whose monitor fails.
func (p Protocol) rejects(r request, err error) bool {
	if err == nil {
		return false
	}
	if r.action == "validate-all" {
		p.fail(err)
		return true
	}
	p.warn("%v; using the default", err)
	return false
}

// printHosts prints names in the format of the list or list-status action. For other actions it prints nothing.
func (p Protocol) printHosts(names []string, action string) int {
	for _, name := range names {
		switch action {
		case "list":
			fmt.Fprintf(p.Stdout, "%s,\n", name)
		case "list-status":
			fmt.Fprintf(p.Stdout, "%s,,UNKNOWN\n", name)
		}
	}
	return exitOK
}

func (p Protocol) usage() {
	about := "Records that a host was fenced, so that nova-evac evacuates it. It does not control power:\n" +
		"use it in a fencing level, after the device that cuts the power."
	switch {
	case p.As.PrecedesPower:
		about = "Waits for a lost full member, and fails if it is back. It does not control power:\n" +
			"use it in each fencing level, before the device that cuts the power."
	case p.As.Probes:
		about = "Probes hosts that are unreachable, before their power is cut. It does not control power:\n" +
			"use it as the only device in the first fencing level."
	}
	fmt.Fprintf(p.Stdout,
		"usage: %s [OPTIONS]\nWithout options, it reads name=value lines from standard input.\n\n%s\n\n",
		p.As.Name, about)
	table := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	for _, parameter := range p.As.Parameters {
		option := "    --" + strings.ReplaceAll(parameter.Name, "_", "-")
		if parameter.Letter != "" {
			option = "-" + parameter.Letter + ", " + option[4:]
		}
		if parameter.Kind != config.YesNo {
			option += "=" + strings.ToUpper(parameter.Placeholder)
		}
		text := parameter.Short
		if parameter.Default != "" {
			text += " (" + parameter.Default + ")"
		}
		fmt.Fprintf(table, "  %s\t%s\n", option, text)
	}
	if !p.As.Probes {
		fmt.Fprintf(table, "      --%s\t%s\n", forceOption,
			"record a host even if Nova does not show it as down (risks split brain)")
	}
	table.Flush()
	fmt.Fprintln(p.Stdout, "\n--action=metadata describes all of them.")
}

// forceOption is the option with which an operator vouches that a host is off.
const forceOption = "force"

// option is one spelling of a command-line option.
type option struct {
	name, letter string
	hasValue     bool
}

// extraOptions are the command-line options that are not parameters of an agent.
var extraOptions = []option{
	{name: "help", letter: "h"},
	{name: "version", letter: "V"},
	{name: forceOption},
	{name: "nodename", hasValue: true},

	// Options of other fence agents (fence-agents, lib/fencing.py.py). Only password_script has an effect.
	{name: "quiet", letter: "q"},
	{name: "debug_file", letter: "D", hasValue: true},
	{name: "disable_timeout"},
	{name: "password_script", letter: "S", hasValue: true},
	{name: "no_shared_storage"},
	{name: "instance_filtering"},
}

// options returns every command-line option, in each of its spellings.
func (p Protocol) options() []option {
	known := slices.Clone(extraOptions)
	for _, parameter := range p.As.Parameters {
		for _, spelling := range parameter.Spellings() {
			o := option{name: spelling, hasValue: parameter.Kind != config.YesNo}
			if spelling == parameter.Name {
				o.letter = parameter.Letter
			}
			known = append(known, o)
		}
	}
	return known
}

// parseStdin parses parameters as Pacemaker passes them, in name=value lines. It skips blank lines and comments, and
// strips one pair of double quotes from a value. If a name is repeated, the last value wins. Unknown names are
// accepted, because Pacemaker adds some of its own.
func parseStdin(r io.Reader) (map[string]string, error) {
	given := map[string]string{}
	limited := &io.LimitedReader{R: r, N: safefile.MaxSize + 1}
	lines := bufio.NewScanner(limited)
	for lines.Scan() {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, value, _ := strings.Cut(line, "=")
		value = strings.TrimSpace(value)
		if len(value) >= 2 && strings.HasPrefix(value, `"`) && strings.HasSuffix(value, `"`) {
			value = value[1 : len(value)-1]
		}
		given[canonicalName(name)] = value
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read the parameters from standard input: %w", err)
	}
	if limited.N == 0 {
		return nil, fmt.Errorf("standard input is longer than %d MiB", safefile.MaxSize>>20)
	}
	return given, nil
}

// canonicalName returns a parameter's name with underscores instead of dashes.
func canonicalName(name string) string {
	return strings.ReplaceAll(strings.TrimSpace(name), "-", "_")
}

// parseArgs parses a command line. It accepts the forms -o off, -ooff, --action=off and --action off. An unknown option
// is an error, because a typo such as --acton=status would otherwise select the default action, off.
func (p Protocol) parseArgs(args []string) (map[string]string, error) {
	values := map[string]string{}
	known := p.options()
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		var value string
		var hasValue bool
		var matches func(option) bool
		switch {
		case strings.HasPrefix(arg, "--"):
			arg, value, hasValue = strings.Cut(arg, "=")
			matches = func(o option) bool { return o.name == canonicalName(arg[2:]) }
		case strings.HasPrefix(arg, "-") && len(arg) > 1:
			arg, value, hasValue = arg[:2], arg[2:], len(arg) > 2
			matches = func(o option) bool { return o.letter == arg[1:] }
		default:
			return nil, fmt.Errorf("unexpected argument %q; --help lists the options", arg)
		}
		i := slices.IndexFunc(known, matches)
		switch {
		case i < 0:
			return nil, fmt.Errorf("unknown option %q; --help lists the options", arg)
		case hasValue:
		case !known[i].hasValue:
			value = "1"
		case len(args) == 0:
			return nil, fmt.Errorf("option %s needs a value", arg)
		default:
			value, args = args[0], args[1:]
		}
		values[known[i].name] = value
	}
	return values, nil
}
