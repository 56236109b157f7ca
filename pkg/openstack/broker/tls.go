package broker

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
	"github.com/nova-evac/nova-evac/pkg/util/tlsexpiry"
)

const enforceName = "ssl_enforce_hostname_verification"

// tls verifies the broker's chain and name, even where oslo.messaging does not: the login has Nova's password. Without
// ssl_ca_file, RootCAs is nil. Only a file with its own CA can turn the name's check off, because anybody can get a
// certificate from a public one.
func (d *driverOptions) tls() (*tls.Config, error) {
	config := &tls.Config{}
	if file := d.text("ssl_cert_file", "kombu_ssl_certfile"); file != "" {
		pair, err := readKeyPair(file, cmp.Or(d.text("ssl_key_file", "kombu_ssl_keyfile"), file))
		if err != nil {
			return nil, fmt.Errorf("ssl_cert_file and ssl_key_file: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	file := d.text("ssl_ca_file", "kombu_ssl_ca_certs")
	if file == "" {
		return config, nil
	}
	pem, err := safefile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("ssl_ca_file: %w", err)
	}
	if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("ssl_ca_file %s has no PEM certificate", file)
	}
	if _, isSet := d.lookup(enforceName); isSet && !d.boolean(enforceName) {
		config.InsecureSkipVerify = true
		config.VerifyConnection = func(s tls.ConnectionState) error {
			_, err := verifyChain(s, config.RootCAs)
			return err
		}
	}
	return config, nil
}

// transportOf is readTransport for a connection. If the file names no CA, that trusts those that the system has now.
func (c *Client) transportOf(file string) (transport, error) {
	t, err := readTransport(file)
	if t.tls != nil && t.tls.RootCAs == nil {
		t.tls.RootCAs = c.systemCAs.Pool()
	}
	return t, err
}

func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, certErr := safefile.Read(certFile)
	key, keyErr := safefile.Read(keyFile)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

func verifyChain(s tls.ConnectionState, roots *x509.CertPool) ([][]*x509.Certificate, error) {
	intermediates := x509.NewCertPool()
	for _, cert := range s.PeerCertificates[1:] {
		intermediates.AddCert(cert)
	}
	chains, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
	if err != nil {
		return nil, &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return chains, nil
}

// certificates returns those on which a session depends. config is that of its transport.
func (s *session) certificates(config *tls.Config) []tlsexpiry.Use {
	if config == nil {
		return nil
	}
	chains, _ := verifyChain(s.tls, config.RootCAs) // the handshake has none if it has skipped the name
	return append(tlsexpiry.Verified(s.address, chains), tlsexpiry.Presented(s.address, config)...)
}
