package broker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

const (
	defaultSection = "DEFAULT"
	// maxReferenceDepth ends options that refer to one another in a circle.
	maxReferenceDepth = 8
)

type option struct{ section, name string }

// options are the contents of oslo.config files. General INI parsers disagree with oslo.config about "#", ";", quotes
// and backslashes, all of which occur in passwords. No error quotes the file, as any line may hold a secret.
type options map[option]string

// readOptions reads a file as Nova's --config-file does, or a directory as its --config-dir does.
func readOptions(path string) (options, error) {
	o := options{}
	entries, err := os.ReadDir(path)
	if err != nil {
		return o, o.read(path)
	}
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".conf") && !strings.HasPrefix(name, ".") {
			if err := o.read(filepath.Join(path, name)); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return o, nil
}

func (o options) read(path string) error {
	text, err := safefile.Read(path)
	if pathErr, ok := errors.AsType[*os.PathError](err); ok {
		return pathErr.Err // the caller names the file
	} else if err != nil {
		return err
	}
	return o.parse(string(text))
}

var lineBreak = regexp.MustCompile(`\r\n?|\n`)

// parse follows oslo_config/iniparser.py. The last value of an option counts.
func (o options) parse(text string) error {
	var section string
	var last option // which an indented line continues
	for i, line := range lineBreak.Split(text, -1) {
		content := strings.TrimSpace(line)
		indented := content != "" && (line[0] == ' ' || line[0] == '\t')
		if !indented {
			last = option{}
		}
		switch separator := strings.IndexAny(content, "=:"); {
		case indented && last.name == "":
			return fmt.Errorf("line %d is indented, but continues no option", i+1)
		case indented:
			o[last] += "\n" + content
		case content == "" || content[0] == '#' || content[0] == ';':
		case content[0] == '[' && len(content) > 2 && strings.HasSuffix(content, "]"):
			if section = content[1 : len(content)-1]; section != defaultSection {
				section = strings.ToLower(section)
			}
		case content[0] == '[' || separator < 1:
			return fmt.Errorf("line %d is neither [section] nor name = value", i+1)
		case section == "":
			return fmt.Errorf("line %d is outside a section: begin the file with [DEFAULT]", i+1)
		default:
			last = option{section, strings.TrimSpace(content[:separator])}
			o[last] = unquote(strings.TrimSpace(content[separator+1:]))
		}
	}
	return nil
}

func unquote(value string) string {
	if last := len(value) - 1; last > 0 && value[0] == value[last] && (value[0] == '"' || value[0] == '\'') {
		return value[1:last]
	}
	return value
}

// reference matches $$ and \$, which stand for a dollar sign, and $name, ${name} and ${section.name}.
var reference = regexp.MustCompile(`(?i)[$\\]\$|\$[_a-z][._a-z0-9]*|\$\{[_a-z][._a-z0-9]*\}`)

// statePath stands in for a state_path that the files do not set. Nova's own default is the directory of its Python
// modules, which packages replace with this one, some of them in a file of their own.
const statePath = "/var/lib/nova"

var (
	// errUnset does not name the option, because a stray $ is followed by a part of a password.
	errUnset = errors.New("refers with $ to an option that is not set here: set it, or write $$ for a dollar sign")
	// errMyIP: Nova's default is the machine's own address, which would give each controller another broker.
	errMyIP = errors.New("refers to $my_ip, which is not set here: set my_ip in [DEFAULT], or write the address")
)

// get returns an option with its references to other options replaced. It is empty if the option is not set.
func (o options) get(section, name string) (string, error) {
	value, err := o.expand(option{section, name}, maxReferenceDepth)
	if err != nil {
		return "", fmt.Errorf("%s %w", name, err)
	}
	return value, nil
}

func (o options) expand(of option, depth int) (value string, err error) {
	value = reference.ReplaceAllStringFunc(o[of], func(match string) (replacement string) {
		if match[1] == '$' {
			return "$"
		}
		switch other, set := o.resolve(of.section, strings.Trim(match, "${}")); {
		case err != nil:
		case set && depth > 0:
			replacement, err = o.expand(other, depth-1)
		case !set && other == option{defaultSection, "state_path"}:
			replacement = statePath
		case !set && other == option{defaultSection, "my_ip"}:
			err = errMyIP
		default:
			err = errUnset
		}
		return replacement
	})
	return value, err
}

// resolve finds the option that a reference within a section means, and reports whether it is set.
func (o options) resolve(section, name string) (meant option, set bool) {
	candidates := []option{{section, name}, {defaultSection, name}}
	if section, name, qualified := strings.Cut(name, "."); qualified {
		candidates = []option{{section, name}}
	}
	for _, meant = range candidates {
		if _, set = o[meant]; set {
			break
		}
	}
	return meant, set
}
