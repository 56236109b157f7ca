package fence

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// Exit codes of the fence-agents API (fence-agents, doc/FenceAgentAPI.md).
// Pacemaker takes status 2 for "off".
const (
	exitOK    = 0
	exitError = 1
	exitOff   = 2
)

// Protocol is the fence-agents API: how a fence agent is called, and how it answers.
type Protocol struct {
	// As is the agent under whose name the program was called, one of package agents.
	As      agents.Agent
	Version string

	Stdout, Stderr io.Writer
}

// request is one call of a fence agent.
type request struct {
	// raw has the parameters as they came. given has those that package config's
	// table knows, under the table's names and with the agent's defaults.
	raw, given map[string]string
	action     string
}

// otherActions has the names that other fence agents accept for some actions.
var otherActions = map[string]string{"disable": "off", "enable": "on", "meta-data": "metadata"}

// begin reads the parameters of a call from its arguments or, if there are none, from stdin. If the call is
// wrong, or only asks about the agent itself, begin answers it. Then over is true, and code is the exit code.
func (p Protocol) begin(args []string, stdin io.Reader) (r request, code int, over bool) {
	var err error
	if r.raw, err = p.fromArgs(args); err == nil && len(args) == 0 {
		r.raw, err = fromStdin(stdin)
	}
	if err != nil {
		return r, p.fail(err), true
	}
	r.given = p.As.Given(config.Parameters(r.raw))
	r.action = cmp.Or(r.given["action"], config.Default("action"))
	r.action = cmp.Or(otherActions[r.action], r.action)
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

// fail prints an error, and gives the exit code for it.
func (p Protocol) fail(err error) int {
	for line := range strings.Lines(err.Error()) {
		fmt.Fprintf(p.Stderr, "%s: %s\n", p.As.Name, strings.TrimRight(line, "\n"))
	}
	return exitError
}

func (p Protocol) warn(format string, args ...any) {
	text := strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "; ")
	fmt.Fprintf(p.Stderr, "%s: warning: %s\n", p.As.Name, text)
}

// printHosts prints the answer to list or list-status. Other actions print no hosts.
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
	if p.As.Asks {
		about = "Probes hosts that became unreachable together, before their power is cut. It does not control power:\n" +
			"use it as the only device in the first fencing level."
	}
	fmt.Fprintf(p.Stdout, "usage: %s [OPTIONS]\nWithout options, it reads name=value lines from standard input.\n\n%s\n\n",
		p.As.Name, about)
	table := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	for _, parameter := range p.As.Parameters {
		option := "    --" + strings.ReplaceAll(parameter.Name, "_", "-")
		if parameter.Letter != "" {
			option = "-" + parameter.Letter + ", " + option[4:]
		}
		if parameter.Kind != config.YesNo {
			option += "=" + strings.ToUpper(parameter.Value)
		}
		text := parameter.Short
		if parameter.Default != "" {
			text += " (" + parameter.Default + ")"
		}
		fmt.Fprintf(table, "  %s\t%s\n", option, text)
	}
	if !p.As.Asks {
		fmt.Fprintf(table, "      --%s\t%s\n", force, "record a host even if Nova does not show it as down (risks "+
			"split brain)")
	}
	table.Flush()
	fmt.Fprintln(p.Stdout, "\n--action=metadata describes all of them.")
}

// force is the option by which an operator vouches that a host is off.
const force = "force"

type option struct {
	name, letter string
	hasValue     bool
}

// others are options that are not parameters of an agent. Those of the last two rows are options of
// other fence agents (fence-agents, lib/fencing.py.py). They have no effect, except password_script.
var others = []option{
	{name: "help", letter: "h"}, {name: "version", letter: "V"}, {name: force}, {name: "nodename", hasValue: true},
	{name: "quiet", letter: "q"}, {name: "debug_file", letter: "D", hasValue: true}, {name: "disable_timeout"},
	{name: "password_script", letter: "S", hasValue: true}, {name: "no_shared_storage"}, {name: "instance_filtering"},
}

// options are all options of the command line, under each of their spellings.
func (p Protocol) options() []option {
	known := slices.Clone(others)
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

// fromStdin reads parameters as Pacemaker gives them: name=value lines. It skips blank lines and comments, and removes
// one pair of double quotes around a value. The last of several values counts. An unknown name is no mistake:
// Pacemaker adds names of its own.
func fromStdin(r io.Reader) (map[string]string, error) {
	given := map[string]string{}
	limited := &io.LimitedReader{R: r, N: safefile.Most + 1}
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
		given[canonical(name)] = value
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read the parameters from standard input: %w", err)
	}
	if limited.N == 0 {
		return nil, fmt.Errorf("standard input is longer than %d MiB", safefile.Most>>20)
	}
	return given, nil
}

func canonical(name string) string { return strings.ReplaceAll(strings.TrimSpace(name), "-", "_") }

// fromArgs reads parameters from a command line: -o off, -ooff, --action=off and --action off. An
// unknown option is an error, because a person may mistype: with --acton=status the action would be off.
func (p Protocol) fromArgs(args []string) (map[string]string, error) {
	values := map[string]string{}
	known := p.options()
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		var value string
		var hasValue bool
		var isMeant func(option) bool
		switch {
		case strings.HasPrefix(arg, "--"):
			arg, value, hasValue = strings.Cut(arg, "=")
			isMeant = func(o option) bool { return o.name == canonical(arg[2:]) }
		case strings.HasPrefix(arg, "-") && len(arg) > 1:
			arg, value, hasValue = arg[:2], arg[2:], len(arg) > 2
			isMeant = func(o option) bool { return o.letter == arg[1:] }
		default:
			return nil, fmt.Errorf("unexpected argument %q; --help lists the options", arg)
		}
		i := slices.IndexFunc(known, isMeant)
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
