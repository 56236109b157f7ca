// Package systemca reads the system's store of CA certificates as it is now. crypto/x509 reads it only once, and a
// supervisor outlives a site's CA.
//
// It looks where crypto/x509 looks on Linux, so that a supervisor trusts the same CAs as a new command.
package systemca

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"os"
	"path/filepath"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// bundles are the distributions' files with all certificates. Only the first that is readable counts.
var bundles = []string{
	"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
	"/etc/pki/tls/cacert.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem",
}

// directories hold further certificates, in files of any name.
const directories = "/etc/ssl/certs:/etc/pki/tls/certs"

// Store has the contents of the store's files.
type Store [][]byte

// Digest identifies the contents of a Store.
type Digest [sha256.Size]byte

// Read reads the store, or the one that SSL_CERT_FILE and SSL_CERT_DIR name. It skips the files that are unreadable.
func Read() Store {
	var s Store
	candidates := bundles
	if file := os.Getenv("SSL_CERT_FILE"); file != "" {
		candidates = []string{file}
	}
	for _, file := range candidates {
		if content, err := safefile.Read(file); err == nil {
			s = append(s, content)
			break
		}
	}
	for _, dir := range filepath.SplitList(cmp.Or(os.Getenv("SSL_CERT_DIR"), directories)) {
		entries, _ := os.ReadDir(dir) // no distribution has all of them
		for _, entry := range entries {
			file := filepath.Join(dir, entry.Name())
			if isAlias(file) {
				continue
			}
			if content, err := safefile.Read(file); err == nil {
				s = append(s, content)
			}
		}
	}
	return s
}

// isAlias reports whether a file is a link within its directory, as 'openssl rehash' makes for each certificate.
func isAlias(file string) bool {
	target, err := os.Readlink(file)
	return err == nil && target == filepath.Base(target)
}

// Digest costs much less than Pool.
func (s Store) Digest() Digest {
	hash := sha256.New()
	for _, content := range s {
		hash.Write(content)
	}
	return Digest(hash.Sum(nil))
}

// Cache spares a frequent caller the parsing of a store that has not changed. The zero value is ready for concurrent use.
type Cache struct {
	mu     sync.Mutex
	digest Digest
	pool   *x509.CertPool
}

// Pool returns the certificates that the store has now. The caller must not change the result.
func (c *Cache) Pool() *x509.CertPool {
	c.mu.Lock()
	defer c.mu.Unlock()
	store := Read()
	if digest := store.Digest(); digest != c.digest {
		c.digest, c.pool = digest, store.Pool()
	}
	return c.pool
}

// Pool parses the certificates. The result is never nil.
func (s Store) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	for _, content := range s {
		pool.AppendCertsFromPEM(content)
	}
	return pool
}
