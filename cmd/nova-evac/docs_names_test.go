package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// This file checks that the files, declarations and tests that the documentation names exist.

var (
	testName = regexp.MustCompile(`^Test[A-Z]\w*$`)
	fileName = regexp.MustCompile(`^[\w/]+\.go$`)
	// qualifiedName is package.Name, Type.Member or package.Type.Member.
	qualifiedName = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9]*)(?:\.[A-Za-z][A-Za-z0-9]*){1,2}$`)
	// unexportedName has a capital, which tells it from a parameter, a command or a word.
	unexportedName = regexp.MustCompile(`^[a-z]+[A-Z][A-Za-z]*$`)
)

// codeIndex has the names in the repository's Go code.
type codeIndex struct {
	// names has each file under every suffix of its path, and each declaration under every form of its name.
	names map[string]bool
	// qualifiers are the packages and types.
	qualifiers map[string]bool
}

var parseCode = sync.OnceValues(func() (codeIndex, error) {
	index := codeIndex{names: map[string]bool{}, qualifiers: map[string]bool{}}
	err := filepath.WalkDir(repository, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		for rest, found := filepath.ToSlash(path), true; found; _, rest, found = strings.Cut(rest, "/") {
			index.names[rest] = true
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err == nil {
			index.addFile(file)
		}
		return err
	})
	return index, err
})

func indexCode(t *testing.T) codeIndex {
	t.Helper()
	index, err := parseCode()
	if err != nil {
		t.Fatal(err)
	}
	return index
}

func (x codeIndex) addFile(file *ast.File) {
	pkg := strings.TrimSuffix(file.Name.Name, "_test")
	x.qualifiers[pkg] = true
	add := func(owner string, names ...*ast.Ident) {
		for _, name := range names {
			x.names[name.Name], x.names[owner+name.Name], x.names[pkg+"."+owner+name.Name] = true, true, true
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			add(receiverPrefix(node), node.Name)
			return false // local names do not count
		case *ast.ValueSpec:
			add("", node.Names...)
		case *ast.TypeSpec:
			add("", node.Name)
			x.qualifiers[node.Name.Name] = true
			for _, member := range members(node.Type) {
				add(node.Name.Name+".", member.Names...)
			}
		}
		return true
	})
}

// receiverPrefix returns "Type." for a method, and "" for a function.
func receiverPrefix(f *ast.FuncDecl) string {
	if f.Recv != nil {
		for node := range ast.Preorder(f.Recv.List[0].Type) {
			if name, is := node.(*ast.Ident); is {
				return name.Name + "."
			}
		}
	}
	return ""
}

func members(typ ast.Expr) []*ast.Field {
	switch typ := typ.(type) {
	case *ast.StructType:
		return typ.Fields.List
	case *ast.InterfaceType:
		return typ.Methods.List
	}
	return nil
}

// isDeclaration reports whether a text has the form of a qualified name of this repository, and not of a file's name.
func (x codeIndex) isDeclaration(text string) bool {
	match := qualifiedName.FindStringSubmatch(text)
	return match != nil && x.qualifiers[match[1]] && (text != strings.ToLower(text) || x.names[text])
}

// codeSpans returns the texts between backquotes.
func codeSpans(text string) []string {
	var spans []string
	for _, span := range code.FindAllString(strings.ReplaceAll(text, "```", ""), -1) {
		spans = append(spans, strings.Trim(span, "`"))
	}
	return spans
}

// A page that names a test promises what the test shows. Only the developers' pages name other parts of the code.
func TestTheDocumentationsNamesExist(t *testing.T) {
	index := indexCode(t)
	for page, text := range pages(t) {
		forDevelopers := page == "CONTRIBUTING.md" || filepath.Dir(page) == "docs/dev"
		for _, name := range codeSpans(text) {
			isCode := fileName.MatchString(name) || index.isDeclaration(name) || unexportedName.MatchString(name)
			if (testName.MatchString(name) || forDevelopers && isCode) && !index.names[name] {
				t.Errorf("%s: there is no %s", page, name)
			}
		}
	}
}

func TestTheDocumentationsInvariantsHaveCodeAndTests(t *testing.T) {
	index := indexCode(t)
	_, section, _ := strings.Cut(pages(t)["docs/dev/design.md"], "\n## Invariants\n")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := regexp.MustCompile(`(?m)^\| \d+ \|(.*)\|(.*)\|(.*)\|$`).FindAllStringSubmatch(section, -1)
	if len(rows) == 0 {
		t.Fatal("the design has no table of invariants")
	}
	for _, row := range rows {
		invariant, holders, tests := row[1], codeSpans(row[2]), codeSpans(row[3])
		if len(holders) == 0 || len(tests) == 0 {
			t.Errorf("%s: names no code, or no test", invariant)
		}
		for _, name := range holders {
			if !index.isDeclaration(name) || !index.names[name] {
				t.Errorf("%s: there is no declaration %s", invariant, name)
			}
		}
		for _, name := range tests {
			if !testName.MatchString(name) || !index.names[name] {
				t.Errorf("%s: there is no test %s", invariant, name)
			}
		}
	}
}
