// Package config gathers credentials and options, for the agents, the supervisor and the
// shell alike.
//
// A value comes from the first of these sources that has it:
//
//  1. Explicit values: flags of the shell, parameters of the OCF agent, lines on the
//     fence agent's standard input.
//  2. The OS_* variables of the environment, in the shell only, and only if no cloud
//     was named explicitly: stray variables do not change a cloud named with `cloud`.
//  3. The parameters of the cluster's own nova-evacuate resource. Its settings always
//     count: a sourced openrc must not switch off local_disks=leave. Its credentials
//     count only if neither 1 nor 2 says where the cloud is (no auth_url, no cloud).
//     Then 2 is left out altogether, so that a stray OS_PASSWORD does not mix with them.
//  4. The entry of clouds.yaml, with secure.yaml on top of it, that 1, 2 or 3 names.
//  5. The defaults of the table in parameters.go.
//
// So an explicit single value overrides the named cloud's (--cloud prod
// --region-name two), and with OS_CLOUD the other OS_* variables override the
// entry's, as they do for the openstack command.
//
// Two parameters may say the same thing in two ways. Then the stronger source counts: a
// project_name from above hides a project_id from below, a user and password hide an application
// credential. Within one source the id wins over the name. auth_type says whether the application
// credential or the password counts; without it, the application credential does.
//
// Errors about the files of this machine are a safefile.Error. So an agent can tell them from
// mistakes in the cluster's configuration.
package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker"
	"github.com/nova-evac/nova-evac/pkg/safefile"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// Secret is a password or the like; printed, logged or marshalled it is "***".
type Secret = nova.Secret

// Config is the configuration of a command or an agent. It can be logged: its secrets print
// as "***". The table in parameters.go says what each field means.
type Config struct {
	// Nova holds the cloud's address, the credentials, and how to connect.
	Nova nova.Options
	// Cloud is the name of the clouds.yaml entry that was used, empty for none.
	Cloud string
	// AuthType is one of auth_type's values, empty if none is given.
	AuthType string
	// PasswordFile is the file whose first line became Nova.Password, empty for none.
	PasswordFile string

	// Supervisor holds what an operator has chosen about the work of the supervisors.
	Supervisor supervisor.Settings
	// PowerOn is "evacuated" or powerOnNever.
	PowerOn string
	// BeforeEvacuation and AfterEvacuation are an operator's own commands, which may take
	// CommandTimeout.
	BeforeEvacuation, AfterEvacuation pacemaker.Line
	CommandTimeout                    time.Duration
	// TransportURLFiles have the addresses and credentials of the cells' RabbitMQ brokers.
	TransportURLFiles []string

	// Metrics, Webhook and WebhookSecretFile are empty for none.
	Metrics, Webhook, WebhookSecretFile string
	// Records is the path of a records file, empty for the cluster's CIB.
	Records  string
	StateDir string
	Verbose  bool

	// UnknownPolicy is nil unless the configuration lacks a part of the resource's policy. A command that would itself
	// evacuate must then refuse.
	UnknownPolicy *UnknownPolicyError
}

// powerOnNever is the value of power_on that leaves it to operators.
const powerOnNever = "never"

// Sources is where Load looks, besides clouds.yaml. An agent's sources go to its supervisor
// through a pipe with Encode and DecodeSources, never in argv or in the environment, where
// others can read them. The supervisor reads them again when a secret was changed.
type Sources struct {
	// Given are explicit parameters under any name that Parameters knows.
	Given map[string]string `json:"given"`
	// Env looks up an environment variable (os.Getenv); nil is no environment, and
	// then clouds.yaml is looked for in /etc/openstack only.
	Env func(name string) string `json:"-"`
	// Resource reads the cluster's own nova-evacuate resource, see FromResource; nil is no cluster.
	Resource func() Resource `json:"-"`
	// CloudsDirs are the directories to look for clouds.yaml in, instead of the usual
	// ones.
	CloudsDirs []string `json:"clouds_dirs,omitempty"`
}

func (s Sources) env(name string) string {
	if s.Env == nil {
		return ""
	}
	return s.Env(name)
}

// expand makes the path of a file absolute. ~ is the user's home directory.
func (s Sources) expand(path string) string {
	if rest, found := strings.CutPrefix(path, "~"); found && (rest == "" || rest[0] == '/') {
		home := s.env("HOME")
		if who, err := user.Current(); home == "" && err == nil {
			home = who.HomeDir
		}
		return filepath.Join(home, rest)
	}
	if absolute, err := filepath.Abs(path); path != "" && err == nil {
		return absolute
	}
	return path
}

// The kinds of login: names of auth_type.
const (
	authPassword              = "password"
	authApplicationCredential = "v3applicationcredential"
)

