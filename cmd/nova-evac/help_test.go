package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
)

// operatorCommands returns the commands in the groups of the help, except those that are started automatically.
func operatorCommands() []*cli.Command {
	return slices.DeleteFunc(commands(), func(c *cli.Command) bool {
		return c.Category == "" || c.Category == servicesGroup
	})
}

// helpOf returns what a request for help prints.
func helpOf(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	app := cli.App{Name: "nova-evac", Commands: commands(), Writer: &out, ExitErrHandler: func(*cli.Context, error) {}}
	for _, c := range app.Commands {
		c.Action = func(*cli.Context) error { return misuse("the command has run") }
	}
	if err := app.Run(optionsFirst(app.Commands, append([]string{app.Name}, args...))); err != nil {
		t.Errorf("%q: %v", args, err)
	}
	return out.String()
}

// shellWords splits an example as a shell does, and drops its redirection.
func shellWords(line string) []string {
	line, _, _ = strings.Cut(strings.ReplaceAll(line, "\\\n", ""), " >")
	words := regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line, -1)
	for n := range words {
		words[n] = strings.Trim(words[n], "'")
	}
	return words
}

func TestEachOperatorsCommandShowsExamplesThatParse(t *testing.T) {
	if got, want := len(examples), len(operatorCommands()); got != want {
		t.Errorf("%d commands have examples, want %d", got, want)
	}
	manual := strings.ReplaceAll(commandPage(&cli.App{Commands: commands()}), `\(aq`, "'")
	for _, c := range operatorCommands() {
		if len(examples[c.Name]) == 0 {
			t.Errorf("%s has no example", c.Name)
		}
		help := helpOf(t, c.Name, "--help")
		for _, e := range examples[c.Name] {
			for line := range strings.Lines(e.line) {
				if !strings.Contains(help, line) || !strings.Contains(manual, escapeRoff(line)) {
					t.Errorf("%s: the help or the manual page lacks %q", c.Name, line)
				}
			}
			words := shellWords(e.line)
			if want := []string{"nova-evac", c.Name}; !slices.Equal(words[:2], want) {
				t.Errorf("%s: want a line that begins with %q", e.line, want)
			}
			if err := parse(words[1:]); err != nil {
				t.Errorf("%s: %v", e.line, err)
			}
		}
	}
}

func TestACommandsOwnOptionsPrecedeThoseOfTheConnection(t *testing.T) {
	ofConnection := optionsOf(parameterFlags(config.Login, "domain", "records", "state_dir"))
	manual := strings.NewReplacer(`\-`, "-", `\fB`, "   ", `\fR`, " ").Replace(commandPage(&cli.App{Commands: commands()}))
	for _, c := range operatorCommands() {
		_, section, _ := strings.Cut(manual, ".SS "+c.Name)
		section, _, _ = strings.Cut(section, "\n.S")
		for where, text := range map[string]string{"help": helpOf(t, c.Name, "--help"), "manual page": section} {
			own, connection, _ := strings.Cut(strings.ToLower(text), "connection options:")
			for _, flag := range c.VisibleFlags() {
				name := flag.Names()[0]
				listed := regexp.MustCompile(`\n   --` + name + `[ ,]`).MatchString
				_, isLast := ofConnection[name]
				isShown := where != "help" || c.Name == "setup"
				if listed(connection) != (isLast && isShown) || listed(own) == isLast {
					t.Errorf("%s of %s: --%s is missing or misplaced (of the connection: %v)", where, c.Name, name, isLast)
				}
			}
		}
	}
}

func TestEachWayToAskForHelpShowsTheSame(t *testing.T) {
	want := helpOf(t, "hold", "--help")
	for _, line := range []string{"help hold", "hold -h", "hold compute-1 --help", "hold -h --reason x compute-1"} {
		if got := helpOf(t, strings.Fields(line)...); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
