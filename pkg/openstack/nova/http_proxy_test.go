package nova

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestAProxyIsBlamedOnlyForWhatNoAPIHasSaid(t *testing.T) {
	defer func(before func(*http.Request) (*url.URL, error)) { proxyFor = before }(proxyFor)
	proxyFor = func(r *http.Request) (*url.URL, error) {
		if r.URL.Host == "direct" {
			return nil, nil
		}
		return url.Parse("http://me:hunter2@proxy:3128")
	}
	const page, fault = "<html><title>Access denied</title></html>", `{"forbidden": {"message": "Policy does not allow it."}}`
	for _, c := range []struct {
		address, body, proxy string
		kind                 error
	}{
		{"http://nova/v2.1", page, "proxy:3128", ErrNotSent},
		{"http://nova/v2.1", fault, "", ErrRefused},
		{"http://direct/v2.1", page, "", ErrRefused},
	} {
		err := details(Refusal("evacuate", http.StatusForbidden, []byte(c.body))).via(c.address, []byte(c.body))
		if err.Proxy != c.proxy || !errors.Is(err, c.kind) || !strings.Contains(err.Error(), c.proxy) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s from %s: %v (%v)", c.body, c.address, err, err.Kind)
		}
	}
}
