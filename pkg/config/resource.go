package config

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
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

// Resource holds the parameters of the cluster's own nova-evacuate resource, under their own names. It is zero if the
// cluster has no such resource.
type Resource struct {
	Parameters map[string]string
	// Unreadable has the cause for each parameter whose value is not known here. The others count regardless.
	Unreadable map[string]error
}

// UnreadableResource stands for the resource of a cluster whose configuration cannot be read.
func UnreadableResource(cause error) Resource {
	r := Resource{Unreadable: map[string]error{}}
	for _, p := range parameters {
		r.Unreadable[p.Name] = cause
	}
	return r
}

// FromResource reads the cluster's own nova-evacuate resource, or else an older NovaEvacuate. If there are several,
// the parameters in which they differ are unreadable: a choice between them would be a guess. secretsDir is SecretsDir,
// except in tests.
func FromResource(c cibconfig.Config, secretsDir string) Resource {
	for _, kind := range []string{"nova-evacuate", "NovaEvacuate"} {
		resources := c.OfType(kind)
		if len(resources) == 0 {
			continue
		}
		r := readResource(resources[0], secretsDir)
		for _, primitive := range resources[1:] {
			other := readResource(primitive, secretsDir)
			for _, p := range parameters {
				if other.Parameters[p.Name] != r.Parameters[p.Name] || other.Unreadable[p.Name] != nil {
					delete(r.Parameters, p.Name)
					r.Unreadable[p.Name] = fmt.Errorf("the cluster has several %s resources (%s), which differ",
						kind, strings.Join(cibconfig.IDs(resources), ", "))
				}
			}
		}
		return r
	}
	return Resource{}
}

func readResource(primitive cibconfig.Primitive, secretsDir string) Resource {
	values, unreadable := maps.Clone(primitive.Parameters), map[string]error{}
	for spelling, value := range values {
		name, ours := names[strings.ReplaceAll(spelling, "-", "_")]
		if !ours || value != secretValue {
			continue
		}
		var err error
		if values[spelling], err = readSecret(secretsDir, primitive.ID, spelling); err != nil {
			unreadable[name] = err
		}
	}
	return Resource{Parameters(values), unreadable}
}

// isLogin reports whether a parameter says where the cloud is, or who asks it. All others are settings.
func (p Parameter) isLogin() bool { return p.Env != nil || p.Name == "password_file" }

// login returns the resource's credentials. The error is about one that is unreadable, and that given does not replace.
func (r Resource) login(given map[string]string) (map[string]string, error) {
	login := map[string]string{}
	var err error
	for _, p := range parameters {
		if !p.isLogin() {
			continue
		}
		if value := r.Parameters[p.Name]; value != "" {
			login[p.Name] = value
		}
		if cause := r.Unreadable[p.Name]; cause != nil && err == nil && !hidden(p.Name, given) {
			err = fmt.Errorf("%w; give the credentials with OS_* variables, or select the cloud with --cloud", cause)
		}
	}
	return meant(login), err
}

// settings returns the resource without its credentials, and without the parameters that given names. So an option
// with an empty value selects the default.
func (r Resource) settings(given map[string]string) Resource {
	settings := Resource{map[string]string{}, map[string]error{}}
	for _, p := range parameters {
		switch _, replaced := given[p.Name]; {
		case replaced || p.isLogin():
		case r.Unreadable[p.Name] != nil:
			settings.Unreadable[p.Name] = r.Unreadable[p.Name]
		case r.Parameters[p.Name] != "":
			settings.Parameters[p.Name] = r.Parameters[p.Name]
		}
	}
	return settings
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

// Policy are the groups and single parameters that govern an evacuation.
var Policy = []string{"domain", "api_timeout", Planning, Evacuation}

// UnknownPolicyError says that parameters of Policy have their defaults only because the values of the cluster's
// resource are unreadable or invalid. An evacuation under them might destroy disks that the resource protects.
type UnknownPolicyError struct {
	// Parameters are in the order of the table. Cause is about the first.
	Parameters []Parameter
	Cause      error
}

func (e *UnknownPolicyError) Error() string {
	return "the evacuation policy of the cluster's resource is unknown: " + e.Cause.Error()
}

func (e *UnknownPolicyError) Unwrap() error { return e.Cause }

// unknownPolicy returns nil if all of r's policy is readable.
func (r Resource) unknownPolicy() *UnknownPolicyError {
	unknown := slices.DeleteFunc(Offered(Policy...), func(p Parameter) bool { return r.Unreadable[p.Name] == nil })
	if len(unknown) == 0 {
		return nil
	}
	return &UnknownPolicyError{unknown, r.Unreadable[unknown[0].Name]}
}
