package main

import (
	"testing"
	"time"
)

func TestATimeIsPlainSecondsOrHasAUnit(t *testing.T) {
	for text, want := range map[string]time.Duration{"30": 30 * time.Second, "0.5": 500 * time.Millisecond,
		"30s": 30 * time.Second, "10m": 10 * time.Minute, "0": 0, "2min": 2 * time.Minute, "1m30": 90 * time.Second} {
		var s durationValue
		if err := s.Set(text); err != nil || time.Duration(s) != want {
			t.Errorf("%s: %v, %v", text, time.Duration(s), err)
		}
	}
	for _, text := range []string{"", "soon", "30 minutes", "1h30"} {
		if err := new(durationValue).Set(text); err == nil {
			t.Errorf("%q was taken", text)
		}
	}
}
