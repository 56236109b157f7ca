package wording

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// Catalog collects an example of each message that a package can produce. The zero value is empty.
type Catalog struct {
	names    []string
	messages []record.Message
}

// Add adds a message. name is the function that returns it, optionally followed by a comma and the variant.
func (c *Catalog) Add(name string, m record.Message) {
	c.names, c.messages = append(c.names, name), append(c.messages, m)
}

// Check applies CheckMessage to each message, and compares them all with testdata/messages.golden. It also fails for
// each function in the package's files *messages.go that returns a message and has no example, unless it is in helpers.
func (c *Catalog) Check(t *testing.T, helpers ...string) {
	t.Helper()
	var all strings.Builder
	covered := map[string]bool{}
	for _, name := range helpers {
		covered[name] = true
	}
	for n, m := range c.messages {
		covered[c.names[n]] = true
		t.Run(c.names[n], func(t *testing.T) { CheckMessage(t, m) })
		fmt.Fprintf(&all, "%s: %s\n", c.names[n], m)
	}
	golden.Compare(t, "testdata/messages.golden", all.String())
	for _, name := range messageFunctions(t) {
		if !covered[name] {
			t.Errorf("the catalog has no example of %s", name)
		}
	}
}

// messageFunctions returns the functions in the working directory's files *messages.go that return a message.
func messageFunctions(t *testing.T) (names []string) {
	t.Helper()
	paths, _ := filepath.Glob("*messages.go")
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Type.Results == nil {
				continue
			}
			if result := types.ExprString(f.Type.Results.List[0].Type); result == "record.Message" || result == "blocker" {
				names = append(names, f.Name.Name)
			}
		}
	}
	if len(names) == 0 {
		t.Fatal("no function in *messages.go returns a message")
	}
	return names
}
