package nova

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
)

const (
	// loginBackoff is the delay after the first login that Keystone rejects. It doubles with each further one, up to
	// maxLoginBackoff. Keystone may lock an account after several failed logins (lockout_failure_attempts), by
	// default for half an hour.
	loginBackoff    = 5 * time.Second
	maxLoginBackoff = time.Minute
	// minRenewInterval is the minimum time between two reloads of the options.
	minRenewInterval = 2 * time.Second
	// readTimeout limits a reload of the options, whose files may be on unresponsive storage.
	readTimeout = 10 * time.Second
)

// loginKey is the singleflight key under which callers share a login.
const loginKey = "log in to Keystone"

// login returns the current session. It logs in if there is none yet, or if the current one is stale, the session
// with which the caller's request failed.
//
// gophercloud can reauthenticate automatically, but does so under the first caller's context, so cancelling that
// caller fails the login for all who wait for it. Here callers share one login with its own timeout, and each waits
// no longer than its own context allows.
func (c *Client) login(ctx context.Context, stale *session) (*session, error) {
	if s := c.session.Load(); s != nil && s != stale {
		if c.refusal.Load() != nil {
			// The token still works, so do not block the caller. But only a login can show whether Keystone accepts
			// the credentials again.
			c.shared.DoChan(loginKey, func() (any, error) { return c.newSession(s) })
		}
		return s, nil
	}
	return share(ctx, c, loginKey, func() (*session, error) { return c.newSession(stale) })
}

// newSession logs in, unless another caller has already replaced the stale session. One timeout covers all requests
// of the login.
func (c *Client) newSession(stale *session) (*session, error) {
	if s := c.session.Load(); s != nil && s != stale {
		return s, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.options.Timeout)
	defer cancel()
	s, err := c.authenticate(ctx)
	if err == nil {
		c.session.Store(s)
	}
	return s, err
}

// authenticate logs in. If Keystone rejects the credentials or does not respond, it reloads the credentials and
// certificates, and retries immediately if they changed. (A server that does not trust our certificate may simply
// close the connection.) Rejected credentials are retried only after a backoff.
func (c *Client) authenticate(ctx context.Context) (*session, error) {
	a, refused := c.access.Load(), c.refusal.Load()
	if refused != nil {
		a, _ = c.renew(false)
		if a == refused.access && time.Now().Before(refused.until) {
			return nil, refused.last // always the same text, because it is written into records
		}
	}
	s, err := c.authenticateAs(ctx, a)
	if isRefused(err) || isUnanswered(err) {
		if next, _ := c.renew(false); next != a {
			c.recordLogin(a, err)
			a = next
			s, err = c.authenticateAs(ctx, a)
		}
	}
	c.recordLogin(a, err)
	return s, err
}

// refusal describes a run of logins that failed because Keystone rejected the credentials, or because one side did
// not trust the other's certificate.
type refusal struct {
	access *access
	count  int
	since  time.Time
	until  time.Time // no login with the same credentials before
	last   *Error
}

// LoginRefused returns nil while Keystone accepts logins, and before the first one. Otherwise the error states since
// when the credentials have been rejected or a certificate has not been trusted.
func (c *Client) LoginRefused() error {
	r := c.refusal.Load()
	if r == nil {
		return nil
	}
	return fmt.Errorf("logins at Keystone have been refused since %s: %w", r.since.Format(time.TimeOnly), r.last)
}

// recordLogin records a rejected login and sets the backoff. It ignores a login without a response, which implies
// nothing about the credentials.
func (c *Client) recordLogin(creds *access, err error) {
	if !isRefused(err) && !isDistrust(err) {
		return
	}
	now, before := time.Now(), c.refusal.Load()
	next := &refusal{access: creds, count: 1, since: now, last: details(err), until: now.Add(loginBackoff)}
	if before != nil {
		next.count, next.since = before.count+1, before.since
	}
	if isRefused(err) { // an untrusted certificate locks no account, so its backoff does not grow
		next.until = now.Add(min(loginBackoff<<min(next.count-1, 10), maxLoginBackoff))
	}
	c.refusal.Store(next)
	if isRefused(err) {
		c.log.Warnf("%s; %d refused in a row; these credentials are not retried before %s",
			Explain(err), next.count, next.until.Format(time.TimeOnly))
	} else if before == nil || before.last.Error() != err.Error() {
		c.log.Warn(Explain(err))
	}
}

