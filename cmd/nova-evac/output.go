package main

import (
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/screen"
)

// formats are the output formats of a command. The first one is for people, and the default.
type formats []string

// flag returns the option --output. Its usage ends with the text more.
func (f formats) flag(more string) cli.Flag {
	return &cli.StringFlag{Name: "output", Usage: "`FORMAT`: " + f.either() + more, Value: f[0]}
}

// chosen returns the format that the operator asks for.
func (f formats) chosen(c *cli.Context) (string, error) {
	format := c.String("output")
	if !slices.Contains(f, format) {
		return "", misuse("%s: --output %s: expected %s", c.Command.Name, format, f.either())
	}
	return format, nil
}

// either lists the formats, with "or" before the last one.
func (f formats) either() string {
	last := len(f) - 1
	return strings.Join(f[:last], ", ") + " or " + f[last]
}

// printout is what a command prints.
type printout struct {
	text  func(screen.Terminal) string
	value any                   // for json
	own   func(io.Writer) error // for html or prometheus
}

// print prints an answer in a format that chosen has returned.
func (p printout) print(c *cli.Context, format string) error {
	switch format {
	case "json":
		encoder := json.NewEncoder(c.App.Writer)
		encoder.SetIndent("", "  ")
		return encoder.Encode(p.value)
	case "html", "prometheus":
		return p.own(c.App.Writer)
	}
	t, out := terminalOf(c.App.Writer)
	_, err := io.WriteString(out, p.text(t))
	return err
}

// printed writes texts, mostly to a terminal. Some come from Nova or a record, and any user of the cloud may have
// written them. Their control characters must not move the cursor, or rewrite the lines above.
type printed struct{ io.Writer }

// Write writes a text without control characters.
func (p printed) Write(text []byte) (int, error) {
	if _, err := io.WriteString(p.Writer, screen.Clean(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}
