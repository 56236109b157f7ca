// Package tlsexpiry finds out when a TLS connection will stop working, because a certificate expires.
package tlsexpiry

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
)

// Use is a certificate on which the connections to a server depend.
type Use struct {
	// Server is the server's host and port.
	Server string
	// IsOurs is true if we present the certificate. Otherwise it is the server's, or that of one of its CAs.
	IsOurs bool
	*x509.Certificate
}

// Verified returns the certificate at whose expiry a server fails verification. One valid chain suffices, so that is the
// first to expire in the chain that lasts longest. The result is empty without a chain, as if nothing is verified.
func Verified(server string, chains [][]*x509.Certificate) []Use {
	var ends []*x509.Certificate
	for _, chain := range chains {
		ends = append(ends, slices.MinFunc(chain, byExpiry))
	}
	if len(ends) == 0 {
		return nil
	}
	return []Use{{Server: server, Certificate: slices.MaxFunc(ends, byExpiry)}}
}

// Presented returns the client certificate of a configuration, if it has one. The CAs that come with it do not count: the
// server may know another chain.
func Presented(server string, config *tls.Config) []Use {
	if config == nil || len(config.Certificates) == 0 || config.Certificates[0].Leaf == nil {
		return nil
	}
	return []Use{{Server: server, IsOurs: true, Certificate: config.Certificates[0].Leaf}}
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
