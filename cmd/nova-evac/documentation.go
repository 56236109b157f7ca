package main

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
)

// documentationCommand writes the files that packages install with the binary: the manual pages, which are generated
// from the definitions of the commands and agents, and the fish completion. bash and zsh query the binary itself for
// completions.
func documentationCommand() *cli.Command {
	return &cli.Command{
		Name:      "documentation",
		Usage:     "write the manual pages and the fish completion to a directory",
		ArgsUsage: "DIRECTORY",
		Hidden:    true,
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return misuse("documentation: expected one directory")
			}
			files, err := documentation(c.App)
			if err != nil {
				return err
			}
			for name, text := range files {
				if err := os.WriteFile(filepath.Join(c.Args().First(), name), []byte(text), 0o644); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// longAlias matches an alias of several letters in the fish completion, which urfave/cli declares as a short option.
var longAlias = regexp.MustCompile(`( -l \S+) -s (\S{2,})`)

// documentation returns the contents of the files, by name.
func documentation(app *cli.App) (map[string]string, error) {
	fish, err := app.ToFishCompletion()
	if err != nil {
		return nil, fmt.Errorf("fish completion: %w", err)
	}
	fish = strings.ReplaceAll(fish, "`", "") // in a usage text, they mark the name of the flag's value
	fish = longAlias.ReplaceAllString(fish, "$1 -l $2")
	files := map[string]string{"nova-evac.8": commandPage(app), "nova-evac.fish": fish}
	for name, metadata := range map[string]string{
		"fence_nova_evac.8":              ocf.Hook.Metadata(),
		"fence_nova_patience.8":          ocf.Patience.Metadata(),
		"fence_nova_rejoin.8":            ocf.Rejoin.Metadata(),
		"ocf_openstack_nova-evacuate.7":  ocf.Supervisor.Metadata(),
		"ocf_openstack_nova-evac-gate.7": ocf.Gate.Metadata(),
	} {
		if files[name], err = agentPage(name, metadata); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return files, nil
}

// manPage is a manual page in the format of man(7).
type manPage struct{ strings.Builder }

// newManPage starts the page for name, which has the form NAME.SECTION.
func newManPage(name, summary string) *manPage {
	name, section, _ := strings.Cut(name, ".")
	day := ""
	if at, known := commitTime(date); known {
		day = at.Format("2006-01-02")
	}
	p := &manPage{}
	fmt.Fprintf(p, ".TH %q %s %q %q\n", strings.ToUpper(name), section, day, "nova-evac "+version)
	p.section("NAME")
	p.paragraph(name + " - " + summary)
	return p
}

func (p *manPage) section(title string) { fmt.Fprintf(p, ".SH %s\n", title) }

func (p *manPage) paragraph(text string) {
	fmt.Fprintf(p, ".PP\n%s\n", escapeRoff(strings.TrimSpace(text)))
}

// item writes a term and its description.
func (p *manPage) item(term, text string) {
	fmt.Fprintf(p, ".TP\n\\fB%s\\fR\n%s\n", escapeRoff(term), escapeRoff(text))
}

// example writes a command line that can be pasted: roff neither fills it nor curls its quotes.
func (p *manPage) example(e example) {
	p.paragraph(e.purpose + ":")
	fmt.Fprintf(p, ".RS\n.nf\n%s\n.fi\n.RE\n", strings.ReplaceAll(escapeRoff(e.line), "'", `\(aq`))
}

func (p *manPage) options(group optionGroup) {
	if len(group.flags) > 0 {
		p.paragraph(group.title + ":")
	}
	for _, flag := range group.flags {
		term, text, _ := strings.Cut(flag.String(), "\t")
		p.item(term, sentence(text))
	}
}

// escapeRoff escapes text for roff, which would interpret a line that starts with a dot or an apostrophe as a request.
func escapeRoff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, `-`, `\-`).Replace(text)
	lines := strings.Split(text, "\n")
	for n, line := range lines {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			line = `\&` + line
		}
		lines[n] = line
	}
	return strings.Join(lines, "\n")
}

