package setup

import (
	"path/filepath"
	"regexp"
	"testing"
)

// crmsh turns a comment into one of XML, and refuses the whole file if that cannot hold the text.
func TestCrmshAcceptsTheCommentsOfTheExamples(t *testing.T) {
	files, err := filepath.Glob("../../../crm-examples/*.crm")
	if len(files) == 0 {
		t.Fatal("no examples", err)
	}
	refused := regexp.MustCompile(`(?m)^#.*(--|-$)`)
	for _, file := range files {
		if line := refused.Find(readFile(t, file)); line != nil {
			t.Errorf("%s: %s", file, line)
		}
	}
}
