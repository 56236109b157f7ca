package nova

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Secret is a password or similar value. It is printed, logged and marshalled as "***", or as "" if empty. Only
// string(s) reveals it.
type Secret string

// Format implements fmt.Formatter, masking the secret for every verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, s.stars()) }

// MarshalText implements encoding.TextMarshaler, masking the secret.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.stars()), nil }

func (s Secret) stars() string {
	if s == "" {
		return ""
	}
	return "***"
}

// Defaults of Options.
const (
	// DefaultTimeout limits each HTTP request. It exceeds the 60 s that nova-api itself waits for another service or
	// for a cell that is down; Nova 26.2 then responds after 60.0 to 60.5 s.
	DefaultTimeout = timing.RPCResponseTimeout + 15*time.Second
	// DefaultDomain is the Keystone domain of user and project if none is named. fence_compute has the same default.
	DefaultDomain = "Default"
)

// Options configure the connection to a cloud. There are two ways to log in:
//
//   - with Username or UserID, Password, and ProjectName or ProjectID;
//   - with an application credential, which has a project of its own. It is given by its id, or by its name and its
//     user's name or id.
type Options struct {
	// AuthURL is Keystone's address, with or without /v3.
	AuthURL string
	// Username is looked up in UserDomain; UserID needs no domain.
	Username string
	UserID   string
	Password Secret
	// ProjectName is looked up in ProjectDomain; ProjectID needs no domain.
	ProjectName string
	ProjectID   string
	// UserDomain and ProjectDomain are domain names. An ID takes precedence over a name; without either,
	// DefaultDomain is used.
	UserDomain      string
	UserDomainID    string
	ProjectDomain   string
	ProjectDomainID string
	// ApplicationCredentialID is used instead of user and project, and ApplicationCredentialName instead of password
	// and project.
	ApplicationCredentialID     string
	ApplicationCredentialName   string
	ApplicationCredentialSecret Secret

	// Region is the region whose endpoints are used. It may be empty in a cloud with one region.
	Region string
	// EndpointType is internal, public or admin, optionally with the suffix URL. The default is internal.
	EndpointType string
	// ComputeEndpoint overrides Nova's endpoint from the catalogue.
	ComputeEndpoint string
	// Insecure disables TLS certificate verification.
	Insecure bool
	// CACert is a file with the certificates to trust instead of the system's.
	CACert string
	// ClientCert and ClientKey are the files of a TLS client certificate.
	ClientCert string
	ClientKey  string

	// Timeout limits each HTTP request, from connecting to the last byte of the response. Zero means DefaultTimeout.
	Timeout time.Duration
	// MaxMicroversion is the highest microversion that may be used. The default is 2.97.
	MaxMicroversion string
	// UserAgent is prepended to gophercloud's User-Agent in every request.
	UserAgent string
	// Renew, if non-nil, reloads the options, so that credentials and certificates can be rotated without a restart.
	Renew func() (Options, error)
	// Dial opens connections. If it is nil, a net.Dialer is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Observe, if non-nil, is called after each request to any service, with the HTTP status (0 if there was no
	// response) and the time until the response began. It must not block.
	Observe func(method string, code int, took time.Duration)
	// Log, if non-nil, receives warnings, and a debug line for each request.
	Log logrus.FieldLogger
}

// Endpoint normalizes an endpoint type to the catalogue's interface name: internal, public or admin. It ignores case
// and also accepts forms such as internalURL. Empty means internal.
func Endpoint(endpointType string) (string, error) {
	word := strings.ToLower(strings.TrimSpace(endpointType))
	switch word = strings.TrimSuffix(word, "url"); word {
	case "":
		return "internal", nil
	case "internal", "public", "admin":
		return word, nil
	}
	return "", fmt.Errorf("endpoint_type %q is not one of internalURL, publicURL, adminURL, internal, public, admin",
		endpointType)
}

// identityURL returns the root of Keystone's v3 API. It does not use version discovery, whose links are often wrong
// behind a TLS proxy. It replaces the v2.0 of old configurations, which Keystone removed in Queens.
func identityURL(authURL string) (string, error) {
	u, err := url.Parse(strings.TrimSpace(authURL))
	if err != nil {
		return "", errors.New("auth_url is not a URL: it must look like https://HOST:5000/v3")
	}
	if (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		return "", fmt.Errorf("auth_url %q must look like https://HOST:5000/v3", u.Redacted())
	}
	path := strings.TrimRight(u.Path, "/")
	path = strings.TrimSuffix(strings.TrimSuffix(path, "/v3"), "/v2.0")
	u.Path, u.RawPath, u.RawQuery, u.Fragment, u.User = path+"/v3/", "", "", "", nil
	return u.String(), nil
}
