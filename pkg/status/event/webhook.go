package event

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/systemca"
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
	// ProjectOf returns the ID and the name of an instance's project, as far as it learns them before ctx ends. It
	// completes a notification that lacks them, and may be nil.
	ProjectOf func(ctx context.Context, instance string) (id, name string)
	// Agent is the User-Agent.
	Agent string
	Log   *logrus.Entry
}

// Webhook delivers notifications to a receiver, at least once. Every supervisor observes most events, but only the
// first by name sends them. The others retain them for standbyRetention, and send them if the first one dies.
//
// The queue is in memory, and may lose notifications. So the first supervisor also sends each standing notification
// that it has not delivered itself. A receiver may therefore get the same ID several times.
type Webhook struct {
	Receiver
	// standing returns the notifications that describe the current state.
	standing func() []Notification
	client   http.Client
	wake     loop.Wakeup

	mu      sync.Mutex
	inbox   queue
	dropped int

	// Only Run uses the following fields.

	queue queue
	// settled has the standing notifications that the receiver has accepted or rejected.
	settled   coverage
	lastError string // of the last request; empty if it has succeeded
	// isFirst caches the result of First, as of firstCheckedAt.
	isFirst        bool
	firstCheckedAt time.Time
}

const (
	// requestTimeout limits one request. The delay before a retry doubles from minBackoff to maxBackoff.
	requestTimeout         = 10 * time.Second
	minBackoff, maxBackoff = time.Second, time.Minute
	// projectTimeout is how long a notification waits for Receiver.ProjectOf.
	projectTimeout = time.Second
	// maxAge is how long a notification stays in the queue. A standing one then goes to its end.
	maxAge = time.Hour
	// standbyRetention is how long a notification is retained that another supervisor has to send. Pacemaker detects
	// the death of that supervisor within this time.
	standbyRetention = time.Minute
	// reviewInterval is how often the retained and the standing notifications are checked.
	reviewInterval = 5 * time.Second
	// firstCacheTTL is how long a result of First is cached, so that a mass failure does not cause one cluster query
	// for each notification. standbyCacheTTL applies if there are only standing notifications, which may last for days.
	firstCacheTTL, standbyCacheTTL = 2 * time.Second, time.Minute
)

// NewWebhook returns a Webhook, which sends nothing until Run is called. standing returns the notifications that
// describe the current state. A change of that state must be enqueued before standing reflects it.
func NewWebhook(to Receiver, standing func() []Notification) *Webhook {
	return &Webhook{
		Receiver: to, standing: standing, wake: make(loop.Wakeup, 1), settled: coverage{},
		client: http.Client{
			Timeout: requestTimeout,
			// Following a redirect would send a GET without the notification.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// SendTest delivers one event Test from a machine, without a retry, and waits at most requestTimeout for the response.
// It returns nil if the receiver has accepted the event. The error names the receiver's host, but not its URL. First
// and Log may be nil.
func (r Receiver) SendTest(ctx context.Context, machine string) error {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // it never fails
	return NewWebhook(r, nil).post(ctx, Notification{
		ID: hex.EncodeToString(id), Name: Test, Time: time.Now().UTC(), By: machine, Urgency: record.NoAction,
		Text: "nova-evac: This is a test from " + machine + ". Nothing to do.",
	})
}

// Enqueue queues a notification without blocking. If the queue is full, the least urgent notification is dropped.
func (w *Webhook) Enqueue(n Notification) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dropped += w.inbox.push(queued{n, time.Now()})
	w.wake.Signal()
}

// Run sends notifications until ctx ends. It then logs how many it has failed to deliver.
func (w *Webhook) Run(ctx context.Context) {
	review := time.NewTicker(reviewInterval)
	defer review.Stop()
	backoff := minBackoff
	var retry <-chan time.Time // not nil while the receiver is left alone
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			continue
		case <-review.C:
			w.review(ctx)
		case <-retry:
			retry = nil
		case <-w.wake:
		}
		w.collect()
		if retry != nil {
			continue
		}
		switch sent, err := w.sendNext(ctx); {
		case err != nil:
			retry, backoff = time.After(backoff), min(2*backoff, maxBackoff)
		case sent:
			retry, backoff = time.After(0), minBackoff
		}
	}
	w.collect()
	if n := len(slices.DeleteFunc(w.queue, func(q queued) bool { return !w.isFirst && !q.localOnly })); n > 0 {
		w.Log.Warnf("webhook: events that were not delivered: %d; the next supervisor sends those that still hold", n)
	}
}

// collect moves the new notifications to the queue.
func (w *Webhook) collect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, q := range w.inbox {
		w.dropped += w.queue.push(q)
	}
	w.inbox = nil
}

