package nova

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// maxRetryAfter caps the delay that a service can request with Retry-After.
const maxRetryAfter = time.Minute

// throttle tracks the services that have requested a delay with the Retry-After header.
type throttle struct {
	mu    sync.Mutex
	until map[string]delayRequest // by the service's address
}

// delayRequest is the response in which a service requested a delay.
type delayRequest struct {
	code    int
	message string
	until   time.Time
	logged  time.Time // when this was last logged
}

// recordRetryAfter records a delay that a service requests with 429, 503, or the 413 that old versions use for rate
// limits. It returns message, with a remark appended if a delay was requested.
//
// The remark omits the duration, because the message is written to the records of waiting hosts, and each change of
// a record changes the cluster's configuration. The duration is logged, at most once a minute.
func (c *Client) recordRetryAfter(service string, code int, header http.Header, message string) string {
	switch code {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusRequestEntityTooLarge:
	default:
		return message
	}
	now := time.Now()
	delay := min(retryAfter(header, now), maxRetryAfter)
	if delay <= 0 {
		return message
	}
	message += "; it asks clients to back off (Retry-After)"
	c.throttle.mu.Lock()
	if c.throttle.until == nil {
		c.throttle.until = map[string]delayRequest{}
	}
	logged := c.throttle.until[service].logged
	shouldLog := now.Sub(logged) >= maxRetryAfter
	if shouldLog {
		logged = now
	}
	c.throttle.until[service] = delayRequest{code: code, message: message, until: now.Add(delay), logged: logged}
	c.throttle.mu.Unlock()
	if shouldLog { // outside the lock, because logging may block
		c.log.Warnf("%s: HTTP %d: %s; nothing is sent to it for %s", service, code, message, delay)
	}
	return message
}

// check returns an error while a service's delay is in effect. It does not block: after waiting, the caller would
// have to verify again that it may send the request.
func (q *throttle) check(op, service string, now time.Time) *Error {
	q.mu.Lock()
	defer q.mu.Unlock()
	a := q.until[service]
	if !now.Before(a.until) {
		return nil
	}
	return &Error{Op: op, Kind: ErrNotSent, Code: a.code, Message: a.message}
}

// retryAfter parses the Retry-After header, which holds either seconds or a time on the server's clock.
func retryAfter(header http.Header, now time.Time) time.Duration {
	text := strings.TrimSpace(header.Get("Retry-After"))
	if seconds, err := strconv.Atoi(text); err == nil {
		return time.Duration(min(seconds, int(maxRetryAfter/time.Second))) * time.Second
	}
	until, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	if serverTime, err := http.ParseTime(header.Get("Date")); err == nil {
		now = serverTime
	}
	return until.Sub(now)
}
