package nova

import "testing"

// limitOfProduct is mostOfAnswer as users have it.
var limitOfProduct = maxResponse

// A test that exceeds the limit takes long with the real one, above all with the race detector.
func TestMain(m *testing.M) {
	maxResponse = 1 << 20
	m.Run()
}

func TestAPageOfInstancesWithLongTextsFitsIntoAnAnswer(t *testing.T) {
	if page := 1000 * 32_000; limitOfProduct < page || limitOfProduct > 2*page {
		t.Errorf("%d bytes of an answer are read, and a page has up to %d", limitOfProduct, page)
	}
}
