package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// SecretsDir is where cibsecret keeps the values of secret parameters.
const SecretsDir = tools.SecretsDir

// Resource holds the parameters of the cluster's own nova-evacuate resource, under their canonical names. It is zero if
// the cluster has no such resource.
type Resource struct {
	Parameters map[string]string
	// Unreadable holds the cause for each parameter whose value is unavailable here. The other parameters still apply.
	Unreadable map[string]error
	// IsOlder is true if the resource's type is NovaEvacuate, which has other defaults.
	IsOlder bool
}

// UnreadableResource returns the Resource of a cluster whose configuration cannot be read.
func UnreadableResource(cause error) Resource {
	r := Resource{Unreadable: map[string]error{}}
	for _, p := range parameters {
		r.Unreadable[p.Name] = cause
	}
	return r
}

// FromResource reads the cluster's own nova-evacuate resource, or else an older NovaEvacuate. If there are several, the
// parameters in which they differ count as unreadable, because choosing one would be a guess. secretsDir is SecretsDir,
// except in tests.
func FromResource(c cib.Config, secretsDir string) Resource {
	for _, kind := range []string{"nova-evacuate", "NovaEvacuate"} {
		resources := c.OfType(kind)
		if len(resources) == 0 {
			continue
		}
		r := readResource(resources[0], secretsDir)
		r.IsOlder = kind == "NovaEvacuate"
		for _, primitive := range resources[1:] {
			other := readResource(primitive, secretsDir)
			for _, p := range parameters {
				if other.Parameters[p.Name] != r.Parameters[p.Name] || other.Unreadable[p.Name] != nil {
					delete(r.Parameters, p.Name)
					r.Unreadable[p.Name] = fmt.Errorf("the cluster has several %s resources (%s), which differ",
						kind, strings.Join(cib.IDs(resources), ", "))
				}
			}
		}
		return r
	}
	return Resource{}
}

func readResource(primitive cib.Primitive, secretsDir string) Resource {
	values, unreadable := maps.Clone(primitive.Parameters), map[string]error{}
	for spelling, value := range values {
		name, known := canonicalNames[strings.ReplaceAll(spelling, "-", "_")]
		if !known || value != tools.SecretPlaceholder {
			continue
		}
		var err error
		values[spelling], err = tools.ReadSecret(secretsDir, primitive.ID, spelling)
		if err != nil {
			unreadable[name] = err
		}
	}
	return Resource{Parameters: Canonicalize(values), Unreadable: unreadable}
}

// isLogin reports whether p is part of the cloud's address or credentials. All other parameters are settings.
func (p Parameter) isLogin() bool { return p.Env != nil || p.Name == "password_file" }

// login returns the resource's credentials. It returns an error if one is unreadable and not overridden by given.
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
		if cause := r.Unreadable[p.Name]; cause != nil && err == nil && !isOverridden(p.Name, given) {
			err = fmt.Errorf("%w; give the credentials with OS_* variables, or select the cloud with --cloud", cause)
		}
	}
	return selectAuthType(login), err
}

// settings returns the resource without its credentials, and without the parameters in given. An option with an empty
// value therefore selects the default.
func (r Resource) settings(given map[string]string) Resource {
	settings := Resource{Parameters: map[string]string{}, Unreadable: map[string]error{}}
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

// ResolveSecrets returns the parameters of a resource, with its CIB secrets read from secretsDir.
func ResolveSecrets(resource cib.Primitive, secretsDir string) (map[string]string, error) {
	resolved := map[string]string{}
	for name, value := range resource.Parameters {
		if value == tools.SecretPlaceholder {
			secret, err := tools.ReadSecret(secretsDir, resource.ID, name)
			if err != nil {
				return nil, err
			}
			value = secret
		}
		resolved[name] = value
	}
	return resolved, nil
}

// Policy lists the groups and individual parameters that govern an evacuation.
var Policy = []string{"domain", "api_timeout", Planning, Evacuation}

// UnknownPolicyError means that parameters of Policy have their defaults only because their values in the cluster's
// resource are unreadable or invalid. An evacuation with those defaults might destroy disks that the resource protects.
type UnknownPolicyError struct {
	// Parameters are in table order. Cause applies to the first.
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
