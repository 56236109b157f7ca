package config

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// SecretsDir is where Pacemaker keeps the values of parameters that are secrets
// (cibsecret), one file under the resource's id for each.
const SecretsDir = "/var/lib/pacemaker/lrm/secrets"

// secretValue stands in the CIB in place of a secret (Pacemaker, lib/pacemaker-internal's
// pcmk__substitute_secrets).
const secretValue = "lrm://"

// FromResource gives the parameters of the cluster's own nova-evacuate resource, or else of an older NovaEvacuate. It
// is nil if the cluster has neither. Two of the same type are an error: a choice between them would be a guess.
// secretsDir is SecretsDir, except in tests.
func FromResource(c cibconfig.Config, secretsDir string) (map[string]string, error) {
	for _, kind := range []string{"nova-evacuate", "NovaEvacuate"} {
		switch resources := c.OfType(kind); len(resources) {
		case 0:
		case 1:
			return Revealed(resources[0], secretsDir)
		default:
			return nil, fmt.Errorf("the cluster has several %s resources (%s): "+
				"select the cloud with auth_url or cloud", kind, strings.Join(cibconfig.IDs(resources), ", "))
		}
	}
	return nil, nil
}

// Revealed gives the parameters of a resource. It reads those that are CIB secrets from secretsDir.
func Revealed(resource cibconfig.Primitive, secretsDir string) (map[string]string, error) {
	revealed := map[string]string{}
	for name, value := range resource.Parameters {
		if value == secretValue {
			secret, err := readSecret(secretsDir, resource.ID, name)
			if err != nil {
				return nil, err
			}
			value = secret
		}
		revealed[name] = value
	}
	return revealed, nil
}

func readSecret(dir, resource, parameter string) (string, error) {
	if !filepath.IsLocal(resource) || !filepath.IsLocal(parameter) {
		return "", fmt.Errorf("%s of the resource %s: not a valid name for a CIB secret", parameter, resource)
	}
	text, err := safefile.Read(filepath.Join(dir, resource, parameter))
	if err != nil {
		return "", fmt.Errorf("%s of the resource %s is a CIB secret that cannot be read here (run this as root on a "+
			"cluster node): %w", parameter, resource, err)
	}
	// Pacemaker strips white space at the end too.
	return strings.TrimRight(string(text), " \t\r\n"), nil
}

// WithClusterPolicy returns s with those parameters of the cluster's resource that govern an evacuation, unless s gives
// them. They then apply whichever source has the credentials: a sourced openrc must not switch off local_disks=leave
// or before_evacuation. If the resource cannot be read, it returns s and the error.
func (s Sources) WithClusterPolicy() (Sources, error) {
	if s.Resource == nil {
		return s, nil
	}
	resource, err := s.Resource()
	if err != nil {
		return s, err
	}
	resource, s.Given = Parameters(resource), Parameters(s.Given)
	for _, p := range Offered("domain", "api_timeout", Planning, Evacuation) {
		if _, given := s.Given[p.Name]; !given && resource[p.Name] != "" {
			s.Given[p.Name] = resource[p.Name]
		}
	}
	return s, nil
}
