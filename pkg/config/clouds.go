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

	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// cloudEntry is one cloud of clouds.yaml, secure.yaml or clouds-public.yaml. Its keys have
// underscores, even if the file has dashes.
type cloudEntry struct {
	// values has the texts by key. A key inside auth, where credentials are,
	// begins with inAuth: openstacksdk takes credentials outside of auth, too.
	values map[string]value
	// regions are those of the cloud, which may have values of their own.
	regions []region
	// err is why the entry could not be read. It matters only if somebody needs the entry.
	err error
}

const inAuth = "auth."

// region is one of an entry's list of regions, with the values that are its own.
type region struct {
	name string
	own  cloudEntry
}

// UnmarshalYAML reads a name, or a mapping with a name and values. It ignores anything else.
func (r *region) UnmarshalYAML(unmarshal func(any) error) error {
	if unmarshal(&r.name) == nil {
		return nil
	}
	var shape struct {
		Name   string     `yaml:"name"`
		Values cloudEntry `yaml:"values"`
	}
	if unmarshal(&shape) == nil {
		r.name, r.own = shape.Name, shape.Values
	}
	return nil
}

// ofRegion gives the entry with the region's values over its own. The region is the first name that is not empty, or
// else the first of the entry, as in openstacksdk (_get_region in openstack/config/loader.py).
func (e cloudEntry) ofRegion(names ...string) (cloudEntry, error) {
	if len(e.regions) == 0 {
		return e, nil
	}
	var known []string
	special := false
	name := cmp.Or(append(names, e.regions[0].name)...)
	for _, r := range e.regions {
		if r.name == name {
			merged := r.own.over(e)
			merged.values["region_name"] = value{text: name}
			return merged, nil
		}
		known = append(known, r.name)
		special = special || len(r.own.values) > 0
	}
	if !special { // Keystone's catalogue says whether there is such a region
		return e, nil
	}
	return e, fmt.Errorf("region %s is not among its regions %s: correct region_name",
		name, strings.Join(known, ", "))
}

// value is a key's text as it stands in the file: a password of digits stays a text. odd is true for a list or a
// mapping.
type value struct {
	text string
	odd  bool
}

// UnmarshalYAML never fails, since nobody may need the value.
func (v *value) UnmarshalYAML(unmarshal func(any) error) error {
	v.odd = unmarshal(&v.text) != nil
	return nil
}

// UnmarshalYAML keeps the error with the entry. Regions that are no list are ignored.
func (e *cloudEntry) UnmarshalYAML(unmarshal func(any) error) error {
	var shape struct {
		Auth map[string]value `yaml:"auth"`
		Rest map[string]value `yaml:",inline"`
	}
	e.err = unmarshal(&shape)
	e.values = map[string]value{}
	for key, v := range shape.Rest {
		e.values[underscored(key)] = v
	}
	for key, v := range shape.Auth {
		e.values[inAuth+underscored(key)] = v
	}
	var more struct{ Regions []region }
	if unmarshal(&more) == nil {
		e.regions = more.Regions
	}
	return nil
}

func underscored(key string) string { return strings.ReplaceAll(key, "-", "_") }

// over lays an entry over a weaker one.
func (e cloudEntry) over(weaker cloudEntry) cloudEntry {
	values := map[string]value{}
	maps.Copy(values, weaker.values)
	maps.Copy(values, e.values)
	regions := e.regions
	if regions == nil {
		regions = weaker.regions
	}
	return cloudEntry{values, regions, cmp.Or(e.err, weaker.err)}
}

// get gives the text of the first key that is there. It looks into auth first.
func (e cloudEntry) get(keys ...string) (string, error) {
	for _, in := range []string{inAuth, ""} {
		for _, key := range keys {
			switch v := e.values[in+key]; {
			case v.odd:
				return "", fmt.Errorf("%s is a list or a mapping: expected a single value", key)
			case v.text != "":
				return v.text, nil
			}
		}
	}
	return "", nil
}

// parameters gives the values of an entry by the names of the parameters.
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
		if text := get(p.Clouds...); text != "" {
			found[p.Name] = text
		}
	}
	// domain_name and domain_id stand for both domains. default_domain is an id for those
	// that are still missing.
	for _, of := range []string{"user_domain", "project_domain"} {
		if found[of] != "" || found[of+"_id"] != "" {
			continue
		}
		found[of], found[of+"_id"] = get("domain_name"), get("domain_id")
		if found[of] == "" && found[of+"_id"] == "" {
			found[of+"_id"] = get("default_domain")
		}
	}
	// verify is the contrary of insecure. insecure counts if it is yes.
	verify := get("verify")
	on, err := Parameter{Name: "verify"}.yesNo(verify)
	if err != nil {
		problems = append(problems, err)
	}
	insecure, _ := Parameter{}.yesNo(found["insecure"])
	if verify != "" && !insecure {
		found["insecure"] = strconv.FormatBool(!on)
	}
	maps.DeleteFunc(found, func(_, text string) bool { return text == "" })
	return found, errors.Join(problems...)
}

