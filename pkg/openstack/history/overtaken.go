package history

// NewestTakenRequest returns when the newest evacuation from the host was requested that has got past the scheduler: a
// destination has begun it, or it has ended. It returns zero if there is none since the fencing.
func (h History) NewestTakenRequest() (requested Time) {
	for _, e := range h.reader.evacuations {
		if h.reader.sinceFencing(e) && e.begun() && e.Created.After(requested) {
			requested = e.Created
		}
	}
	return requested
}
