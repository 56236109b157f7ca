package nova

import (
	"context"
	"net/url"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
)

// Expiry is when Keystone will stop accepting a client's credentials.
type Expiry struct {
	// At is zero if they do not expire, or if that is unknown.
	At time.Time
	// ApplicationCredential is true if they are one, and not a password.
	ApplicationCredential bool
	// UserID is the ID of their user.
	UserID string
}

// CredentialsExpiry returns when the password or the application credential expires. It costs one request for an
// application credential, or for a password that has a date. If that request fails, it returns what the token shows.
func (c *Client) CredentialsExpiry(ctx context.Context) (Expiry, error) {
	const op = "read when the credentials expire"
	s, err := c.login(ctx, nil)
	if err != nil {
		return Expiry{}, notSent(op, err)
	}
	var token struct {
		User struct {
			ID      string
			Expires timestamp `json:"password_expires_at"`
		}
		Credential struct{ ID string } `json:"application_credential"`
	}
	result, _ := s.provider.GetAuthResult().(tokens.CreateResult)
	if err := result.ExtractInto(&token); err != nil {
		return Expiry{}, badResponse(op, c.clean(err.Error()))
	}
	e := Expiry{ApplicationCredential: token.Credential.ID != "", UserID: token.User.ID}
	r := request{op: op, service: keystone, path: "users/" + url.PathEscape(e.UserID)}
	if e.ApplicationCredential { // it outlives its user's password
		r.path += "/application_credentials/" + url.PathEscape(token.Credential.ID)
		credential, err := get[struct {
			Expires timestamp `json:"expires_at"`
		}](ctx, c, r, "application_credential")
		e.At = credential.Expires.Time
		return e, err
	}
	if token.User.Expires.IsZero() {
		return e, nil
	}
	// A password keeps its date when its user is exempted later (keystone/identity/backends/sql_model.py).
	user, err := get[struct {
		Options struct {
			Exempt bool `json:"ignore_password_expiry"`
		}
	}](ctx, c, r, "user")
	if !user.Options.Exempt {
		e.At = token.User.Expires.Time
	}
	return e, err
}
