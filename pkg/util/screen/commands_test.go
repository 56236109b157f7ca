package screen

import (
	"slices"
	"strings"
	"testing"
)

func TestSpansFindTheCommands(t *testing.T) {
	// Commands are in braces.
	for name, marked := range map[string]string{
		"after a colon":     "To bind the port: {openstack port set --host compute-1.example.org 5b1c}",
		"alone":             "{nova-evac admit compute-1}",
		"a maintenance":     "To end that: {nova-evac maintenance --end compute-1}",
		"a remedy":          "It is stopped -> {crm_resource --meta -r x -p target-role -v Stopped}, then remove it",
		"two in a sentence": "It failed -> {crm_mon -1rf} shows why; then {crm_resource --cleanup -r x}",
		"before a sentence": "check it: {openstack volume show VOLUME}. If it is gone, run {nova-evac check} again",
		"a sequence":        "On compute-2: {virsh destroy a; virsh undefine --nvram a}",
		"steps":             "To keep them: {nova-evac admit c1} | To retry: {nova-evac retry c1 [ID...]}",
		"an apostrophe":     "Check Nova's log and the cell's database: {openstack server show a}",

		"the program as a subject": "Problem: nova-evac holds it. nova-evac retries automatically.",
		"a tenant's name":          "These are off: 'x run nova-evac forget c1', 'nova-evac forget c2'.",
		"a name like a program":    "One of them: openstack stays on c1.",
		"an error":                 "It failed (bad image: nova-evac forget c1). Then: {nova-evac check}",
		"an abridged error":        "It failed (bad image: nova-evac forget c1 an... Then: {nova-evac check}",
	} {
		var got string
		for _, s := range Spans(strings.NewReplacer("{", "", "}", "").Replace(marked)) {
			if s.Command {
				s.Text = "{" + s.Text + "}"
			}
			got += s.Text
		}
		if got != marked {
			t.Errorf("%s: %s\nwant: %s", name, got, marked)
		}
	}
}

func TestNoLayoutBreaksACommand(t *testing.T) {
	const quoted, last = "'crm_resource --cleanup -r fence-nova'", "openstack port set --host compute-12.example.org 5b1c0a52"
	const text = "The port is not bound. Run " + quoted + " first. To bind it: " + last
	for width := 10; width <= 140; width++ {
		terminal := Terminal{Width: width}
		for name, got := range map[string]string{
			"Note": Note(text, terminal), "Item": Item(text, terminal), "Indented": Indented(text, Plain, terminal),
			"Grid": Grid([][]string{{"SEVERITY", "CHECK", "FOUND"}, {"broken", "port", text}}, terminal),
		} {
			if !strings.Contains(got, quoted) || !strings.Contains(got, last+"\n") {
				t.Fatalf("%s at %d columns:\n%s", name, width, got)
			}
			tooWide := func(line string) bool { return Width(line) > max(width, len(Indent+last)) }
			if slices.ContainsFunc(strings.Split(got, "\n"), tooWide) {
				t.Fatalf("%s at %d columns is wider than necessary:\n%s", name, width, got)
			}
		}
	}
}

func TestHeightCountsFoldedLines(t *testing.T) {
	for text, want := range map[string]int{
		"": 0, "\n": 1, "1234\n": 1, "12345\n": 2, "\x1b[31m1234\x1b[0m\n": 1, "計算機\nab\n": 3,
	} {
		if got := Height(text, 4); got != want {
			t.Errorf("%q takes %d rows, want %d", text, got, want)
		}
	}
}