// Renew reloads the credentials and certificates. It logs in if they changed, or if Keystone rejected the last
// login. On failure, the client keeps its current token.
func (c *Client) Renew(ctx context.Context) error {
	before := c.access.Load()
	current, err := c.renew(true)
	if r := c.refusal.Load(); r != nil {
		unblocked := *r
		unblocked.until = time.Time{} // an operator's explicit request skips the backoff
		c.refusal.CompareAndSwap(r, &unblocked)
	}
	if err != nil || current == before && c.refusal.Load() == nil {
		return err
	}
	_, err = c.login(ctx, c.session.Load())
	return err
}

// renewal records when the options were last reloaded, and the error of that reload.
type renewal struct {
	mu      sync.Mutex
	last    time.Time
	lastErr string
}

// renew reloads the options and returns the resulting access. It returns the current access if nothing changed, if
// the reload fails, or if force is false and the last reload was less than minRenewInterval ago.
func (c *Client) renew(force bool) (*access, error) {
	logResult := func() {}
	defer func() { logResult() }() // after unlocking, because logging may block
	c.renewal.mu.Lock()
	defer c.renewal.mu.Unlock()
	current := c.access.Load()
	if c.options.Renew == nil || !force && time.Since(c.renewal.last) < minRenewInterval {
		return current, nil
	}
	c.renewal.last = time.Now()
	next, err := c.reload()
	if err != nil {
		err = fmt.Errorf("reload the credentials: %w", err)
		if err.Error() != c.renewal.lastErr {
			logResult = func() { c.log.Warn(err) }
		}
		c.renewal.lastErr = err.Error()
		return current, err
	}
	c.renewal.lastErr = ""
	if next.same(current) {
		return current, nil
	}
	c.access.Store(next)
	logResult = func() { c.log.Info("the credentials or certificates have changed, and were reloaded") }
	return next, nil
}

// reload reads the options and the files they name, within readTimeout. If a read hangs, later callers wait for the
// same read instead of starting another.
func (c *Client) reload() (*access, error) {
	limit := time.NewTimer(readTimeout)
	defer limit.Stop()
	select {
	case r := <-c.shared.DoChan("read the options", func() (any, error) { return c.read() }):
		return r.Val.(*access), r.Err
	case <-limit.C:
		return nil, fmt.Errorf("the files were not read within %s", readTimeout)
	}
}

func (c *Client) read() (*access, error) {
	o, err := c.options.Renew()
	if err != nil {
		return nil, err
	}
	o.Dial, o.Observe = c.options.Dial, c.options.Observe
	next, err := newAccess(o, c.identity, c.access.Load())
	if err != nil {
		return nil, err
	}
	// Refuse to switch clouds: another cloud may have hosts of the same names, with different instances.
	if identity, err := identityURL(o.AuthURL); err != nil || identity != c.identity || o.Region != c.options.Region {
		return nil, errors.New("auth_url or region_name has changed: the change takes effect after a restart")
	}
	next.secrets = append(next.secrets, c.access.Load().secrets...)
	return next, nil
}

// share runs work once for all concurrent callers with the same key what. work runs under no caller's context, so it
// needs its own timeout.
func share[T any](ctx context.Context, c *Client, what string, work func() (T, error)) (result T, err error) {
	hasWaited := ctx.Err() == nil
	if hasWaited {
		select {
		case r := <-c.shared.DoChan(what, func() (any, error) { return work() }):
			return r.Val.(T), r.Err
		case <-ctx.Done():
		}
	}
	e := &Error{Op: what, Kind: ErrNotSent, Message: c.transportMessage(ctx, "", ctx.Err())}
	if what == loginKey && hasWaited && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		e.service, e.Step = keystone, c.loginProgress.Load().failedStep(nil)
		e.Message = stepFailure(e.Step, c.identity, nil) + e.Message
	}
	return result, e
}

// isRefused reports whether the server has refused the credentials or the token.
func isRefused(err error) bool { return details(err).Code == http.StatusUnauthorized }

// isUnanswered reports whether a request failed without a response.
func isUnanswered(err error) bool {
	e := details(err)
	return e.Code == 0 && e.cause != nil && e.cause != errNoCompute
}

// isDistrust reports whether one side did not trust the other's certificate.
func isDistrust(err error) bool {
	return certificateError(err) != nil || isAlert(details(err).cause)
}
