package main

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// clockMoves is the smallest change that a supervisor announces. The difference of the clocks varies by a second
// from one answer of Nova to the next.
const clockMoves = 2 * time.Second

// clockText gives a function that says how far this machine's clock is from Nova's.
func clockText(skew func() nova.Skew) func() string {
	told := time.Duration(-1)
	return func() string {
		if far := skew().Magnitude().Round(time.Second); told < 0 || (far-told).Abs() >= clockMoves {
			told = far
		}
		return told.String()
	}
}
