package nova

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
	"github.com/nova-evac/nova-evac/pkg/util/systemca"
	"github.com/nova-evac/nova-evac/pkg/util/tlsexpiry"
)

// access holds the credentials and the HTTP clients for the cloud. It is immutable, and is replaced when the options
// change.
type access struct {
	auth tokens.AuthOptions
	http *http.Client
	// logins opens a new connection for each login. A pooled connection may be dead after a Keystone restart, and
	// net/http does not retry a POST that was lost on it.
	logins *http.Client
	// unpooled opens a new connection for each copy of a hedged read: the pooled ones may be as dead as the original's.
	unpooled *http.Client
	trust    trust
	// systemCAs is nil until the system's store changes. Nil selects the copy of crypto/x509, which is parsed only if
	// the cloud uses TLS.
	systemCAs *x509.CertPool
	// secrets are the secrets of the current and all earlier credentials, to be redacted from messages.
	secrets []string
	// certificates is shared by the three clients, which alone change it.
	certificates *certificateLog
}

// trust holds the TLS settings, with the contents of the certificate files.
type trust struct {
	insecure          bool
	cacert, cert, key string
	// system is zero unless the system's CAs are used, and can be reloaded.
	system systemca.Digest
}

func (a *access) same(b *access) bool { return a.auth == b.auth && a.trust == b.trust }

