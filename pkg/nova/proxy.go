package nova

import (
	"net/http"
	"net/url"
)

// proxyFor returns the proxy for a request. Tests replace it, because net/http reads the environment only once.
var proxyFor = http.ProxyFromEnvironment

// via blames the HTTP proxy for an error, if the environment sends requests for address through one and body is not the
// answer of an OpenStack API. A proxy's refusal means that the API never got the request.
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
