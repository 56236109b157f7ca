package report

import (
	"encoding/csv"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestCSVHasARowForEachInstance(t *testing.T) {
	var text strings.Builder
	if err := CSV(&text, Build(eventful())); err != nil {
		t.Fatal(err)
	}
	golden.Compare(t, "testdata/eventful.csv", text.String())
}

func TestCSVKeepsFormulasAsText(t *testing.T) {
	for name, want := range map[string]string{
		"web-1": "web-1", `a,"b"`: `a,"b"`, "a=b": "a=b",
		"=1+1": "'=1+1", "+1": "'+1", "-1": "'-1", "@SUM(A1)": "'@SUM(A1)", "＝1": "'＝1",
		"a;=1+1": "a;'=1+1", `a;"=1"`: `a;'"=1"`,
	} {
		for _, prefix := range []string{"", " ", "\t", "\r\n"} {
			var text strings.Builder
			i := Instance{Name: prefix + name, ProjectName: prefix + name, Why: prefix + name}
			if err := CSV(&text, Report{Instances: []Instance{i}}); err != nil {
				t.Fatal(err)
			}
			rows, err := csv.NewReader(strings.NewReader(text.String())).ReadAll()
			if err != nil || len(rows) != 2 {
				t.Fatalf("%q: got %d rows, %v", prefix+name, len(rows), err)
			}
			for n, column := range rows[0] {
				isFromTenant := column == "instance_name" || column == "project_name" || column == "remark"
				got := rows[1][n]
				if isFromTenant && (strings.ReplaceAll(got, " ", "") != want || want[0] == '\'' && got[0] != '\'') {
					t.Errorf("%s of %q: got %q, want %q", column, prefix+name, got, want)
				}
			}
		}
	}
}
