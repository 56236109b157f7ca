package screen

import (
	"strings"
	"testing"
)

func TestTextsOfAllScriptsStayAsTheyAre(t *testing.T) {
	for _, text := range []string{"データ基盤", "خادم\u200f-1", "שרת\u200e", "👩\u200d💻 db", "می\u200cخواهم"} {
		if got := Clean(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestATextIsWrapped(t *testing.T) {
	for _, c := range []struct {
		name, text string
		width      int
		want       []string
	}{
		{"nothing", "", 10, []string{""}},
		{"it fits", "one two", 7, []string{"one two"}},
		{"between words", "one two three", 8, []string{"one two", "three"}},
		{"a word that is too long", "a longerthanthat b", 5, []string{"a", "longe", "rthan", "that", "b"}},
		{"wide characters are not cut in half", "計算機三号", 5, []string{"計算", "機三", "号"}},
		{"a terminal too narrow for one", "計算", 1, []string{"計", "算"}},
		{"without a bound", "one two three", 0, []string{"one two three"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := Wrap(c.text, c.width); strings.Join(got, "|") != strings.Join(c.want, "|") {
				t.Errorf("%q", got)
			}
		})
	}
}

func TestAGridFitsIntoTheTerminal(t *testing.T) {
	rows := [][]string{{"TIME", "AFTER", "WHAT"}, {"03:00:11Z", "0s", "fenced"},
		{"03:00:20Z", "9s", "計算機 failed on compute-3:\x1b[2J libvirtError: internal error"}, {"03:00:21Z", "10s", ""}}
	for _, c := range []struct {
		name  string
		width int
		want  string
	}{
		{"no terminal", 0, "TIME       AFTER  WHAT\n03:00:11Z  0s     fenced\n03:00:20Z  9s     計算機 failed on " +
			"compute-3:\ufffd[2J libvirtError: internal error\n03:00:21Z  10s\n"},
		{"the last column is wrapped", 45, "TIME       AFTER  WHAT\n03:00:11Z  0s     fenced\n03:00:20Z  9s     計算機 " +
			"failed on\n" +
			"                  compute-3:\ufffd[2J\n                  libvirtError: internal\n                  " +
			"error\n03:00:21Z  10s\n"},
		{"or stands below", 30, "TIME       AFTER\n03:00:11Z  0s\n  fenced\n03:00:20Z  9s\n  計算機 failed on\n  " +
			"compute-3:\ufffd[2J libvirtError:\n  internal error\n03:00:21Z  10s\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := Grid(rows, Terminal{Width: c.width}); got != c.want {
				t.Errorf("%q\nexpected %q", got, c.want)
			}
		})
	}
}

func TestALongNameTakesNoRoomFromTheOtherRows(t *testing.T) {
	long := strings.Repeat("計n", 127) + "x" // Nova's names may have 255 characters
	rows := [][]string{
		{"TURN", "INSTANCE", "FITS ON", "RULE"}, {"1", "web-1", "compute-2", "active: evacuate"},
		{"2", long, "compute-3", "active: evacuate"},
	}
	for _, width := range []int{0, 80, 120} {
		lines := strings.Split(Grid(rows, Terminal{Width: width}), "\n")
		if at := strings.Index(lines[0], "FITS ON"); at < 0 || at > 60 || at != strings.Index(lines[1], "compute-2") {
			t.Errorf("%d columns: the second row is not in its columns: %q", width, lines)
		}
		if width == 0 && !strings.Contains(lines[2], long) {
			t.Errorf("off a terminal, the name is not in one piece: %q", lines)
		}
		for _, line := range lines {
			if width > 0 && Width(line) > width {
				t.Errorf("%d columns in %d: %q", Width(line), width, line)
			}
		}
	}
}
