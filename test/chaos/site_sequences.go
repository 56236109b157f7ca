package chaos

import "time"

// await polls a condition with the site locked. A sequence whose condition never holds has not taken place.
func (s *site) await(what string, holds func() bool) {
	for began, done := time.Now(), false; time.Since(began) < quietTime; time.Sleep(100*time.Millisecond + 73*time.Nanosecond) {
		if s.locked(func() { done = holds() }); done {
			return
		}
	}
	s.violate("the sequence has waited in vain until %s", what)
}