func (p *manPage) seeAlso(name string) string {
	p.section("SEE ALSO")
	others := slices.DeleteFunc([]string{"nova-evac.8", "fence_nova_evac.8", "fence_nova_patience.8",
		"fence_nova_rejoin.8", "ocf_openstack_nova-evacuate.7", "ocf_openstack_nova-evac-gate.7"},
		func(other string) bool { return other == name })
	for n, other := range others {
		title, section, _ := strings.Cut(other, ".")
		others[n] = fmt.Sprintf("%s(%s)", title, section)
	}
	p.paragraph(strings.Join(append(others, "crm_mon(8)"), ", ") +
		". The full manual is at https://github.com/nova-evac/nova-evac.")
	return p.String()
}

func commandPage(app *cli.App) string {
	p := newManPage("nova-evac.8", app.Usage)
	p.section("SYNOPSIS")
	fmt.Fprintf(p, ".B %s\n.I COMMAND\n[\\fIOPTIONS\\fR] [\\fINAME\\fR...]\n", escapeRoff(app.Name))
	fmt.Fprintf(p, ".br\n.B %s\n", escapeRoff(app.Name+" --version"))
	p.section("DESCRIPTION")
	p.paragraph(app.Description)
	p.section("COMMANDS")
	for _, c := range app.VisibleCommands() {
		if c.Name == "help" {
			continue
		}
		fmt.Fprintf(p, ".SS %s\n", escapeRoff(strings.TrimSpace(app.Name+" "+c.Name+" "+c.ArgsUsage)))
		p.paragraph(sentence(c.Usage))
		if c.Description != "" {
			p.paragraph(c.Description)
		}
		for _, e := range examples[c.Name] {
			p.example(e)
		}
		for _, group := range optionGroups(c) {
			p.options(group)
		}
	}
	p.section("ENVIRONMENT")
	for _, parameter := range config.FromEnvironment() {
		p.item(strings.Join(parameter.Env, ", "), parameter.Long)
	}
	return p.seeAlso("nova-evac.8")
}

// sentence turns a line of help text into a sentence.
func sentence(line string) string {
	return strings.ToUpper(line[:1]) + line[1:] + "."
}

// agentPage generates the manual page of an agent from its metadata.
func agentPage(name, metadata string) (string, error) {
	var agent struct {
		Short      string `xml:"shortdesc"`
		ShortFence string `xml:"shortdesc,attr"`
		Long       string `xml:"longdesc"`
		Parameters []struct {
			Name       string `xml:"name,attr"`
			Required   string `xml:"required,attr"`
			Reloadable string `xml:"reloadable,attr"`
			Short      string `xml:"shortdesc"`
			Long       string `xml:"longdesc"`
			Content    struct {
				Type    string `xml:"type,attr"`
				Default string `xml:"default,attr"`
			} `xml:"content"`
		} `xml:"parameters>parameter"`
		Actions []struct {
			Name    string `xml:"name,attr"`
			Timeout string `xml:"timeout,attr"`
		} `xml:"actions>action"`
	}
	if err := xml.Unmarshal([]byte(metadata), &agent); err != nil {
		return "", err
	}
	summary := strings.TrimSpace(agent.Short + agent.ShortFence)
	p := newManPage(name, strings.ToLower(summary[:1])+summary[1:])
	p.section("DESCRIPTION")
	p.paragraph(agent.Long)
	p.section("PARAMETERS")
	for _, parameter := range agent.Parameters {
		attributes := []string{parameter.Content.Type}
		if parameter.Required == "1" {
			attributes = append(attributes, "required")
		}
		if parameter.Content.Default != "" {
			attributes = append(attributes, "default "+parameter.Content.Default)
		}
		if parameter.Reloadable == "1" {
			attributes = append(attributes, "reloadable")
		}
		text := cmp.Or(parameter.Long, parameter.Short) // the parameters of fence agents have no long text
		p.item(parameter.Name, fmt.Sprintf("(%s) %s", strings.Join(attributes, ", "), text))
	}
	p.section("ACTIONS")
	for _, action := range agent.Actions {
		if action.Timeout == "" {
			fmt.Fprintf(p, ".br\n.B %s\n", escapeRoff(action.Name))
			continue
		}
		p.item(action.Name, "Minimum timeout: "+action.Timeout)
	}
	return p.seeAlso(name), nil
}
