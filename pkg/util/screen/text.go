// Package screen lays out texts for a terminal: wrapped lines, columns and colours. It also makes texts
// from outside harmless, because a control character in them could steer the terminal. It is pure: it
// asks no terminal and writes nothing. For HTML pages it has the shared styles, and marks commands and names.
package screen

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/rivo/uniseg"
)

// Clean replaces control characters, except newlines and tabs, and the characters that turn the direction
// of the text behind them. Bytes that are not UTF-8 may be control characters, too.
func Clean(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n', r == '\t':
			return r
		case r == '\u061c', r == '\u200e', r == '\u200f': // these marks of Arabic and Hebrew act like a letter
			return r
		case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r):
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// OneLine is a text from outside as a part of a line: clean, and with single spaces between the words.
func OneLine(text string) string { return Clean(strings.Join(strings.Fields(text), " ")) }

// Width is how many columns a text takes on a terminal.
func Width(text string) int { return uniseg.StringWidth(text) }

// Wrap breaks a text into lines of at most width columns, between words if possible. With width 0 there is
// no limit. A command is never broken, so that it can be pasted: one that is too wide gets a line of its own, which the
// terminal folds.
func Wrap(text string, width int) []string {
	text = OneLine(text)
	if width <= 0 || Width(text) <= width {
		return []string{text}
	}
	var lines []string
	line, used := "", 0
	for _, w := range wordsOf(text) {
		word, n := w.text, Width(w.text)
		if used > 0 && used+1+n <= width {
			line, used = line+" "+word, used+1+n
			continue
		}
		if used > 0 {
			lines = append(lines, line)
		}
		for n > width && !w.command {
			head := start(word, width)
			lines = append(lines, head)
			word = word[len(head):]
			n = Width(word)
		}
		line, used = word, n
	}
	if used > 0 {
		lines = append(lines, line)
	}
	return lines
}

// start is the part of a text that fits into width columns, and at least one character.
func start(text string, width int) string {
	used, end, state := 0, 0, -1
	for rest := text; rest != ""; {
		var cluster string
		var n int
		cluster, rest, n, state = uniseg.FirstGraphemeClusterInString(rest, state)
		if used+n > width && end > 0 {
			break
		}
		used, end = used+n, end+len(cluster)
	}
	return text[:end]
}

// Abridge cuts a text to width columns.
func Abridge(text string, width int) string {
	if Width(text) <= width {
		return text
	}
	return start(text, width-1) + "…"
}

// Terminal is the screen that texts are laid out for.
type Terminal struct {
	// Width is the number of its columns; 0 if the output is no terminal, and lines have no limit.
	Width int
	// Colour is true if the terminal shows colours, and the user has not turned them off.
	Colour bool
}

// Style is how a terminal shows a text.
type Style string

// The styles.
const (
	Plain  Style = ""
	Bold   Style = "1"
	Red    Style = "31"
	Green  Style = "32"
	Yellow Style = "33"
	Cyan   Style = "36"
)

// Paint shows a text in a style, if the terminal shows colours.
func (t Terminal) Paint(s Style, text string) string {
	if !t.Colour || s == Plain || text == "" {
		return text
	}
	return "\x1b[" + string(s) + "m" + text + "\x1b[0m"
}

// styleSequence matches what Paint adds to a text.
var styleSequence = regexp.MustCompile("\x1b\\[[0-9]*m")

// Height returns how many rows the lines of a text take on a terminal, which folds those that are wider than width.
func Height(text string, width int) int {
	rows := strings.Count(text, "\n")
	if width <= 0 {
		return rows
	}
	for line := range strings.Lines(styleSequence.ReplaceAllString(text, "")) {
		rows += max(Width(line)-1, 0) / width
	}
	return rows
}

// room is the width that is left beside something of the given width; 0 if there is no limit.
func (t Terminal) room(beside int) int {
	if t.Width == 0 {
		return 0
	}
	return max(t.Width-beside, 1)
}

// Heading is a text in bold, wrapped.
func Heading(text string, look Terminal) string {
	return look.Paint(Bold, strings.Join(Wrap(text, look.Width), "\n")) + "\n"
}

// Note is a plain text, wrapped.
func Note(text string, look Terminal) string {
	return strings.Join(Wrap(text, look.Width), "\n") + "\n"
}

// Item is a text as one of a list, wrapped.
func Item(text string, look Terminal) string {
	const bullet = "- "
	return bullet + strings.Join(Wrap(text, look.room(len(bullet))), "\n"+Indent) + "\n"
}

// Indent stands before the lines that belong to the line above them.
const Indent = "  "

// Indented is a text below the line that it belongs to, wrapped. An empty text has no line.
func Indented(text string, s Style, look Terminal) string {
	if text == "" {
		return ""
	}
	var b strings.Builder
	for _, line := range Wrap(text, look.room(len(Indent))) {
		b.WriteString(Indent + look.Paint(s, line) + "\n")
	}
	return b.String()
}

// Plural formats n followed by the singular or the plural phrase.
func Plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
