package main

import (
	"testing"
	"time"
)

func TestRequestsThatOverlapAreNotInARow(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	m := meter{intervals: []interval{{at(0), at(2)}, {at(1), at(3)}, {at(2), at(4)}, {at(3), at(5)}, {at(1), at(9)}}}
	if requests, inARow := m.since(at(1)); requests != 4 || inARow != 2 {
		t.Errorf("got %d requests and %d in a row, want 4 and 2", requests, inARow)
	}
}