// newAccess builds an access from the options and the files they name. The error names the option, and is a
// safefile.Error if a file is at fault. previous is nil for a client's first access.
func newAccess(o Options, identity string, previous *access) (*access, error) {
	a := &access{auth: authOf(o, identity), trust: trust{insecure: o.Insecure}}
	a.secrets = slices.Concat(spellings(string(o.Password)), spellings(string(o.ApplicationCredentialSecret)))
	var err error
	read := func(option, path string) string {
		if path == "" || err != nil {
			return ""
		}
		content, failed := safefile.Read(path)
		if failed != nil {
			err = fmt.Errorf("%s: %w", option, failed)
		}
		return string(content)
	}
	a.trust.cacert = read("cacert", o.CACert)
	a.trust.cert, a.trust.key = read("cert", o.ClientCert), read("key", o.ClientKey)
	if err != nil {
		return nil, err
	}
	// Operators set Insecure for a cloud with self-signed certificates.
	config := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: o.Insecure}
	if o.CACert != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(a.trust.cacert)) {
			return nil, safefile.Errorf("cacert: there is no PEM certificate in %s", o.CACert)
		}
	}
	canReload := o.Renew != nil || previous != nil
	if o.CACert == "" && !o.Insecure && canReload {
		a.readSystemCAs(previous)
		config.RootCAs = a.systemCAs
	}
	if o.ClientCert != "" {
		pair, err := tls.X509KeyPair([]byte(a.trust.cert), []byte(a.trust.key))
		if err != nil {
			return nil, safefile.Errorf("cert and key: %w (%s, %s)", err, o.ClientCert, o.ClientKey)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	dial := o.Dial
	if dial == nil {
		dial = (&net.Dialer{Timeout: 5 * time.Second, KeepAlive: 15 * time.Second}).DialContext
	}
	// Use HTTP/1.1 only: attempt depends on when net/http retries requests of that version.
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	pooled := &http.Transport{
		Proxy:               proxyFor,
		DialContext:         dial,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: 10 * time.Second,
		MaxIdleConnsPerHost: 64,
		// Apache and others close idle connections after 5 s by default. A request sent at that moment gets no
		// response, so close them first.
		IdleConnTimeout:        3 * time.Second,
		Protocols:              protocols,
		MaxResponseHeaderBytes: maxResponseHeader,
	}
	unpooled := pooled.Clone()
	unpooled.DisableKeepAlives = true
	a.certificates = &certificateLog{uses: map[string][]tlsexpiry.Use{}}
	client := func(t *http.Transport, limit int) *http.Client {
		return &http.Client{CheckRedirect: sameHost, Transport: limitedTransport{t, limit, o.Observe, a.certificates}}
	}
	a.http, a.unpooled = client(pooled, maxResponse), client(unpooled, maxResponse)
	a.logins = client(unpooled, maxLoginResponse)
	return a, nil
}

// readSystemCAs parses the system's store only if it has changed: while logins fail, it is read every few seconds.
func (a *access) readSystemCAs(previous *access) {
	store := systemca.Read()
	a.trust.system = store.Digest()
	switch {
	case previous == nil:
	case previous.trust.system == a.trust.system:
		a.systemCAs = previous.systemCAs
	default:
		a.systemCAs = store.Pool()
	}
}

// limitedTransport reads at most limit bytes of a response body after decompression, or maxErrorResponse bytes of an
// error. It calls observe, if non-nil, after each request.
type limitedTransport struct {
	*http.Transport
	limit   int
	observe func(method string, code int, took time.Duration)
	log     *certificateLog
}

// RoundTrip implements http.RoundTripper.
func (b limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	began, code := time.Now(), 0
	resp, err := b.Transport.RoundTrip(r)
	if err == nil {
		b.log.note(r.URL.Host, resp.TLS, b.TLSClientConfig)
		code = resp.StatusCode
		limit := b.limit
		if code >= http.StatusMultipleChoices {
			limit = maxErrorResponse
		}
		resp.Body = http.MaxBytesReader(nil, resp.Body, int64(limit))
	}
	if b.observe != nil {
		b.observe(r.Method, code, time.Since(began))
	}
	return resp, err
}

// sameHost is a redirect policy that follows only GETs to the same host. The default policy would turn a POST into a
// GET, and send our token to any host.
func sameHost(next *http.Request, via []*http.Request) error {
	first := via[0]
	same := next.URL.Host == first.URL.Host && next.URL.Scheme == first.URL.Scheme
	if first.Method != http.MethodGet || !same || len(via) > 3 {
		return http.ErrUseLastResponse
	}
	return nil
}

func authOf(o Options, identity string) tokens.AuthOptions {
	a := tokens.AuthOptions{IdentityEndpoint: identity}
	if o.ApplicationCredentialID != "" {
		// An application credential has its own project. Keystone refuses a request that names a project as well.
		a.ApplicationCredentialID = o.ApplicationCredentialID
		a.ApplicationCredentialSecret = string(o.ApplicationCredentialSecret)
		return a
	}
	if o.UserID != "" {
		a.UserID = o.UserID
	} else {
		a.Username = o.Username
		a.DomainID, a.DomainName = domainOf(o.UserDomainID, o.UserDomain)
	}
	if o.ApplicationCredentialName != "" {
		a.ApplicationCredentialName = o.ApplicationCredentialName
		a.ApplicationCredentialSecret = string(o.ApplicationCredentialSecret)
		return a
	}
	a.Password = string(o.Password)
	if o.ProjectID != "" {
		a.Scope.ProjectID = o.ProjectID
	} else if o.ProjectName != "" {
		a.Scope.ProjectName = o.ProjectName
		a.Scope.DomainID, a.Scope.DomainName = domainOf(o.ProjectDomainID, o.ProjectDomain)
	}
	return a
}

// domainOf returns either the domain's ID or, if that is empty, its name.
func domainOf(id, name string) (onlyID, onlyName string) {
	if id != "" {
		return id, ""
	}
	return "", cmp.Or(name, DefaultDomain)
}

// whiteSpaceHint returns a sentence to append to a refused login if the secret begins or ends with white space, which
// an editor does not show. The secret is not trimmed, because Keystone allows white space in it.
func (a *access) whiteSpaceHint() string {
	name, secret := "password", a.auth.Password
	if a.auth.ApplicationCredentialSecret != "" {
		name, secret = "application credential's secret", a.auth.ApplicationCredentialSecret
	}
	switch {
	case strings.HasSuffix(secret, "\r"):
		return " The " + name + " ends with a carriage return: convert the file that sets it to Unix line ends."
	case strings.TrimRightFunc(secret, unicode.IsSpace) != secret:
		return " The " + name + " ends with a space or other white space: remove that, unless it is intended."
	case strings.TrimLeftFunc(secret, unicode.IsSpace) != secret:
		return " The " + name + " begins with a space or other white space: remove that, unless it is intended."
	}
	return ""
}