// meant removes from a source the credentials that its auth_type
// excludes: in the shell, variables of an earlier login may still be set.
func meant(source map[string]string) map[string]string {
	var excluded []string
	switch kind := strings.ToLower(source["auth_type"]); {
	case kind == authApplicationCredential && source["application_credential_id"] != "":
		excluded = []string{"username", "user_id", "password", "password_file", "application_credential_name"}
	case kind == authApplicationCredential:
		excluded = []string{"password", "password_file"}
	case strings.HasSuffix(kind, authPassword):
		excluded = []string{"application_credential_id", "application_credential_name", "application_credential_secret"}
	}
	for _, name := range excluded {
		delete(source, name)
	}
	return source
}

// Load puts the configuration together in the order of the package comment. The warnings are
// lines for the log. The error joins one line for each value that cannot be read. The Config
// holds all other values, so that a caller can join Validate's error to it.
func Load(from Sources) (cfg Config, warnings []string, err error) {
	layers, settings, err := from.layers()
	var entry map[string]string // of clouds.yaml
	above := merge(layers)
	if cloud := above["cloud"]; cloud != "" {
		var cloudErr error
		entry, warnings, cloudErr = fromClouds(cloud, above["region_name"], from)
		err = errors.Join(err, cloudErr)
		layers = append(layers, meant(entry))
	}
	values := merge(append(layers, texts(func(p Parameter) string { return p.Default })))
	cfg.Supervisor.Policy = evacuate.DefaultPolicy
	for _, p := range table(&cfg) {
		if p.into == nil {
			continue
		}
		text := values[p.Name]
		if p.Kind == File {
			text = from.expand(text)
		}
		bad := p.fill(text)
		if bad == nil {
			if warning := p.LimitWarning(text); warning != "" {
				warnings = append(warnings, warning)
			}
			continue
		}
		_ = p.fill(p.Default)    // a test reads every default
		if p.Name == "verbose" { // no fencing must ever fail on it
			warnings = append(warnings, bad.Error()+"; treated as no")
			continue
		}
		if settings.Parameters[p.Name] != "" { // it must not keep an operator from looking, or from disarming
			settings.Unreadable[p.Name] = bad
			warnings = append(warnings, "the cluster's resource is invalid: "+bad.Error())
			continue
		}
		if entry[p.Name] != "" && above[p.Name] == "" {
			bad = safefile.Errorf("cloud %s: %w", above["cloud"], bad)
		}
		err = errors.Join(err, bad)
	}
	for i, path := range cfg.TransportURLFiles {
		cfg.TransportURLFiles[i] = from.expand(path)
	}
	cfg.UnknownPolicy = settings.unknownPolicy()
	cfg.Nova.Renew = func() (nova.Options, error) {
		again, _, err := Load(from)
		return again.Nova, err
	}
	cfg.Supervisor.Domain = strings.Trim(cfg.Supervisor.Domain, ".")
	cfg.Supervisor.KeepOff = cfg.PowerOn == powerOnNever
	cfg.Supervisor.Policy.APITimeout = cfg.Nova.Timeout
	cfg.Nova.EndpointType, _ = nova.Endpoint(cfg.Nova.EndpointType) // one of the parameter's values
	if cfg.PasswordFile != "" {
		switch password, warning, fileErr := ReadSecret("password_file", cfg.PasswordFile); {
		case cfg.Nova.Password != "":
			warnings = append(warnings, "password_file "+cfg.PasswordFile+" is ignored: a password is also set")
			cfg.PasswordFile = ""
		case fileErr != nil:
			err = errors.Join(err, fileErr)
		default:
			cfg.Nova.Password = password
			if warning != "" {
				warnings = append(warnings, warning)
			}
		}
	}
	return cfg, warnings, err
}

// layers returns the sources without clouds.yaml and the defaults, the strongest first. settings is the part of the
// cluster's resource that is among them in any case.
func (from Sources) layers() (layers []map[string]string, settings Resource, err error) {
	given, env := meant(Parameters(from.Given)), meant(environment(from.env))
	var resource Resource
	if from.Resource != nil {
		resource = from.Resource()
	}
	var login map[string]string
	switch {
	case given["cloud"] != "":
		// The named cloud alone, see the package comment.
	case given["auth_url"] != "" || env["auth_url"] != "" || env["cloud"] != "" || from.Resource == nil:
		login = env
	default:
		login, err = resource.login(given)
	}
	settings = resource.settings(from.Given)
	return []map[string]string{given, login, settings.Parameters}, settings, err
}

