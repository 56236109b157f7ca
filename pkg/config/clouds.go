package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v2"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
	"github.com/nova-evac/nova-evac/pkg/util/suggest"
)

// cloudEntry is one cloud in clouds.yaml, secure.yaml or clouds-public.yaml. Dashes in its keys are normalized to
// underscores.
type cloudEntry struct {
	// values holds the values by key. Keys of the auth section, which holds the credentials, start with authPrefix.
	// openstacksdk also accepts credentials outside that section.
	values map[string]scalar
	// regions are the cloud's regions, which may override values.
	regions []region
	// err is why the entry could not be parsed. It matters only if the entry is used.
	err error
}

const authPrefix = "auth."

// region is an element of an entry's regions list.
type region struct {
	name      string
	overrides cloudEntry
}

// UnmarshalYAML accepts a name, or a mapping with a name and values. It ignores anything else.
func (r *region) UnmarshalYAML(unmarshal func(any) error) error {
	if unmarshal(&r.name) == nil {
		return nil
	}
	var raw struct {
		Name   string     `yaml:"name"`
		Values cloudEntry `yaml:"values"`
	}
	if unmarshal(&raw) == nil {
		r.name, r.overrides = raw.Name, raw.Values
	}
	return nil
}

// forRegion returns the entry with a region's overrides applied. The region is the first of names that is not empty, or
// else the entry's first region, as in openstacksdk (_get_region in openstack/config/loader.py).
func (e cloudEntry) forRegion(names ...string) (cloudEntry, error) {
	if len(e.regions) == 0 {
		return e, nil
	}
	var known []string
	hasOverrides := false
	name := cmp.Or(append(names, e.regions[0].name)...)
	for _, r := range e.regions {
		if r.name == name {
			merged := r.overrides.overlaidOn(e)
			merged.values["region_name"] = scalar{text: name}
			return merged, nil
		}
		known = append(known, r.name)
		hasOverrides = hasOverrides || len(r.overrides.values) > 0
	}
	if !hasOverrides { // Keystone's catalog decides whether the region exists
		return e, nil
	}
	return e, fmt.Errorf("region %s is not among its regions %s: correct region_name",
		name, strings.Join(known, ", "))
}

// scalar is a value exactly as written in the file, so that a numeric password remains a string. notScalar is true if
// the file has a list or a mapping instead.
type scalar struct {
	text      string
	notScalar bool
}

// UnmarshalYAML never fails, since the value may never be used.
func (v *scalar) UnmarshalYAML(unmarshal func(any) error) error {
	v.notScalar = unmarshal(&v.text) != nil
	return nil
}

// UnmarshalYAML stores any error in the entry. It ignores a regions key that is not a list.
func (e *cloudEntry) UnmarshalYAML(unmarshal func(any) error) error {
	var raw struct {
		Auth map[string]scalar `yaml:"auth"`
		Rest map[string]scalar `yaml:",inline"`
	}
	e.err = unmarshal(&raw)
	e.values = map[string]scalar{}
	for key, v := range raw.Rest {
		e.values[underscored(key)] = v
	}
	for key, v := range raw.Auth {
		e.values[authPrefix+underscored(key)] = v
	}
	var list struct{ Regions []region }
	if unmarshal(&list) == nil {
		e.regions = list.Regions
	}
	return nil
}

func underscored(key string) string { return strings.ReplaceAll(key, "-", "_") }

// overlaidOn merges e with base. The values of e take precedence.
func (e cloudEntry) overlaidOn(base cloudEntry) cloudEntry {
	values := map[string]scalar{}
	maps.Copy(values, base.values)
	maps.Copy(values, e.values)
	regions := e.regions
	if regions == nil {
		regions = base.regions
	}
	return cloudEntry{values, regions, cmp.Or(e.err, base.err)}
}

// get returns the value of the first key that is set. The auth section takes precedence.
func (e cloudEntry) get(keys ...string) (string, error) {
	for _, prefix := range []string{authPrefix, ""} {
		for _, key := range keys {
			switch v := e.values[prefix+key]; {
			case v.notScalar:
				return "", fmt.Errorf("%s is a list or a mapping: expected a single value", key)
			case v.text != "":
				return v.text, nil
			}
		}
	}
	return "", nil
}

// parameters returns the entry's values by parameter name.
func (e cloudEntry) parameters() (map[string]string, error) {
	var problems []error
	get := func(keys ...string) string {
		text, err := e.get(keys...)
		if err != nil {
			problems = append(problems, err)
		}
		return text
	}
	found := map[string]string{}
	for _, p := range parameters {
		if text := p.trim(get(p.Clouds...)); text != "" {
			found[p.Name] = text
		}
	}
	// domain_name and domain_id apply to both domains. default_domain is the ID for those that are still unset.
	for _, domain := range []string{"user_domain", "project_domain"} {
		if found[domain] != "" || found[domain+"_id"] != "" {
			continue
		}
		found[domain], found[domain+"_id"] = get("domain_name"), get("domain_id")
		if found[domain] == "" && found[domain+"_id"] == "" {
			found[domain+"_id"] = get("default_domain")
		}
	}
	// verify is the inverse of insecure. If insecure is true, it wins.
	verify := get("verify")
	on, err := Parameter{Name: "verify"}.parseBool(verify)
	if err != nil {
		problems = append(problems, err)
	}
	insecure, _ := Parameter{}.parseBool(found["insecure"])
	if verify != "" && !insecure {
		found["insecure"] = strconv.FormatBool(!on)
	}
	maps.DeleteFunc(found, func(_, text string) bool { return text == "" })
	return found, errors.Join(problems...)
}

