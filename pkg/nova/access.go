package nova

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// access has the credentials and the connections to the cloud. It never changes. If the options change, a new access
// takes its place.
type access struct {
	auth tokens.AuthOptions
	http *http.Client
	// logins makes a new connection for each login. An old connection may be dead because Keystone was restarted, and
	// net/http does not repeat a POST that was lost on it.
	logins *http.Client
	trust  trust
	// secrets are the secrets of these and of all earlier credentials. All messages hide them.
	secrets []string
}

// trust has the content of the certificate files.
type trust struct {
	insecure          bool
	cacert, cert, key string
}

func (a *access) same(b *access) bool { return a.auth == b.auth && a.trust == b.trust }

// newAccess reads the files that the options name. The error names the option. It is a safefile.Error if a file is
// wrong.
func newAccess(o Options, identity string) (*access, error) {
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
	// An operator sets Insecure for a cloud whose certificates no authority has signed.
	config := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: o.Insecure}
	if o.CACert != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(a.trust.cacert)) {
			return nil, safefile.Errorf("cacert: there is no PEM certificate in %s", o.CACert)
		}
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
	// Only HTTP/1.1: attempt relies on the cases in which net/http repeats a request of that version.
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	kept := &http.Transport{
		Proxy:               proxyFor,
		DialContext:         dial,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: 10 * time.Second,
		MaxIdleConnsPerHost: 64,
		// Apache and others close an idle connection after 5 s by default. A request that is sent at that moment gets
		// no answer, so this client closes the connection earlier.
		IdleConnTimeout:        3 * time.Second,
		Protocols:              protocols,
		MaxResponseHeaderBytes: maxResponseHeader,
	}
	single := kept.Clone()
	single.DisableKeepAlives = true
	a.http = &http.Client{CheckRedirect: sameHost, Transport: bounded{kept, mostOfAnswer, o.Observe}}
	a.logins = &http.Client{CheckRedirect: sameHost, Transport: bounded{single, maxLoginResponse, o.Observe}}
	return a, nil
}

// bounded is a transport that reads at most limit bytes of a response, after decompression, and maxErrorResponse of an
// error. It calls observe after each request, unless observe is nil.
type bounded struct {
	*http.Transport
	limit   int
	observe func(method string, code int, took time.Duration)
}

// RoundTrip sends one request.
func (b bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	began, code := time.Now(), 0
	resp, err := b.Transport.RoundTrip(r)
	if err == nil {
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

// sameHost follows a redirect only for a GET, and only to the same host. net/http would follow others, too. It
// would turn a POST into a GET, and send our token to any host.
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

// domainOf gives the id of a domain or, if there is none, its name.
func domainOf(id, name string) (onlyID, onlyName string) {
	if id != "" {
		return id, ""
	}
	return "", cmp.Or(name, DefaultDomain)
}
