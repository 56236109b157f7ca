package fence

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

func TestLimitOfStandardInput(t *testing.T) {
	if _, err := parseStdin(strings.NewReader(strings.Repeat("name=value\n", safefile.MaxSize/10))); err == nil {
		t.Error("it was accepted")
	}
}

func TestLimitOfAPasswordScript(t *testing.T) {
	if _, err := runScript("yes", time.Minute); err == nil || !strings.Contains(err.Error(), "longer than 4 MiB") {
		t.Error(err)
	}
	if _, err := runScript("sleep 60", 50*time.Millisecond); err == nil || err.Error() != "it did not finish within 50ms" {
		t.Error(err)
	}
}
