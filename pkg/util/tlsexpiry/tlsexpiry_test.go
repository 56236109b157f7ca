package tlsexpiry

import (
	"crypto/x509"
	"testing"
	"time"
)

func TestVerificationLastsAsLongAsTheBestChain(t *testing.T) {
	until := func(year int) *x509.Certificate {
		return &x509.Certificate{NotAfter: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)}
	}
	leaf, oldRoot, newRoot := until(2030), until(2028), until(2040)
	for name, c := range map[string]struct {
		chains [][]*x509.Certificate
		want   *x509.Certificate
	}{
		"the server's own ends first": {[][]*x509.Certificate{{leaf, newRoot}}, leaf},
		"its CA ends first":           {[][]*x509.Certificate{{leaf, oldRoot}}, oldRoot},
		"a renewed CA is trusted too": {[][]*x509.Certificate{{leaf, oldRoot}, {leaf, newRoot}}, leaf},
	} {
		if got := Verified("api:443", c.chains)[0].NotAfter; !got.Equal(c.want.NotAfter) {
			t.Errorf("%s: got %v, want %v", name, got, c.want.NotAfter)
		}
	}
	if got := Verified("api:443", nil); got != nil {
		t.Errorf("without verification: got %v, want nothing", got)
	}
}
