package event

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
)

// SignatureHeader carries the HMAC-SHA256 of the body, as sha256=HEX. The key is the secret.
const SignatureHeader = "X-Nova-Evac-Signature"

// Receiver configures where and how a Webhook sends notifications.
type Receiver struct {
	URL string
	// Secret returns the signing key. It is called for each request, so that a rotated key takes effect immediately. If
	// it is nil, requests are not signed.
	Secret func() (string, error)
	// First reports whether this supervisor is the first by name of all live supervisors.
	First func(context.Context) (bool, error)
	// Agent is the User-Agent.
	Agent string
	Log   *logrus.Entry
}

// Webhook delivers notifications to a receiver, and retries failures. Every supervisor observes most events, but only
// the first by name sends them. The others retain them for standbyRetention, and send them if the first one dies. A
// receiver may therefore get the same ID twice.
type Webhook struct {
	Receiver
	notifications chan Notification
	dropped       atomic.Int64
	client        http.Client
	lastError     string // of the last request; empty if it has succeeded
	// isFirst caches the result of First, as of firstCheckedAt.
	isFirst        bool
	firstCheckedAt time.Time
}

const (
	// queueSize is how many notifications can be queued. Further ones are dropped.
	queueSize = 1000
	// requestTimeout limits one request. The delay before a retry doubles from minBackoff to maxBackoff.
	requestTimeout         = 10 * time.Second
	minBackoff, maxBackoff = time.Second, time.Minute
	// maxAge is the age at which a notification is discarded as no longer useful.
	maxAge = time.Hour
	// standbyRetention is how long a notification is retained that another supervisor has to send. Pacemaker detects
	// the death of that supervisor within this time.
	standbyRetention = time.Minute
	// standbyInterval is how often retained notifications are checked.
	standbyInterval = 5 * time.Second
	// firstCacheTTL is how long a result of First is cached, so that a mass failure does not cause one cluster query
	// for each notification.
	firstCacheTTL = 2 * time.Second
)

// NewWebhook returns a Webhook, which sends nothing until Run is called.
func NewWebhook(to Receiver) *Webhook {
	return &Webhook{Receiver: to, notifications: make(chan Notification, queueSize), client: http.Client{
		Timeout: requestTimeout,
		// Following a redirect would send a GET without the notification.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// SendTest delivers one event Test from a machine, without a retry, and waits at most requestTimeout for the response.
// It returns nil if the receiver has accepted the event. The error names the receiver's host, but not its URL. First
// and Log may be nil.
func (r Receiver) SendTest(ctx context.Context, machine string) error {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // it never fails
	return NewWebhook(r).post(ctx, Notification{
		ID: hex.EncodeToString(id), Name: Test, Time: time.Now().UTC(), By: machine,
		Text: "nova-evac: This is a test from " + machine + ". Nothing to do.",
	})
}

// Enqueue queues a notification without blocking. If the queue is full, the notification is dropped.
func (w *Webhook) Enqueue(n Notification) {
	select {
	case w.notifications <- n:
	default:
		w.dropped.Add(1)
	}
}

// Run sends notifications until ctx ends.
func (w *Webhook) Run(ctx context.Context) {
	type retained struct {
		Notification
		since time.Time
	}
	var standby []retained
	tick := time.NewTicker(standbyInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case n := <-w.notifications:
			if n.localOnly || w.first(ctx) {
				w.send(ctx, n)
			} else {
				standby = append(standby, retained{n, time.Now()})
			}
		case <-tick.C:
			if len(standby) > 0 && w.first(ctx) {
				for _, n := range standby {
					w.send(ctx, n.Notification)
				}
				standby = nil
			}
			for len(standby) > 0 && time.Since(standby[0].since) > standbyRetention {
				standby = standby[1:]
			}
		}
	}
}

// first reports whether this supervisor sends the notifications that every supervisor observes. It returns false if the
// cluster does not answer, so that the notification is retained.
func (w *Webhook) first(ctx context.Context) bool {
	if time.Since(w.firstCheckedAt) > firstCacheTTL {
		first, err := w.First(ctx)
		w.isFirst, w.firstCheckedAt = first && err == nil, time.Now()
	}
	return w.isFirst
}

// errRefused means that the receiver rejects the notification itself. Every other error may be temporary, even a wrong
// secret, and is retried.
var errRefused = errors.New("the receiver rejects the event with")

// send retries a notification until the receiver accepts or rejects it, or until it exceeds maxAge.
func (w *Webhook) send(ctx context.Context, n Notification) {
	for backoff := minBackoff; ctx.Err() == nil; backoff = min(2*backoff, maxBackoff) {
		err := w.post(ctx, n)
		if ctx.Err() != nil {
			return
		}
		giveUp := errors.Is(err, errRefused) || time.Since(n.Time) > maxAge
		w.log(err, n, giveUp)
		if err == nil || giveUp {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(backoff):
		}
	}
}

// log logs each change of the delivery error, and each notification that is dropped.
func (w *Webhook) log(err error, n Notification, giveUp bool) {
	if dropped := w.dropped.Swap(0); dropped > 0 {
		w.Log.Warnf("webhook: %d events were dropped: the receiver is too slow", dropped)
	}
	lastError := ""
	if err != nil {
		lastError = err.Error()
	}
	switch {
	case giveUp && err != nil:
		w.Log.Warnf("webhook: event %s of %s was not delivered: %s", n.Name, n.Host, lastError)
	case lastError != w.lastError && lastError != "":
		w.Log.Warnf("webhook: %s; retrying", lastError)
	case lastError != w.lastError:
		w.Log.Info("webhook: the receiver accepts events again")
	}
	w.lastError = lastError
}

// post sends a notification once. Its errors omit the URL, which may contain a token.
func (w *Webhook) post(ctx context.Context, n Notification) error {
	body, err := json.Marshal(n)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, w.URL, bytes.NewReader(body))
	if err != nil {
		return errors.New("the webhook is not a valid URL")
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", w.Agent)
	if w.Secret != nil {
		secret, err := w.Secret()
		if err != nil {
			return err
		}
		request.Header.Set(SignatureHeader, Sign(body, secret))
	}
	response, err := w.client.Do(request)
	var withURL *url.Error
	if errors.As(err, &withURL) {
		err = withURL.Err
	}
	if err != nil {
		return fmt.Errorf("%s: %w", request.URL.Host, err)
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, 1<<16) // so that the connection is used again
	switch code := response.StatusCode; {
	case code < 300:
		return nil
	case code == http.StatusBadRequest, code == http.StatusRequestEntityTooLarge, code == http.StatusUnprocessableEntity:
		return fmt.Errorf("%w %s", errRefused, response.Status)
	}
	return fmt.Errorf("%s answers %s", request.URL.Host, response.Status)
}

// Sign returns the value of SignatureHeader for a body.
func Sign(body []byte, secret string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write(body)
	return "sha256=" + hex.EncodeToString(mac.Sum(nil))
}
