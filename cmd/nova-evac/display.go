package main

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/term"

	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// terminalFile returns the file behind out, and whether it is a terminal.
func terminalFile(out io.Writer) (*os.File, bool) {
	if p, ok := out.(sanitizer); ok {
		out = p.Writer
	}
	file, ok := out.(*os.File)
	return file, ok && term.IsTerminal(int(file.Fd()))
}

// isDumbTerminal reports whether the terminal can neither move its cursor nor show colours.
func isDumbTerminal() bool { return os.Getenv("TERM") == "dumb" }

// terminalOf returns the layout for text on out, and the writer to use. For a terminal it bypasses the sanitizer, which
// would remove the colours. Package screen has already removed all other control characters.
func terminalOf(out io.Writer) (screen.Terminal, io.Writer) {
	file, ok := terminalFile(out)
	if !ok {
		return screen.Terminal{}, out
	}
	var t screen.Terminal
	if width, _, err := term.GetSize(int(file.Fd())); err == nil {
		t.Width = width
	}
	t.Colour = !isDumbTerminal() && os.Getenv("NO_COLOR") == ""
	return t, file
}

// display shows a frame of text at the bottom of a terminal. Each frame replaces the previous one.
type display struct {
	out  io.Writer
	size func() (width, height int, err error)

	mu     sync.Mutex
	whole  string // a command that prints what a frame has to omit, or empty
	shown  string // the frame on the terminal
	width  int    // of the terminal when the frame was drawn
	height int
}

// newDisplay returns a display for out, or nil if out is not a terminal that can move its cursor.
func newDisplay(out io.Writer) *display {
	file, ok := terminalFile(out)
	if !ok || isDumbTerminal() {
		return nil
	}
	return &display{out: file, size: func() (int, int, error) { return term.GetSize(int(file.Fd())) }}
}

// draw replaces the frame.
func (d *display) draw(frame string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, _ = io.WriteString(d.out, d.erase()+d.truncate(frame)) // nothing to do if the terminal is gone
}

// Write writes lines above the frame.
func (d *display) Write(lines []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	frame := d.shown
	_, err := io.WriteString(d.out, d.erase()+screen.Clean(string(lines))+d.truncate(frame))
	return len(lines), err
}

// keep leaves the current frame on the terminal, so that further output appears below it.
func (d *display) keep() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.shown = ""
}

// erase returns the escape sequence that removes the frame. If the terminal has changed its width or lost lines, the
// frame's position is unknown, and the sequence clears the whole screen.
func (d *display) erase() string {
	width, height, err := d.size()
	if err != nil {
		width, height = d.width, d.height
	}
	changed := d.shown != "" && (width != d.width || height < d.height)
	d.width, d.height = width, height
	lines := screen.Height(d.shown, width)
	switch {
	case changed:
		return "\x1b[H\x1b[2J"
	case lines > 0:
		return fmt.Sprintf("\r\x1b[%dA\x1b[J", lines)
	}
	return "\r\x1b[J"
}

// referTo sets the command that a truncated frame names.
func (d *display) referTo(command string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.whole = command
}

// truncate cuts a frame to the terminal's height, since a taller one would scroll away, and remembers it as shown.
func (d *display) truncate(frame string) string {
	if limit := d.height - 1; d.height > 0 && screen.Height(frame, d.width) > limit {
		lines := slices.Collect(strings.Lines(frame))
		shown := 0
		for rows := 1; shown < len(lines); shown++ { // one row is for the count
			rows += screen.Height(lines[shown], d.width)
			if rows > limit {
				break
			}
		}
		count := fmt.Sprintf("… and %d more lines", len(lines)-shown)
		if withCommand := count + ": " + d.whole; d.whole != "" && screen.Width(withCommand) <= d.width {
			count = withCommand
		}
		frame = strings.Join(lines[:shown], "") + count + "\n"
	}
	d.shown = frame
	return frame
}
