package main

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// completes is the last argument if a shell asks for completions.
const completes = "--generate-bash-completion"

// onlyCompletes reports whether a shell asks for completions that urfave/cli does not have. The command would run
// instead, and a Tab must stop no supervisor.
func onlyCompletes(args []string) bool {
	return len(args) > 1 && args[len(args)-1] == completes &&
		(agentCommands[args[1]] != "" || slices.Contains(args, "--"))
}

// former has the options that commands once took and never used. Commands ignore them, since scripts and drop-ins of
// systemd may have them: a gate that refuses an option keeps nova-compute from starting.
var former = map[string][]string{
	"host":   {"storm-share", "storm-hosts"},
	"hold":   {"state-dir"},
	"resume": {"state-dir"},
	"admit":  {"storm-share", "storm-hosts"},
	"forget": {"max-in-flight", "leave-error", "reset-states", "storm-share", "storm-hosts"},
	"gate":   {"max-in-flight", "leave-error", "reset-states", "storm-share", "storm-hosts", "domain"},
}

// optionsFirst puts a command's options before its arguments, and removes former ones. People also write options after
// a host's name, where urfave/cli would take them for names.
func optionsFirst(commands []*cli.Command, args []string) []string {
	if len(args) < 3 || args[len(args)-1] == completes {
		return args
	}
	n := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.Name == args[1] })
	if n < 0 {
		return args
	}
	takesValue := map[string]bool{}
	for _, flag := range commands[n].Flags {
		for _, name := range flag.Names() {
			takesValue[name] = flag.(cli.DocGenerationFlag).TakesValue()
		}
	}
	for _, name := range former[args[1]] {
		takesValue[name] = name != "leave-error"
	}
	var options, names []string
	rest := args[2:]
	for len(rest) > 0 && rest[0] != "--" {
		if !strings.HasPrefix(rest[0], "-") {
			names, rest = append(names, rest[0]), rest[1:]
			continue
		}
		option, _, hasValue := strings.Cut(strings.TrimLeft(rest[0], "-"), "=")
		isFormer := slices.Contains(former[args[1]], option)
		length := 1
		if takesValue[option] && !hasValue {
			length = 2
		}
		if length > len(rest) { // its value is missing
			if !isFormer {
				return slices.Concat(args[:2], options, rest) // so that the parser says so
			}
			length = 1
		}
		if !isFormer {
			options = append(options, rest[:length]...)
		}
		rest = rest[length:]
	}
	if len(rest) > 0 {
		options, rest = append(options, "--"), rest[1:]
	}
	return slices.Concat(args[:2], options, names, rest)
}
