package nova

import (
	"context"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
)

// The destination of an evacuation calls Cinder, Glance and Neutron with the token that requested it. Unless Nova adds a
// service token, the rebuild fails if that token expires meanwhile. So an evacuation gets a token with at least half of
// its lifetime ahead: 30 minutes, with Keystone's default.

const (
	// maxRefreshWait is how long an evacuation waits for a new token while the old one may still work.
	maxRefreshWait = 5 * time.Second
	// refreshBackoff is how long the old token is used after a refresh has failed.
	refreshBackoff = time.Minute
)

// halfLife returns when half of a token's lifetime will have passed, or zero if Keystone does not state the lifetime.
// It counts from the local time of the request, because Keystone's clock may differ.
func halfLife(token tokens.CreateResult, requested time.Time) time.Time {
	var times struct {
		Issued  time.Time `json:"issued_at"`
		Expires time.Time `json:"expires_at"`
	}
	if err := token.ExtractInto(&times); err != nil || times.Issued.IsZero() || !times.Expires.After(times.Issued) {
		return time.Time{}
	}
	return requested.Add(times.Expires.Sub(times.Issued) / 2)
}

// isDue reports whether a session's token is past its half-life, or may lack a role that the user has got since. Nova
// and Keystone both cache the roles of a token, for five and ten minutes by default.
func (c *Client) isDue(s *session, now time.Time) bool {
	isOld := !s.halfLife.IsZero() && !now.Before(s.halfLife)
	return isOld || s == c.forbidden.Load()
}

// refreshToken replaces a token that is due. If that fails, the client keeps the token: an evacuation that may fail is
// better than none.
func (c *Client) refreshToken(ctx context.Context) {
	s, now := c.session.Load(), time.Now()
	if s == nil || !c.isDue(s, now) {
		return
	}
	if next := c.refresh.Load(); next != nil && now.Before(*next) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxRefreshWait)
	defer cancel()
	if _, err := c.login(ctx, s); err != nil {
		c.refresh.Store(new(time.Now().Add(refreshBackoff)))
		c.log.Warnf("the token was not renewed, and may expire during a rebuild: %v", err)
	}
}
