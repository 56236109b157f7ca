package main

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// formats are the output formats of a command. The first is the human-readable default.
type formats []string

// flag returns the --output option. suffix is appended to its usage text.
func (f formats) flag(suffix string) cli.Flag {
	return &cli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: f[0],
		Usage: "`FORMAT`: " + f.alternatives() + suffix}
}

// selected returns the format that the operator requested.
func (f formats) selected(c *cli.Context) (string, error) {
	format := c.String("output")
	if !slices.Contains(f, format) {
		return "", misuse("%s: --output %s: expected %s", c.Command.Name, format, f.alternatives())
	}
	return format, nil
}

// alternatives lists the formats, with "or" before the last one.
func (f formats) alternatives() string {
	last := len(f) - 1
	return strings.Join(f[:last], ", ") + " or " + f[last]
}

// printout is a command's output, in each of its formats.
type printout struct {
	text   func(screen.Terminal) string
	value  any                   // for json
	custom func(io.Writer) error // for html, csv or prometheus
}

// print prints the output in a format that selected has returned.
func (p printout) print(c *cli.Context, format string) error {
	switch format {
	case "json":
		encoder := json.NewEncoder(c.App.Writer)
		encoder.SetIndent("", "  ")
		return encoder.Encode(p.value)
	case "html", "csv", "prometheus":
		return p.custom(c.App.Writer)
	}
	t, out := terminalOf(c.App.Writer)
	_, err := io.WriteString(out, p.text(t))
	return err
}

// printByLines prints what write writes, in pieces of whole lines. The sanitizer would replace a character that a
// writer's buffer has cut in two.
func printByLines(c *cli.Context, write func(io.Writer) error) error {
	lines := &lineWriter{out: c.App.Writer}
	if err := write(lines); err != nil {
		return err
	}
	_, err := lines.out.Write(lines.pending)
	return err
}

// lineWriter collects text, and passes its whole lines on when they are many.
type lineWriter struct {
	out     io.Writer
	pending []byte
}

func (w *lineWriter) Write(text []byte) (n int, err error) {
	const enough = 32 << 10
	w.pending = append(w.pending, text...)
	if len(w.pending) >= enough {
		end := bytes.LastIndexByte(w.pending, '\n') + 1
		_, err = w.out.Write(w.pending[:end])
		w.pending = append(w.pending[:0], w.pending[end:]...)
	}
	return len(text), err
}

// sanitizer strips control characters from output, which mostly goes to a terminal. Some text comes from Nova or a
// record, and any user of the cloud may have written it. It must not be able to move the cursor, or rewrite the lines
// above.
type sanitizer struct{ io.Writer }

// Write writes text without its control characters.
func (s sanitizer) Write(text []byte) (int, error) {
	if _, err := io.WriteString(s.Writer, screen.Clean(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}
