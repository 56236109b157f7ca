package nova

import (
	"strings"
	"testing"
)

func TestIsUUIDAcceptsOnlyNovasNotation(t *testing.T) {
	const id = "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"
	for _, text := range []string{
		id, "", id[1:], id + "\n", "{" + id + "}", "urn:uuid:" + id, strings.ToUpper(id), strings.ReplaceAll(id, "-", ""),
	} {
		if got := IsUUID(text); got != (text == id) {
			t.Errorf("%q: got %v", text, got)
		}
	}
}
