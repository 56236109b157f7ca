package tools

import (
	"crypto/md5"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// SecretsDir is where Pacemaker stores the values of secret parameters (cibsecret), one file each, under the resource's
// ID.
const SecretsDir = "/var/lib/pacemaker/lrm/secrets"

// SecretPlaceholder replaces the value of a secret in the CIB (Pacemaker, lib/pacemaker-internal's
// pcmk__substitute_secrets).
const SecretPlaceholder = "lrm://"

// ReadSecret returns the value that cibsecret keeps for a parameter. dir is SecretsDir, except in tests.
func ReadSecret(dir, resource, parameter string) (string, error) {
	if !filepath.IsLocal(resource) || !filepath.IsLocal(parameter) {
		return "", fmt.Errorf("%s of the resource %s: not a valid name for a CIB secret", parameter, resource)
	}
	text, err := safefile.Read(filepath.Join(dir, resource, parameter))
	if err != nil {
		return "", fmt.Errorf("%s of the resource %s is a CIB secret that cannot be read here (run this as root on a "+
			"cluster node): %w", parameter, resource, err)
	}
	// Pacemaker strips trailing white space, too.
	return strings.TrimRight(string(text), " \t\r\n"), nil
}

// ReadVerifiedSecret is like ReadSecret, but refuses a value that does not match its checksum, as the fencer does.
func ReadVerifiedSecret(dir, resource, parameter string) (string, error) {
	value, err := ReadSecret(dir, resource, parameter)
	if err != nil {
		return "", err
	}
	sum, err := ReadSecret(dir, resource, parameter+".sign")
	if err != nil || !strings.EqualFold(sum, fmt.Sprintf("%x", md5.Sum([]byte(value)))) {
		return "", fmt.Errorf("%s of the resource %s is a CIB secret without a matching checksum", parameter, resource)
	}
	return value, nil
}