// rivals are the parameters that say the same thing as another one, in another way.
var rivals = map[string][]string{
	"username":      {"user_id", "application_credential_id"},
	"user_id":       {"username", "application_credential_id"},
	"password":      {"password_file", "application_credential_id", "application_credential_name"},
	"password_file": {"password", "application_credential_id", "application_credential_name"},
	"application_credential_id": {"username", "user_id", "password", "password_file",
		"application_credential_name"},
	"application_credential_name":   {"password", "password_file", "application_credential_id"},
	"application_credential_secret": {"password", "password_file"},
	"auth_type": {"password", "password_file", "application_credential_id",
		"application_credential_name"},
	"project_name":      {"project_id"},
	"project_id":        {"project_name"},
	"user_domain":       {"user_domain_id"},
	"user_domain_id":    {"user_domain"},
	"project_domain":    {"project_domain_id"},
	"project_domain_id": {"project_domain"},
}

// hidden reports whether a stronger source has a parameter, or one of its rivals.
func hidden(name string, above map[string]string) bool {
	has := func(name string) bool { return above[name] != "" }
	return has(name) || slices.ContainsFunc(rivals[name], has)
}

// merge lays sources over one another, the strongest first.
func merge(layers []map[string]string) map[string]string {
	merged := map[string]string{}
	for _, layer := range layers {
		above := maps.Clone(merged)
		for name, value := range layer {
			if !hidden(name, above) {
				merged[name] = value
			}
		}
	}
	return merged
}

// Validate checks whether Nova could be asked with this configuration. It touches files
// (certificates) but not the network. The error joins one line for each problem: the
// parameter, the mistake, the remedy.
func (c Config) Validate() error {
	var problems []error
	missing := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	n := c.Nova
	if n.AuthURL == "" {
		missing("auth_url is missing: set Keystone's URL (auth_url or OS_AUTH_URL), or select an entry of " +
			"clouds.yaml (cloud or OS_CLOUD)")
	}
	byID, byName := n.ApplicationCredentialID != "", n.ApplicationCredentialName != ""
	switch {
	case byID || byName:
		if n.ApplicationCredentialSecret == "" {
			missing("application_credential_secret is missing: it is required with application_credential_id or " +
				"application_credential_name")
		}
		if !byID && n.Username == "" && n.UserID == "" {
			missing("username is missing: application_credential_name requires the user who owns the credential")
		}
	case c.AuthType == authApplicationCredential:
		missing("application_credential_id is missing: auth_type is %s", c.AuthType)
	default:
		if n.Username == "" && n.UserID == "" {
			missing("username is missing: set a user with the admin role (username or OS_USERNAME)")
		}
		if n.Password == "" && c.PasswordFile == "" { // Load has reported a file without a password
			missing("password is missing: set a file that contains it (password_file), or the password itself " +
				"(password or OS_PASSWORD)")
		}
		if n.ProjectName == "" && n.ProjectID == "" {
			missing("tenant_name is missing: set the project in which the user has the admin role (tenant_name, " +
				"project_name or OS_PROJECT_NAME)")
		}
	}
	if (n.ClientCert == "") != (n.ClientKey == "") {
		missing("cert and key must be set together")
	} else if n.AuthURL != "" {
		if _, err := nova.Connect(n); err != nil {
			problems = append(problems, err)
		}
	}
	err := errors.Join(problems...)
	if err != nil && c.Cloud != "" { // the entry in this node's clouds.yaml is at fault
		err = &safefile.Error{Err: err}
	}
	return err
}

// ReadSecret reads a secret from the first line of a file or a pipe. parameter is the name of the parameter that gives
// the path. The warning is about a file that everybody can read.
func ReadSecret(parameter, path string) (secret Secret, warning string, err error) {
	content, mode, err := safefile.ReadFileOrPipe(path)
	if err != nil {
		return "", "", safefile.Errorf("%s: %w", parameter, err)
	}
	line, _, _ := strings.Cut(string(content), "\n")
	line = strings.TrimSuffix(line, "\r")
	if line == "" {
		return "", "", safefile.Errorf("%s %s: the first line is empty: it must contain the secret", parameter, path)
	}
	if mode.IsRegular() && mode.Perm()&0o004 != 0 {
		warning = fmt.Sprintf("%s %s is world-readable: restrict it with chmod 600", parameter, path)
	}
	return Secret(line), warning, nil
}

// Encode writes the sources as one line of JSON, with the real secrets. Use
// it only on a pipe to a child process. It leaves out Env and Resource.
func (s Sources) Encode(w io.Writer) error {
	if err := json.NewEncoder(w).Encode(s); err != nil {
		return fmt.Errorf("pass the configuration to the supervisor: %w", err)
	}
	return nil
}

// DecodeSources reads Sources that Encode wrote.
func DecodeSources(r io.Reader) (s Sources, err error) {
	if err := json.NewDecoder(io.LimitReader(r, safefile.MaxSize)).Decode(&s); err != nil {
		return s, fmt.Errorf("read the configuration from the agent: %w", err)
	}
	return s, nil
}
