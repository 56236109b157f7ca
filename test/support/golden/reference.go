package golden

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Constant is one constant of the program, with what its comment says.
type Constant struct{ Value, About string }

// Constants returns the constants that a file has under a comment, such as "The events." Each
// constant has a comment of the form "Name: what it means."
func Constants(t *testing.T, file, under string) []Constant {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	var all []Constant
	for _, declaration := range parsed.Decls {
		block, is := declaration.(*ast.GenDecl)
		if !is || block.Tok != token.CONST || !strings.HasPrefix(block.Doc.Text(), under) {
			continue
		}
		for _, spec := range block.Specs {
			constant := spec.(*ast.ValueSpec)
			literal, is := constant.Values[0].(*ast.BasicLit)
			name, about, found := strings.Cut(strings.Join(strings.Fields(constant.Doc.Text()), " "), ": ")
			if !is || !found || name != constant.Names[0].Name {
				t.Fatalf("%s: %s has no comment of the form \"%[2]s: what it means\"", file, constant.Names[0].Name)
			}
			value := literal.Value
			if literal.Kind == token.STRING {
				if value, err = strconv.Unquote(value); err != nil {
					t.Fatal(err)
				}
			}
			all = append(all, Constant{value, strings.TrimSuffix(about, ".")})
		}
	}
	if len(all) == 0 {
		t.Fatalf("%s has no constants under %q", file, under)
	}
	return all
}

// Table fails the test if the table that a page of docs/reference has under a name (see
// Block) differs from rows. The first row is the head.
func Table(t *testing.T, page, name string, rows [][]string) {
	t.Helper()
	var text strings.Builder
	for n, row := range rows {
		for _, cell := range row {
			text.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`))
			if cell != "" {
				text.WriteString(" ")
			}
		}
		text.WriteString("|\n")
		if n == 0 {
			text.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	if err := block(page, name, text.String(), strings.Clone); err != nil {
		t.Error(err)
	}
}

// Indent begins each line of a block of code in Markdown.
const Indent = "    "

// Block compares an output with the one that a page shows between its comments `<!-- name: … -->` and
// `<!-- end of name -->`. They are equal if alike turns both into the same text. If they differ, Block
// returns an error, or with -update writes the output into the page.
func Block(page, name, output string, alike func(string) string) error {
	var text strings.Builder
	for line := range strings.Lines(strings.Trim(output, "\n") + "\n") {
		text.WriteString(strings.TrimRight(Indent+line, " \n") + "\n")
	}
	return block(page, name, text.String(), alike)
}

func block(page, name, text string, alike func(string) string) error {
	content, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, found := strings.Cut(string(content), "<!-- "+name+":")
	marker, rest, _ := strings.Cut(rest, "\n")
	got, after, ended := strings.Cut(rest, "<!-- end of "+name+" -->")
	if !found || !ended {
		return fmt.Errorf("%s has not the two comments around %s", page, name)
	}
	want := "\n" + text + "\n"
	if alike(want) == alike(got) {
		return nil
	}
	if *update {
		return os.WriteFile(page, []byte(before+"<!-- "+name+":"+marker+"\n"+want+"<!-- end of "+name+" -->"+after), 0o644)
	}
	return fmt.Errorf("%s differs, run this test with -update:\n%s", page,
		cmp.Diff(strings.Split(got, "\n"), strings.Split(want, "\n")))
}
