package screen

import (
	"slices"
	"strings"
)

const (
	// Gap is the space between two columns.
	Gap = 2
	// Widest is how wide a column becomes at most: one long name must not take the room of all rows.
	// Names in Nova may have 255 characters.
	Widest = 45
	// narrowest is how far a column may be narrowed to make room for the last one.
	narrowest = 24
	// leastLast is the least room for the last column of a grid. If there is less, the last column stands
	// below its row.
	leastLast = 24
)

type Cell struct {
	Text  string
	Style Style
}

// Grid puts rows of texts from outside into columns. The first row has the titles. On a terminal, a text
// that is wider than its column is wrapped. styles are those of the rows below the titles; a row without
// one is Plain.
func Grid(rows [][]string, look Terminal, styles ...Style) string {
	last := len(rows[0]) - 1
	widths := make([]int, last) // of all columns but the last
	for _, row := range rows {
		for n, text := range row[:last] {
			widths[n] = max(widths[n], min(Width(OneLine(text)), Widest))
		}
	}
	room := look.Width - across(widths)
	if lacks := leastLast - room; look.Width > 0 && lacks > 0 && last > 0 {
		if widest := slices.Index(widths, slices.Max(widths)); widths[widest]-lacks >= narrowest {
			widths[widest], room = widths[widest]-lacks, leastLast
		}
	}
	beside := look.Width == 0 || room >= leastLast
	var b strings.Builder
	for n, row := range rows {
		style := Plain
		if n == 0 {
			style = Bold
		} else if n <= len(styles) {
			style = styles[n-1]
		}
		var cells []Cell
		for _, text := range row {
			cells = append(cells, Cell{OneLine(text), style})
		}
		switch {
		case beside:
			b.WriteString(look.Row(cells, append(slices.Clone(widths), max(room, 0))))
			continue
		case across(widths)-Gap <= look.Width:
			b.WriteString(look.Row(cells[:last], widths))
		default: // the columns have no room beside one another
			lines := Wrap(strings.Join(row[:last], " "), look.Width)
			b.WriteString(look.Paint(style, strings.Join(lines, "\n")) + "\n")
		}
		if n > 0 {
			b.WriteString(Indented(row[last], style, look))
		}
	}
	return b.String()
}

// across is how much room columns take, with the gap behind each.
func across(widths []int) int {
	total := 0
	for _, w := range widths {
		total += w + Gap
	}
	return total
}

// Row puts cells into columns. On a terminal, each is wrapped to the width of its column.
func (t Terminal) Row(cells []Cell, widths []int) string {
	parts, height := make([][]string, len(cells)), 1
	for n, c := range cells {
		parts[n] = []string{c.Text}
		if t.Width > 0 {
			parts[n] = Wrap(c.Text, widths[n])
		}
		height = max(height, len(parts[n]))
	}
	var b strings.Builder
	for line := range height {
		spaces := 0 // up to the next text; a line does not end with spaces
		begun := false
		for n, c := range cells {
			text := ""
			if line < len(parts[n]) {
				text = parts[n][line]
			}
			if over := spaces + Width(text) - t.Width; t.Width > 0 && over > 0 && !begun {
				spaces = max(spaces-over, min(spaces, len(Indent))) // a command that is wider than its column
			}
			if text != "" {
				begun = true
				b.WriteString(strings.Repeat(" ", spaces) + t.Paint(c.Style, text))
				spaces = 0
			}
			spaces += max(widths[n]-Width(text), 0) + Gap
		}
		b.WriteString("\n")
	}
	return b.String()
}
