package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"
)

// expense is what a command or a loop has taken.
type expense struct {
	cost
	// inARow is the most requests of which each began after the one before had ended.
	requests, inARow int
}

// beside returns the expense together with that on a larger cloud.
func (e expense) beside(large expense) string {
	return fmt.Sprintf("%d → %d requests, %d → %d in a row; %.0f → %.0f s; CPU %.2f → %.2f s; %.0f → %.0f MB",
		e.requests, large.requests, e.inARow, large.inARow, e.took.Seconds(), large.took.Seconds(),
		e.cpu.Seconds(), large.cpu.Seconds(), e.memory, large.memory)
}

// interval is the time of one request.
type interval struct{ began, ended time.Time }

// meter is a server that notes its requests.
type meter struct {
	*httptest.Server
	mu        sync.Mutex
	intervals []interval // by their ends
}

func newMeter(handler http.Handler) *meter {
	m := &meter{}
	m.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		handler.ServeHTTP(w, r)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.intervals = append(m.intervals, interval{began, time.Now()})
	}))
	return m
}

// since returns the counts of the requests that have begun since a time, and have ended.
func (m *meter) since(t time.Time) (requests, inARow int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	intervals := slices.DeleteFunc(slices.Clone(m.intervals), func(s interval) bool { return s.began.Before(t) })
	for _, s := range intervals {
		if !s.began.Before(t) {
			inARow, t = inARow+1, s.ended
		}
	}
	return len(intervals), inARow
}
