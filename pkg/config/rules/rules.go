package rules

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// List is an ordered list of instance rules. The first matching rule applies. An instance that matches no rule is
// evacuated, unless it is an amphora.
type List []Rule

// Rule assigns an action to the instances that match a selector, written "ACTION WHAT:NAME=VALUE".
type Rule struct {
	// Action is Evacuate, Leave, Stopped, Restart or Watch.
	Action string
	// What is the subject that the selector tests, such as "metadata", "tag" or "flavor".
	What string
	// Name is the selector's operand: a metadata key, a tag, a project ID or a name pattern. Value is the value that
	// the key must have. It is empty if the subject takes no value, or if Name is the name of a flavor or aggregate.
	Name, Value string
}

// All is the subject that matches every instance.
const All = "all"

// subject is a property that a rule can test. Exactly one of byServer and byFacts is set.
type subject struct {
	name string
	// forms are the valid syntaxes after the colon, as listed in the manual and in parse errors.
	forms []string
	// byServer reports whether a rule matches, using only the instance. Tier rules are limited to such subjects.
	byServer func(Rule, nova.Server) bool
	// byFacts reports whether a rule matches, using facts about the host or the image. The instance waits until
	// those facts are known.
	byFacts func(Rule, nova.Server, *facts) bool
}

// subjects lists every subject. The flavor needs no query, as Nova keeps a copy of it with each instance.
var subjects = []subject{
	{name: "metadata", forms: []string{"KEY=VALUE"},
		byServer: func(r Rule, s nova.Server) bool { return r.hasValue(s.Metadata) }},
	{name: "tag", forms: []string{"TAG"},
		byServer: func(r Rule, s nova.Server) bool { return slices.Contains(s.Tags, r.Name) }},
	{name: "name", forms: []string{"PATTERN"},
		byServer: func(r Rule, s nova.Server) bool { return matchGlob(r.Name, s.Name) }},
	{name: "project", forms: []string{"ID"}, byServer: func(r Rule, s nova.Server) bool { return s.Project == r.Name }},
	{name: "flavor", forms: []string{"NAME", "SPEC=VALUE"},
		byServer: func(r Rule, s nova.Server) bool { return r.named(s.Flavor, s.ExtraSpecs) }},
	{name: "aggregate", forms: []string{"NAME", "KEY=VALUE"}, byFacts: func(r Rule, _ nova.Server, f *facts) bool {
		return slices.ContainsFunc(f.aggregates(), func(a nova.Aggregate) bool { return r.named(a.Name, a.Metadata) })
	}},
	{name: "zone", forms: []string{"NAME"},
		byFacts: func(r Rule, _ nova.Server, f *facts) bool { return f.host.Zone == r.Name }},
	{name: "image", forms: []string{"TAG", "PROPERTY=VALUE"}, byFacts: func(r Rule, s nova.Server, f *facts) bool {
		i := f.image(s)
		return r.Value == "" && slices.Contains(i.Tags, r.Name) || r.Value != "" && r.hasValue(i.Properties)
	}},
	{name: All, byServer: func(Rule, nova.Server) bool { return true }},
}

// findSubject returns the subject with the given name.
func findSubject(name string) (subject, bool) {
	at := slices.IndexFunc(subjects, func(s subject) bool { return s.name == name })
	if at < 0 {
		return subject{}, false
	}
	return subjects[at], true
}

// formatForms returns the valid syntaxes of the subjects as a comma-separated list.
func formatForms(all []subject) string {
	var forms []string
	for _, s := range all {
		for _, form := range s.forms {
			forms = append(forms, s.name+":"+form)
		}
		if s.forms == nil {
			forms = append(forms, s.name)
		}
	}
	return strings.Join(forms, ", ")
}

// Fact identifies an input of the rules that must be fetched from Nova or Glance.
type Fact int

const (
	// Nothing means that no fact is missing.
	Nothing Fact = iota
	// Aggregates are the aggregates of the host.
	Aggregates
	// Image is the image from which the instance was booted.
	Image
	// RootDisk is whether the root disk of an instance with an image and volumes is one of the volumes.
	RootDisk
)

// facts gives rules their only access to the host and the image. If a rule reads a fact that is not known, missing
// is set, and the rule's result is meaningless.
type facts struct {
	host    HostFacts
	missing Fact
}

func (f *facts) aggregates() []nova.Aggregate {
	if !f.host.HasAggregates {
		f.missing = Aggregates
	}
	return f.host.Aggregates
}

