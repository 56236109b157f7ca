package nova

import (
	"os"
	"testing"
)

// limitOfProduct is mostOfAnswer as users have it.
var limitOfProduct = maxResponse

// A test that exceeds the limit takes long with the real one, above all with the race detector.
func TestMain(m *testing.M) {
	maxResponse = 1 << 20
	// Simulated hours of refused logins would read this machine's CAs thousands of times.
	os.Setenv("SSL_CERT_FILE", "/nonexistent")
	os.Setenv("SSL_CERT_DIR", "/nonexistent")
	m.Run()
}

func TestAPageOfInstancesWithLongTextsFitsIntoAnAnswer(t *testing.T) {
	if page := 1000 * 32_000; limitOfProduct < page || limitOfProduct > 2*page {
		t.Errorf("%d bytes of an answer are read, and a page has up to %d", limitOfProduct, page)
	}
}
