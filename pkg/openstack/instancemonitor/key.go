package instancemonitor

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
)

const (
	// DefaultKeyFile is where Pacemaker keeps the key of its remote connections, unless KeyFileVariable says otherwise.
	DefaultKeyFile  = "/etc/pacemaker/authkey"
	KeyFileVariable = "PCMK_authkey_location"

	// minKeySize keeps a file that is empty or holds a word from serving as a key. maxKeySize is 16 times the size that
	// Pacemaker's manual recommends.
	minKeySize, maxKeySize = 32, 64 << 10
	// keyPurpose separates the derived key from any other use of Pacemaker's.
	keyPurpose = "nova-evac instance-monitor 1"
)

// ErrOtherKey means that the peer does not have this cluster's key.
var ErrOtherKey = errors.New("it has another key")

// KeyFile returns the path of Pacemaker's key, according to this process's environment.
func KeyFile() string { return cmp.Or(os.Getenv(KeyFileVariable), DefaultKeyFile) }

// LoadKey returns the TLS configuration with which a monitor and a Client prove to each other that they have the key in
// a file. The key itself is never sent, and cannot be recovered from the derived one.
func LoadKey(path string) (*tls.Config, error) { return new(KeyCache).Load(path) }

// KeyCache saves deriving the same configuration for each connection. It is safe for concurrent use.
type KeyCache struct{ last atomic.Pointer[derivedKey] }

type derivedKey struct {
	secret []byte
	config *tls.Config
}

// Load is LoadKey. It reads the file each time, and the caller may change the result.
func (c *KeyCache) Load(path string) (*tls.Config, error) {
	secret, err := readKey(path)
	if err != nil {
		return nil, fmt.Errorf("read Pacemaker's key: %w", err)
	}
	if last := c.last.Load(); last != nil && bytes.Equal(last.secret, secret) {
		return last.config.Clone(), nil
	}
	config, err := deriveConfig(secret)
	if err != nil {
		return nil, fmt.Errorf("derive a certificate from %s: %w", path, err)
	}
	c.last.Store(&derivedKey{secret, config})
	return config.Clone(), nil
}

func readKey(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	secret, err := io.ReadAll(io.LimitReader(file, maxKeySize+1))
	if err == nil && (len(secret) < minKeySize || len(secret) > maxKeySize) {
		err = fmt.Errorf("%s must have between %d and %d bytes", path, minKeySize, maxKeySize)
	}
	return secret, err
}

// deriveConfig gives both ends the same key pair. Each accepts only a peer that has signed the handshake with it.
func deriveConfig(secret []byte) (*tls.Config, error) {
	seed, err := hkdf.Key(sha256.New, secret, nil, keyPurpose, ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	private := ed25519.NewKeyFromSeed(seed)
	public := private.Public().(ed25519.PublicKey)
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // there is no authority, name or expiry; VerifyConnection compares the key
		VerifyConnection: func(c tls.ConnectionState) error {
			if len(c.PeerCertificates) == 0 || !public.Equal(c.PeerCertificates[0].PublicKey) {
				return ErrOtherKey
			}
			return nil
		},
	}, nil
}
