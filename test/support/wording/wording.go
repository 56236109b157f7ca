// Package wording checks the texts for operators: whole sentences, short, in words that operators know.
package wording

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// mostWords is how many words a sentence has at most.
const mostWords = 25

// ours are phrases that only those who build nova-evac understand, with what to write instead. The field's own terms,
// such as owner, claim, generation, slot and skipped, are fine.
var ours = map[string]string{
	"doubtful": "may have started", "in doubt": "may have started", "settled": "finished",
	"let in": "returned to service", "carries": "evacuates", "carried": "evacuated", "obstacle": "what is wrong",
	"somebody": "who", "nobody has": "what is so", "all the same": "now", "to be known": "unclear",
}

// quoted are commands and other people's words within a sentence.
var quoted = regexp.MustCompile(`'[^']*'|\([^()]*\)`)

// Check fails the test if a text breaks a rule: a long sentence, too many semicolons, or a
// word that only we understand.
func Check(t *testing.T, text string) {
	t.Helper()
	for _, fault := range faults(text) {
		t.Errorf("%s\n\tin: %s", fault, text)
	}
}

func faults(text string) []string {
	var all []string
	plain := quoted.ReplaceAllString(text, "X")
	for _, sentence := range regexp.MustCompile(`[.:] `).Split(plain, -1) {
		if n := len(strings.Fields(sentence)); n > mostWords {
			all = append(all, fmt.Sprintf("a sentence has %d words, %d are the most: %s", n, mostWords, sentence))
		}
		if strings.Count(sentence, ";") > 1 {
			all = append(all, "a sentence has more than one semicolon: "+sentence)
		}
	}
	for word, say := range ours {
		if regexp.MustCompile(`(?i)\b` + word + `\b`).MatchString(plain) {
			all = append(all, fmt.Sprintf("only we understand %q; say %q", word, say))
		}
	}
	return all
}

// CheckMessage fails the test if a message lacks a part, is too long, or breaks a rule of Check.
func CheckMessage(t *testing.T, m record.Message) {
	t.Helper()
	Check(t, m.String())
	switch {
	case m.Reason == "":
		t.Errorf("it has no reason: %+v", m)
	case m.Problem == "" || m.NeedsOperator() && m.Action == "":
		t.Errorf("it does not say what is wrong, or what to do: %+v", m)
	case !strings.HasSuffix(m.Problem, ".") || m.Next != "" && !strings.HasSuffix(m.Next, "."):
		t.Errorf("a sentence has no end: %+v", m)
	case m.Next == "" && m.NeedsOperator():
		t.Errorf("it does not say what nova-evac does about it: %+v", m)
	}
	if n := len([]rune(m.String())); n > 450 {
		t.Errorf("%d characters are more than a record has room for beside another message: %s", n, m)
	}
}

// CheckLiterals fails the test for each record.Message that a Go file writes out without one of
// its parts. So it finds messages, too, that no test produces.
func CheckLiterals(t *testing.T, path string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(file, func(n ast.Node) bool {
		literal, is := n.(*ast.CompositeLit)
		if !is || len(literal.Elts) == 0 {
			return true
		}
		if of, is := literal.Type.(*ast.SelectorExpr); !is || of.Sel.Name != "Message" {
			return true
		}
		said := map[string]bool{}
		for _, e := range literal.Elts {
			if pair, is := e.(*ast.KeyValueExpr); is {
				said[fmt.Sprint(pair.Key)] = true
			}
		}
		for _, part := range []string{"Reason", "Problem", "Next", "Action"} {
			if !said[part] {
				t.Errorf("%s: this message has no %s", files.Position(literal.Pos()), part)
			}
		}
		return true
	})
}
