package record

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// An evacuated host that is on is returning. Code that sets a phase without Record.WithPhase forgets that.
func TestPhaseIsChangedOnlyByWithPhase(t *testing.T) {
	files, err := filepath.Glob("../*/*.go")
	nested, _ := filepath.Glob("../*/*/*.go")
	files = append(files, nested...)
	if err != nil || len(files) == 0 {
		t.Fatal(err, len(files))
	}
	for _, file := range files {
		// The report's phase is a text, and the entries of hostmonitor have no record.
		if strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "../command/report/") || file == "../supervisor/hostmonitor/messages.go" {
			continue
		}
		set := token.NewFileSet()
		f, err := parser.ParseFile(set, file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if do, is := n.(*ast.FuncDecl); is && (do.Name.Name == "WithPhase" || do.Name.Name == "set") && f.Name.Name == "record" {
				return false // set reads a record
			}
			if assign, is := n.(*ast.AssignStmt); is {
				for _, to := range assign.Lhs {
					if field, is := to.(*ast.SelectorExpr); is && field.Sel.Name == "Phase" {
						t.Errorf("%v changes a phase: Record.WithPhase does that", set.Position(assign.Pos()))
					}
				}
			}
			return true
		})
	}
}
