package chaos

import (
	"strings"
	"time"
)

// story is the part of a file above its transcript.
type story struct {
	path, text string
	// row is the failure of the README's table that it shows, if it shows one.
	row      string
	layout   layout
	commands []func(*stage)
}

// storyDraw is fixedDraw for a story. Every draw is the median, so nothing rare happens unless a command says so. Only
// the supervisors' calls differ in length, since events of one moment come in any order. A call takes equally long
// whenever it is made, so that one more call does not change the rest of a transcript.
func (w *world) storyDraw(about string) (value float64, fixed bool) {
	switch {
	case strings.HasPrefix(about, "ns "), strings.HasPrefix(about, "length of "):
		return 0, false
	case strings.HasPrefix(about, "pause ctl"):
		return w.chance("length of " + strings.Replace(about, time.Since(w.began).String(), "", 1)), true
	}
	return 0.5, true
}