// fromClouds gives the parameters of one entry of clouds.yaml, with secure.yaml over it and its profile under it.
// region may be empty. It finds and reads the files as openstacksdk does.
//
// gophercloud's clouds.Parse would not do: it fails for every cloud on one odd entry, panics on
// an entry without `auth`, mixes OS_REGION_NAME and OS_INTERFACE into every cloud, and does
// not know the older spellings.
func fromClouds(name, region string, from Sources) (found map[string]string, warnings []string, err error) {
	fail := func(err error) (map[string]string, []string, error) {
		return nil, warnings, safefile.Errorf("cloud %s: %w", name, err)
	}
	path, entries, err := from.readClouds("clouds", "OS_CLIENT_CONFIG_FILE", "")
	if err != nil {
		return fail(err)
	}
	e, ok := entries[name]
	if !ok {
		return fail(fmt.Errorf("there is no such entry in %s", path))
	}
	beside := filepath.Dir(path)
	secret, entries, err := from.readClouds("secure", "OS_CLIENT_SECURE_FILE", beside)
	if err != nil {
		return fail(err)
	}
	if secure, ok := entries[name]; ok {
		if secure.err != nil {
			return fail(fmt.Errorf("%s: %w", secret, masked(secure.err)))
		}
		e = secure.over(e)
	}
	profile, err := e.get("profile", "cloud")
	if err != nil {
		return fail(fmt.Errorf("%s: %w", path, err))
	}
	if profile != "" {
		_, entries, err := from.readClouds("clouds-public", "OS_CLIENT_VENDOR_FILE", beside)
		if err != nil {
			return fail(err)
		}
		public, ok := entries[profile]
		if !ok {
			warnings = append(warnings, fmt.Sprintf("cloud %s: its profile %s was not found in any "+
				"clouds-public.yaml, and is ignored: add auth_url and the other settings to the entry", name, profile))
		}
		e = e.over(public)
	}
	if e.err != nil {
		return fail(fmt.Errorf("%s: %w", path, masked(e.err)))
	}
	own, _ := e.get("region_name") // parameters gives its error
	if e, err = e.ofRegion(region, own); err != nil {
		return fail(fmt.Errorf("%s: %w", path, err))
	}
	if found, err = e.parameters(); err != nil {
		return fail(fmt.Errorf("%s: %w", path, err))
	}
	return found, warnings, nil
}

// readClouds finds a file by its name without the suffix, and reads its entries. variable is the environment variable
// that may name the file. beside is a directory to look in first. With it, the file need not be there.
func (s Sources) readClouds(name, variable, beside string) (path string, entries map[string]cloudEntry, err error) {
	switch path, err = s.findClouds(name, variable, beside); {
	case err != nil && beside != "":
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
		return path, nil, fmt.Errorf("%s: %w", path, masked(err))
	}
	if file.Public != nil {
		return path, file.Public, nil
	}
	return path, file.Clouds, nil
}

// findClouds looks beside another file, then where openstacksdk looks (CONFIG_FILES in openstack/config/loader.py).
func (s Sources) findClouds(name, variable, beside string) (string, error) {
	if path := s.env(variable); path != "" {
		return s.expand(path), nil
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
	if beside != "" && !slices.Contains(dirs, beside) {
		dirs = append([]string{beside}, dirs...)
	}
	for _, dir := range dirs {
		for _, suffix := range []string{".yaml", ".yml", ".json"} { // JSON is YAML
			path := filepath.Join(dir, name+suffix)
			// A file that is there and may not be read is found, so that the error names it.
			if _, err := os.Stat(path); err == nil || errors.Is(err, fs.ErrPermission) {
				return path, nil
			}
		}
	}
	return "", fmt.Errorf("no %s.yaml in %s", name, strings.Join(dirs, ", "))
}

var quoted = regexp.MustCompile("`[^`]*`")

// masked removes the values that an error of the YAML reader quotes: one may be a password in
// the wrong place.
func masked(err error) error {
	return errors.New(strings.Join(strings.Fields(quoted.ReplaceAllString(err.Error(), "`***`")), " "))
}
