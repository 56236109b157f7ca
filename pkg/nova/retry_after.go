package nova

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// mostQuiet is how long the client leaves a service alone at most.
const mostQuiet = time.Minute

// quiet remembers the services that have asked to be left alone for a while, by the header Retry-After.
type quiet struct {
	mu    sync.Mutex
	until map[string]pauseWanted // by the service's address
}

// pauseWanted is the answer in which a service asked to be left alone.
type pauseWanted struct {
	code    int
	message string
	until   time.Time
	logged  time.Time // when this was last logged
}

// noteQuiet remembers whether a service asks to be left alone. It can do so with 429, with 503, and with 413, which
// old versions send for their limits. noteQuiet gives the message of the answer, and adds that the service has
// asked.
//
// The message has no time in it. It stands in the records of hosts that wait, and each change of a record is a
// change of the cluster's configuration. The log has the time, once a minute at most.
func (c *Client) noteQuiet(service string, code int, header http.Header, message string) string {
	switch code {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusRequestEntityTooLarge:
	default:
		return message
	}
	now := time.Now()
	pause := min(retryAfter(header, now), mostQuiet)
	if pause <= 0 {
		return message
	}
	message += "; it asks to be left alone for a while (Retry-After)"
	c.quiet.mu.Lock()
	if c.quiet.until == nil {
		c.quiet.until = map[string]pauseWanted{}
	}
	logged := c.quiet.until[service].logged
	say := now.Sub(logged) >= mostQuiet
	if say {
		logged = now
	}
	c.quiet.until[service] = pauseWanted{code: code, message: message, until: now.Add(pause), logged: logged}
	c.quiet.mu.Unlock()
	if say { // a log may block
		c.log.Warnf("%s: HTTP %d: %s; nothing is sent to it for %s", service, code, message, pause)
	}
	return message
}

// check returns an error while a service wants to be left alone. It does not wait: after a wait, the caller would have
// to check again that it may send the request.
func (q *quiet) check(op, service string, now time.Time) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	a := q.until[service]
	if !now.Before(a.until) {
		return nil
	}
	return &Error{Op: op, Kind: ErrNotSent, Code: a.code, Message: a.message}
}

// retryAfter reads the header. It has seconds, or a time by the server's clock.
func retryAfter(header http.Header, now time.Time) time.Duration {
	text := strings.TrimSpace(header.Get("Retry-After"))
	if seconds, err := strconv.Atoi(text); err == nil {
		return time.Duration(min(seconds, int(mostQuiet/time.Second))) * time.Second
	}
	until, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	if theirs, err := http.ParseTime(header.Get("Date")); err == nil {
		now = theirs
	}
	return until.Sub(now)
}