// image returns the image from which an instance was booted. An instance that was booted from a volume has none.
func (f *facts) image(s nova.Server) nova.Image {
	image, known := f.host.Images[s.Image]
	if s.Image != "" && !known {
		f.missing = Image
	}
	return image
}

// matchGlob reports whether name matches a shell pattern. A name is not a path, so * also matches a slash.
func matchGlob(pattern, name string) bool {
	noSlash := strings.NewReplacer("/", "\x00")
	ok, err := path.Match(noSlash.Replace(pattern), noSlash.Replace(name))
	return ok && err == nil
}

// hasValue reports whether metadata has the rule's key and value. The value is case-insensitive, because people
// write True.
func (r Rule) hasValue(metadata map[string]string) bool {
	value, ok := metadata[r.Name]
	return ok && strings.EqualFold(value, r.Value)
}

// named reports whether name equals the rule's Name or, if the rule has a Value, whether metadata has that key and
// value.
func (r Rule) named(name string, metadata map[string]string) bool {
	if r.Value == "" {
		return name == r.Name
	}
	return r.hasValue(metadata)
}

// String returns the rule in the syntax that Parse accepts.
func (r Rule) String() string {
	text := r.Action + " " + r.What
	if r.Name != "" {
		text += ":" + r.Name
	}
	if r.Value != "" {
		text += "=" + r.Value
	}
	return text
}

// Parse parses rules that commas or line breaks separate, such as "leave name:amphora-*, evacuate all". The error
// quotes the invalid rule.
func Parse(text string) (List, error) { return parseAll(text, parse) }

func parse(text string) (Rule, error) { return parseWith(text, Evacuate, Leave, Stopped) }

// parseWith parses a rule that has one of the given actions, of which there are at least two.
func parseWith(text string, actions ...string) (Rule, error) {
	action, selector, _ := strings.Cut(text, " ")
	what, name, _ := strings.Cut(strings.TrimSpace(selector), ":")
	r := Rule{Action: strings.ToLower(action), What: strings.ToLower(what), Name: name}
	subject, known := findSubject(r.What)
	valued := func(form string) bool { return strings.Contains(form, "=") }
	switch {
	case !slices.Contains(actions, r.Action):
		last := len(actions) - 1
		return r, fmt.Errorf("begin it with %s or %s", strings.Join(actions[:last], ", "), actions[last])
	case !known:
		return r, fmt.Errorf("give one of %s", formatForms(subjects))
	case subject.forms == nil && name != "":
		return r, fmt.Errorf("%s has nothing behind it", r.What)
	case subject.forms == nil:
		return r, nil
	case name == "":
		return r, fmt.Errorf("%s needs a colon, and a name behind it", r.What)
	}
	// In Nova, a key may contain colons, and a value may contain equals signs.
	if key, value, has := strings.Cut(name, "="); has && slices.ContainsFunc(subject.forms, valued) {
		r.Name, r.Value = key, value
	}
	if valued(subject.forms[0]) && r.Value == "" || r.Name == "" {
		return r, fmt.Errorf("%s needs KEY=VALUE", r.What)
	}
	if _, err := path.Match(r.Name, ""); r.What == "name" && err != nil {
		return r, fmt.Errorf("%q is no pattern: * is any text, ? one letter, [ab] one of some", r.Name)
	}
	return r, nil
}

// matches reports whether the rule's selector matches an instance.
func (r Rule) matches(s nova.Server, f *facts) bool {
	subject, _ := findSubject(r.What)
	if subject.byFacts != nil {
		return subject.byFacts(r, s, f)
	}
	return subject.byServer(r, s)
}

// first returns the first rule that matches an instance or needs a missing fact, or the zero Rule if there is none.
func (l List) first(s nova.Server, f *facts) Rule {
	at := slices.IndexFunc(l, func(r Rule) bool { return r.matches(s, f) || f.missing != Nothing })
	if at < 0 {
		return Rule{}
	}
	return l[at]
}

// MayStop reports whether a rule may leave an instance stopped, as far as that is known without facts about its host.
func (l List) MayStop(s nova.Server) bool {
	for _, r := range l {
		var unknown facts
		matches := r.matches(s, &unknown)
		if unknown.missing == Nothing && matches || unknown.missing != Nothing && r.Action == Stopped {
			return r.Action == Stopped
		}
	}
	return false
}

// Images reports whether any rule tests the image that an instance was booted from.
func (l List) Images() bool {
	return slices.ContainsFunc(l, func(r Rule) bool {
		var unknown facts
		r.matches(nova.Server{Image: "?"}, &unknown)
		return unknown.missing == Image
	})
}