// review discards old notifications, and queues the standing ones that the receiver may not have.
func (w *Webhook) review(ctx context.Context) {
	maxCacheAge := standbyCacheTTL
	if len(w.queue) > 0 {
		maxCacheAge = firstCacheTTL
	}
	// If the state changes from here on, the notification of that change follows the ones that are added below.
	w.collect()
	standing := w.standing()
	settled, pending := coverage{}, coverage{}
	w.mu.Lock()
	for _, q := range slices.Concat(w.queue, w.inbox) {
		pending.add(q.Notification)
	}
	dropped := w.dropped
	w.dropped = 0
	w.mu.Unlock()
	if dropped > 0 {
		w.Log.Warnf("webhook: %d events were dropped: the receiver is too slow", dropped)
	}
	var missing, missingParts []Notification
	for _, n := range standing {
		settled[n.ID] = w.settled[n.ID]
		has := settled[n.ID].with(pending[n.ID])
		if has.reachEveryone() || !n.localOnly && !w.first(ctx, maxCacheAge) {
			continue
		}
		pending.add(n) // it may be listed twice
		n.Late, n.PartOf = true, has.group
		if n.isPart() { // a full queue has dropped it, which is no reason to repeat its group
			missingParts = append(missingParts, n.withText())
		} else {
			missing = append(missing, n.withText())
		}
	}
	w.settled = settled
	for _, n := range append(grouped(missing), missingParts...) {
		w.queue.push(queued{n, time.Now()}) // what does not fit is found again
	}
	w.queue = slices.DeleteFunc(w.queue, func(q queued) bool { return w.expires(ctx, q) })
}

// expires reports whether a notification has been queued for too long, and logs it if that is a loss.
func (w *Webhook) expires(ctx context.Context, q queued) bool {
	age := time.Since(q.since)
	if !q.localOnly && !w.first(ctx, firstCacheTTL) {
		return age > standbyRetention
	}
	if age > maxAge {
		w.Log.Warnf("webhook: event %s of %s was not delivered: %s", q.Name, q.Host, cmp.Or(w.lastError, "too slow"))
	}
	return age > maxAge
}

// first reports whether this supervisor sends the notifications that every supervisor observes. It returns false if the
// cluster does not answer, so that the notification is retained.
func (w *Webhook) first(ctx context.Context, maxCacheAge time.Duration) bool {
	if time.Since(w.firstCheckedAt) > maxCacheAge {
		first, err := w.First(ctx)
		if ctx.Err() == nil {
			w.isFirst, w.firstCheckedAt = first && err == nil, time.Now()
		}
	}
	return w.isFirst
}

// errRefused means that the receiver rejects the notification itself. Every other error may be temporary, even a wrong
// secret, and is retried.
var errRefused = errors.New("the receiver rejects the event with")

// sendNext posts the most urgent notification that this supervisor has to send. sent is false if there is none. After
// an error the notification remains in the queue. It logs each change of the error.
func (w *Webhook) sendNext(ctx context.Context) (sent bool, err error) {
	first := slices.ContainsFunc(w.queue, func(q queued) bool { return !q.localOnly }) && w.first(ctx, firstCacheTTL)
	at, found := w.queue.next(func(n Notification) bool { return first || n.localOnly })
	if !found {
		return false, nil
	}
	n := w.queue[at].Notification
	err = w.post(ctx, w.withProject(ctx, n))
	switch {
	case err != nil && ctx.Err() != nil:
		return false, err
	case errors.Is(err, errRefused):
		w.Log.Warnf("webhook: event %s of %s was not delivered: %v", n.Name, n.Host, err)
	case err != nil:
		if err.Error() != w.lastError {
			w.Log.Warnf("webhook: %v; retrying", err)
		}
		w.lastError = err.Error()
		return false, err
	case w.lastError != "":
		w.Log.Info("webhook: the receiver accepts events again")
	}
	w.queue, w.lastError = slices.Delete(w.queue, at, at+1), ""
	w.settled.add(n)
	return true, nil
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
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		w.reloadCAs()
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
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
	case code == http.StatusBadRequest, code == http.StatusRequestEntityTooLarge,
		code == http.StatusUnprocessableEntity:
		return fmt.Errorf("%w %s", errRefused, response.Status)
	}
	return fmt.Errorf("%s answers %s", request.URL.Host, response.Status)
}

// reloadCAs makes the next request trust the CAs that the system has now.
func (w *Webhook) reloadCAs() {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: systemca.Read().Pool()}
	w.client.Transport = transport
}

// Sign returns the value of SignatureHeader for a body.
func Sign(body []byte, secret string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write(body)
	return "sha256=" + hex.EncodeToString(mac.Sum(nil))
}

// withProject completes a notification about a finding that this supervisor has only read from the store.
func (w *Webhook) withProject(ctx context.Context, n Notification) Notification {
	if n.Instance == "" || n.Project != "" || w.ProjectOf == nil {
		return n
	}
	ctx, cancel := context.WithTimeout(ctx, projectTimeout)
	defer cancel()
	n.Project, n.ProjectName = w.ProjectOf(ctx, n.Instance)
	return n.withText()
}
