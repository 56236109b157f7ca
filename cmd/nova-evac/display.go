package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"golang.org/x/term"

	"github.com/nova-evac/nova-evac/pkg/screen"
)

// terminal returns the file behind out, and whether it is a terminal.
func terminal(out io.Writer) (*os.File, bool) {
	if p, ok := out.(printed); ok {
		out = p.Writer
	}
	file, ok := out.(*os.File)
	return file, ok && term.IsTerminal(int(file.Fd()))
}

// dumb reports whether the terminal can neither move its cursor nor show colours.
func dumb() bool { return os.Getenv("TERM") == "dumb" }

// terminalOf returns the layout for texts on out, and the writer for them. A terminal gets them without printed, which
// would remove the colours. Package screen has already removed all other control characters.
func terminalOf(out io.Writer) (screen.Terminal, io.Writer) {
	file, ok := terminal(out)
	if !ok {
		return screen.Terminal{}, out
	}
	var t screen.Terminal
	if width, _, err := term.GetSize(int(file.Fd())); err == nil {
		t.Width = width
	}
	t.Colour = !dumb() && os.Getenv("NO_COLOR") == ""
	return t, file
}

// display shows a picture at the lower end of a terminal. Each new picture replaces the last one.
type display struct {
	out  io.Writer
	size func() (width, height int, err error)

	mu     sync.Mutex
	shown  string // the picture on the terminal
	width  int    // of the terminal when the picture was drawn
	height int
}

// newDisplay returns the display of a terminal. It returns nil if out is no terminal,
// or one that cannot move its cursor.
func newDisplay(out io.Writer) *display {
	file, ok := terminal(out)
	if !ok || dumb() {
		return nil
	}
	return &display{out: file, size: func() (int, int, error) { return term.GetSize(int(file.Fd())) }}
}

// draw replaces the picture.
func (d *display) draw(picture string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, _ = io.WriteString(d.out, d.erase()+d.cut(picture)) // a terminal that is gone shows nothing
}

// Write writes lines above the picture.
func (d *display) Write(lines []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	picture := d.shown
	_, err := io.WriteString(d.out, d.erase()+screen.Clean(string(lines))+d.cut(picture))
	return len(lines), err
}

// leave leaves the picture where it stands: what is printed next goes below.
func (d *display) leave() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.shown = ""
}

// erase returns the sequence that removes the picture. If the terminal has changed its width or lost lines, nobody
// knows where the picture begins now. Then the sequence clears the whole screen.
func (d *display) erase() string {
	width, height, err := d.size()
	if err != nil {
		width, height = d.width, d.height
	}
	changed := d.shown != "" && (width != d.width || height < d.height)
	d.width, d.height = width, height
	lines := strings.Count(d.shown, "\n")
	switch {
	case changed:
		return "\x1b[H\x1b[2J"
	case lines > 0:
		return fmt.Sprintf("\r\x1b[%dA\x1b[J", lines)
	}
	return "\r\x1b[J"
}

// cut cuts a picture to the height of the terminal: a higher one would scroll away.
func (d *display) cut(picture string) string {
	lines := strings.SplitAfter(picture, "\n")
	if most := d.height - 1; d.height > 0 && len(lines)-1 > most {
		more := fmt.Sprintf("… and %d more lines", len(lines)-max(most, 1))
		picture = strings.Join(lines[:max(most-1, 0)], "") + more + "\n"
	}
	d.shown = picture
	return picture
}
