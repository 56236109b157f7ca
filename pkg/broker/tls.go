package broker

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/safefile"
)

const enforceName = "ssl_enforce_hostname_verification"

// tls verifies no more than any oslo.messaging does, so that a file that works for Nova works here. That is nothing
// without ssl_ca_file, and the broker's name only if the file asks for it. oslo.messaging verifies the name by default
// after 2026.1, but the file does not tell its version.
func (d *driverOptions) tls() (*tls.Config, error) {
	config := &tls.Config{InsecureSkipVerify: true}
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
	if d.boolean(enforceName) {
		config.InsecureSkipVerify = false
	} else {
		config.VerifyConnection = func(s tls.ConnectionState) error { return verifyChain(s, config.RootCAs) }
	}
	return config, nil
}

func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, certErr := safefile.Read(certFile)
	key, keyErr := safefile.Read(keyFile)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

func verifyChain(s tls.ConnectionState, roots *x509.CertPool) error {
	intermediates := x509.NewCertPool()
	for _, cert := range s.PeerCertificates[1:] {
		intermediates.AddCert(cert)
	}
	_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
	return err
}
