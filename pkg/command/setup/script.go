package setup

import (
	"fmt"
	"regexp"
	"strings"
)

// Tool is a cluster shell for which Script can generate commands.
type Tool string

// The supported tools.
const (
	Crmsh Tool = "crmsh"
	Pcs   Tool = "pcs"
)

const scriptHead = `#!/bin/sh
# Configures this cluster for nova-evac with %s. The commands edit a copy of the CIB, which is
# verified and then applied as a single patch, so concurrent changes are preserved.
set -eu
umask 077   # a CIB may contain passwords
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
cibadmin --query >"$dir/before.xml"
cp "$dir/before.xml" "$dir/after.xml"
`

const scriptTail = `
# Errors and warnings that the cluster already has, such as an old failure, do not stop the script.
if ! crm_verify -VV --xml-file "$dir/after.xml" && crm_verify --xml-file "$dir/before.xml"; then
    echo "nothing was written: the resulting configuration would be invalid" >&2
    exit 1
fi
# crm_diff exits with 1 if the files differ.
crm_diff --no-version --original "$dir/before.xml" --new "$dir/after.xml" >"$dir/patch.xml" || [ $? = 1 ]
[ ! -s "$dir/patch.xml" ] || cibadmin --patch --xml-file "$dir/patch.xml"
`

// Script returns a shell script that applies steps with tool. The script edits a copy of the CIB, verifies it, and
// writes it to the cluster in one patch. Steps that are already done appear as comments.
func Script(tool Tool, steps []Step) string {
	var b strings.Builder
	fmt.Fprintf(&b, scriptHead, tool)
	why, loading := "", false
	for _, s := range steps {
		var text string
		var load bool
		switch {
		case s.Done:
		case tool == Crmsh:
			text, load = s.Change.crmsh()
		default:
			text = s.Change.pcs()
		}
		if loading && !load {
			b.WriteString("END\n")
		}
		if s.Why != why || loading != load {
			b.WriteString("\n")
		}
		if load && !loading {
			b.WriteString(runCrm + "configure load update - <<'END'\n")
		}
		if s.Why != why {
			b.WriteString(comment(s.Why))
		}
		why, loading = s.Why, load
		switch {
		case s.Done:
			b.WriteString(comment("already configured: " + s.Change.Summary()))
		case s.Current != "":
			b.WriteString(comment(s.Change.Summary() + "; currently: " + s.Current))
		}
		b.WriteString(text)
	}
	if loading {
		b.WriteString("END\n")
	}
	return b.String() + scriptTail
}

// comment renders text as a wrapped shell comment.
func comment(text string) string {
	const width = 98
	lines, length := "#", 0
	for word := range strings.FieldsSeq(text) {
		if length > 0 && length+len(word) > width {
			lines, length = lines+"\n#", 0
		}
		lines, length = lines+" "+word, length+1+len(word)
	}
	return lines + "\n"
}

// Changes describes for the operator what the steps change, and why.
func Changes(steps []Step) string {
	var b strings.Builder
	why := ""
	for _, s := range steps {
		if s.Why != why {
			b.WriteString(s.Why + ":\n")
			why = s.Why
		}
		b.WriteString("    " + s.Change.Summary())
		if s.Current != "" {
			b.WriteString("; currently: " + s.Current)
		}
		b.WriteString("\n")
	}
	return b.String()
}

// crmshPairs renders values after keyword. It returns "" if there are none.
func crmshPairs(keyword string, values []Pair) string {
	if len(values) == 0 {
		return ""
	}
	text := " \\\n    " + keyword
	for _, v := range values {
		text += " " + v.Name + "=" + crmshQuote(v.Value)
	}
	return text
}

// crmshQuote quotes a value for crmsh, which splits words like Python's shlex.
func crmshQuote(text string) string {
	if text != "" && !strings.ContainsAny(text, " \t\"'\\#;") {
		return text
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}

// pcsPairs renders values, each with a leading space.
func pcsPairs(values []Pair) (text string) {
	for _, v := range values {
		text += " " + shellQuote(v.String())
	}
	return text
}

// shellSafe matches a word that needs no quoting in a shell.
var shellSafe = regexp.MustCompile(`^[\w.,:/=%+@-]+$`)

// shellQuote quotes words for a POSIX shell, and joins them with spaces.
func shellQuote(words ...string) string {
	var quoted []string
	for _, word := range words {
		if !shellSafe.MatchString(word) {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		quoted = append(quoted, word)
	}
	return strings.Join(quoted, " ")
}