// loadCloud returns the parameters of one entry of clouds.yaml. secure.yaml overrides them, and the entry's profile
// supplies defaults. region may be empty. The files are found and read as in openstacksdk.
//
// gophercloud's clouds.Parse is not suitable: one malformed entry makes it fail for every cloud, it panics on an entry
// without `auth`, it mixes OS_REGION_NAME and OS_INTERFACE into every cloud, and it does not know the older spellings.
func loadCloud(name, region string, sources Sources) (found map[string]string, warnings []string, err error) {
	fail := func(err error) (map[string]string, []string, error) {
		return nil, warnings, safefile.Errorf("cloud %s: %w", name, err)
	}
	path, entries, err := sources.readClouds("clouds", "OS_CLIENT_CONFIG_FILE", "")
	if err != nil {
		return fail(err)
	}
	e, ok := entries[name]
	if !ok {
		hint := suggest.Hint(suggest.Closest(name, slices.Collect(maps.Keys(entries))))
		return fail(fmt.Errorf("there is no such entry in %s%s", path, hint))
	}
	siblingDir := filepath.Dir(path)
	securePath, entries, err := sources.readClouds("secure", "OS_CLIENT_SECURE_FILE", siblingDir)
	if err != nil {
		return fail(err)
	}
	if secure, ok := entries[name]; ok {
		if secure.err != nil {
			return fail(fmt.Errorf("%s: %w", securePath, redactValues(secure.err)))
		}
		e = secure.overlaidOn(e)
	}
	profile, err := e.get("profile", "cloud")
	if err != nil {
		return fail(fmt.Errorf("%s: %w", path, err))
	}
	if profile != "" {
		_, entries, err := sources.readClouds("clouds-public", "OS_CLIENT_VENDOR_FILE", siblingDir)
		if err != nil {
			return fail(err)
		}
		public, ok := entries[profile]
		if !ok {
			warnings = append(warnings, fmt.Sprintf("cloud %s: its profile %s was not found in any "+
				"clouds-public.yaml, and is ignored: add auth_url and the other settings to the entry", name, profile))
		}
		e = e.overlaidOn(public)
	}
	if e.err != nil {
		return fail(fmt.Errorf("%s: %w", path, redactValues(e.err)))
	}
	entryRegion, _ := e.get("region_name") // e.parameters reports the error
	if e, err = e.forRegion(region, entryRegion); err != nil {
		return fail(fmt.Errorf("%s: %w", path, err))
	}
	if found, err = e.parameters(); err != nil {
		return fail(fmt.Errorf("%s: %w", path, err))
	}
	return found, warnings, nil
}

// readClouds finds the file with the given base name, and reads its entries. variable is the environment variable that
// may name the file. If siblingDir is set, it is searched first, and the file is optional.
func (s Sources) readClouds(name, variable, siblingDir string) (path string, entries map[string]cloudEntry, err error) {
	path, err = s.findClouds(name, variable, siblingDir)
	switch {
	case err != nil && siblingDir != "":
		return "", nil, nil
	case err != nil:
		return "", nil, err
	}
	text, err := safefile.Read(path)
	if err != nil {
		return path, nil, err
	}
	var file struct {
		Clouds map[string]cloudEntry `yaml:"clouds"`
		Public map[string]cloudEntry `yaml:"public-clouds"`
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		return path, nil, fmt.Errorf("%s: %w%s", path, redactValues(err), tabHint(text))
	}
	if file.Public != nil {
		return path, file.Public, nil
	}
	return path, file.Clouds, nil
}

// findClouds returns the path in variable, or else searches siblingDir and then openstacksdk's directories
// (CONFIG_FILES in openstack/config/loader.py).
func (s Sources) findClouds(name, variable, siblingDir string) (string, error) {
	if path := strings.TrimSpace(s.env(variable)); path != "" {
		return s.expandPath(path), nil
	}
	dirs := s.CloudsDirs
	if dirs == nil {
		if s.Env != nil {
			dirs = append(dirs, ".")
			if home := s.env("XDG_CONFIG_HOME"); home != "" {
				dirs = append(dirs, filepath.Join(home, "openstack"))
			} else if home := s.env("HOME"); home != "" {
				dirs = append(dirs, filepath.Join(home, ".config", "openstack"))
			}
		}
		dirs = append(dirs, "/etc/openstack")
	}
	if siblingDir != "" && !slices.Contains(dirs, siblingDir) {
		dirs = append([]string{siblingDir}, dirs...)
	}
	for _, dir := range dirs {
		for _, suffix := range []string{".yaml", ".yml", ".json"} { // JSON is YAML
			path := filepath.Join(dir, name+suffix)
			// An unreadable file counts as found, so that the error names it.
			if _, err := os.Stat(path); err == nil || errors.Is(err, fs.ErrPermission) {
				return path, nil
			}
		}
	}
	return "", fmt.Errorf("no %s.yaml in %s", name, strings.Join(dirs, ", "))
}

// tabHint returns the end of a message that names the first line of a YAML file that is indented with a tab, or "".
func tabHint(text []byte) string {
	for n, line := range strings.Split(string(text), "\n") {
		if strings.HasPrefix(strings.TrimLeft(line, " "), "\t") {
			return fmt.Sprintf("; line %d is indented with a tab, and YAML allows only spaces", n+1)
		}
	}
	return ""
}

var quotedValue = regexp.MustCompile("`[^`]*`")

// redactValues removes the values that a YAML error quotes, since one of them may be a misplaced password.
func redactValues(err error) error {
	return errors.New(strings.Join(strings.Fields(quotedValue.ReplaceAllString(err.Error(), "`***`")), " "))
}
