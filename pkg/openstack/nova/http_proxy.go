package nova

import (
	"net/http"
	"net/url"
)

// proxyFor returns the proxy for a request. Tests replace it, because net/http reads the environment only once.
var proxyFor = http.ProxyFromEnvironment

// via attributes the error to the HTTP proxy if the environment routes address through one and body is not from an
// OpenStack API. A refusal by the proxy means that the API never received the request.
func (e *Error) via(address string, body []byte) *Error {
	u, err := url.Parse(address)
	if _, message := faultOf(body); err != nil || message != "" {
		return e
	}
	proxy, err := proxyFor(&http.Request{URL: u})
	if err != nil || proxy == nil {
		return e
	}
	e.Proxy = proxy.Host // without its password
	if e.Code == http.StatusForbidden || e.Code == http.StatusProxyAuthRequired {
		e.Kind = ErrNotSent
	}
	return e
}
