package rules

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// List is an operator's rules about instances. The first rule that
// fits an instance counts. An instance that no rule fits is evacuated.
type List []Rule

// Rule says what becomes of the instances that have a mark.
type Rule struct {
	// Action is Evacuate, Leave or Stopped.
	Action string
	// What is the name of a subject.
	What string
	// Name is the name of the mark: a key of metadata, a tag, a project's id, a pattern of names. Value
	// is the mark's value; empty: What has none, or Name is the name of a flavor or an aggregate.
	Name, Value string
}

// All fits every instance.
const All = "all"

// subject is something that a rule can look at. Either of or on is nil.
type subject struct {
	name string
	// forms are what can stand behind the colon. The manual and the errors for a wrong rule list them.
	forms []string
	// of reports whether a rule fits an instance, by the instance
	// alone. Rules about tiers can use only such a subject.
	of func(Rule, nova.Server) bool
	// on reports whether a rule fits, by facts about the host or
	// the image. While a fact is not known, the instance waits.
	on func(Rule, nova.Server, *facts) bool
}

// subjects are all subjects. Nova keeps a copy of the flavor with each instance.
var subjects = []subject{
	{name: "metadata", forms: []string{"KEY=VALUE"}, of: func(r Rule, s nova.Server) bool { return r.value(s.Metadata) }},
	{name: "tag", forms: []string{"TAG"}, of: func(r Rule, s nova.Server) bool { return slices.Contains(s.Tags, r.Name) }},
	{name: "name", forms: []string{"PATTERN"}, of: func(r Rule, s nova.Server) bool { return matches(r.Name, s.Name) }},
	{name: "project", forms: []string{"ID"}, of: func(r Rule, s nova.Server) bool { return s.Project == r.Name }},
	{name: "flavor", forms: []string{"NAME", "SPEC=VALUE"},
		of: func(r Rule, s nova.Server) bool { return r.named(s.Flavor, s.ExtraSpecs) }},
	{name: "aggregate", forms: []string{"NAME", "KEY=VALUE"}, on: func(r Rule, _ nova.Server, f *facts) bool {
		return slices.ContainsFunc(f.aggregates(), func(a nova.Aggregate) bool { return r.named(a.Name, a.Metadata) })
	}},
	{name: "zone", forms: []string{"NAME"}, on: func(r Rule, _ nova.Server, f *facts) bool { return f.host.Zone == r.Name }},
	{name: "image", forms: []string{"TAG", "PROPERTY=VALUE"}, on: func(r Rule, s nova.Server, f *facts) bool {
		i := f.image(s)
		return r.Value == "" && slices.Contains(i.Tags, r.Name) || r.Value != "" && r.value(i.Properties)
	}},
	{name: All, of: func(Rule, nova.Server) bool { return true }},
}

// about returns the subject with a name.
func about(name string) (subject, bool) {
	at := slices.IndexFunc(subjects, func(s subject) bool { return s.name == name })
	if at < 0 {
		return subject{}, false
	}
	return subjects[at], true
}

// written lists the forms in which subjects can be written.
func written(all []subject) string {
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

// Fact is something that Nova or Glance has to be asked for.
type Fact int

const (
	// Nothing is missing.
	Nothing Fact = iota
	// Aggregates are the aggregates of the host.
	Aggregates
	// Image is the image from which the instance was booted.
	Image
	// RootDisk is whether the root disk of an instance with an image and volumes is one of the volumes.
	RootDisk
)

// facts are what is known besides the instance. Rules look at the host and the image only through facts.
// If a rule asks for one that is not known, missing notes it, and it is open whether the rule fits.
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
	image, told := f.host.Images[s.Image]
	if s.Image != "" && !told {
		f.missing = Image
	}
	return image
}

// matches reports whether a pattern fits a name. A name is not a path, so * also fits a slash.
func matches(pattern, name string) bool {
	noSlash := strings.NewReplacer("/", "\x00")
	fits, err := path.Match(noSlash.Replace(pattern), noSlash.Replace(name))
	return fits && err == nil
}

// value reports whether a mark has the rule's value. Capitals do not count: people write True.
func (r Rule) value(marks map[string]string) bool {
	value, there := marks[r.Name]
	return there && strings.EqualFold(value, r.Value)
}

// named reports whether something has the rule's name, or the rule's mark if the rule has a value.
func (r Rule) named(name string, marks map[string]string) bool {
	if r.Value == "" {
		return name == r.Name
	}
	return r.value(marks)
}

// String returns the rule as it is written.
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

// Parse reads rules with commas between them, as "leave name:amphora-*, evacuate
// metadata:HA_Enabled=true, leave all". The error names the rule that cannot be read.
func Parse(text string) (List, error) { return parseAll(text, parse) }

func parseAll[Rule any](text string, parse func(string) (Rule, error)) ([]Rule, error) {
	var all []Rule
	for one := range strings.SplitSeq(text, ",") {
		if one = strings.TrimSpace(one); one == "" {
			continue
		}
		r, err := parse(one)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", one, err)
		}
		all = append(all, r)
	}
	return all, nil
}

func parse(text string) (Rule, error) {
	do, mark, _ := strings.Cut(text, " ")
	what, name, _ := strings.Cut(strings.TrimSpace(mark), ":")
	r := Rule{Action: strings.ToLower(do), What: strings.ToLower(what), Name: name}
	subject, known := about(r.What)
	valued := func(form string) bool { return strings.Contains(form, "=") }
	switch {
	case !slices.Contains([]string{Evacuate, Leave, Stopped}, r.Action):
		return r, fmt.Errorf("begin it with %s, %s or %s", Evacuate, Leave, Stopped)
	case !known:
		return r, fmt.Errorf("give one of %s", written(subjects))
	case subject.forms == nil && name != "":
		return r, fmt.Errorf("%s has nothing behind it", r.What)
	case subject.forms == nil:
		return r, nil
	case name == "":
		return r, fmt.Errorf("%s needs a colon, and a name behind it", r.What)
	}
	// A key in Nova may have colons, and a value equal signs.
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

// fits reports whether a rule fits an instance.
func (r Rule) fits(s nova.Server, f *facts) bool {
	subject, _ := about(r.What)
	if subject.on != nil {
		return subject.on(r, s, f)
	}
	return subject.of(r, s)
}

// first returns the first rule that fits an instance, or that lacks a fact to tell.
func (l List) first(s nova.Server, f *facts) Rule {
	at := slices.IndexFunc(l, func(r Rule) bool { return r.fits(s, f) || f.missing != Nothing })
	if at < 0 {
		return Rule{}
	}
	return l[at]
}

// Images reports whether a rule looks at the images that instances were booted from.
func (l List) Images() bool {
	return slices.ContainsFunc(l, func(r Rule) bool {
		var unknown facts
		r.fits(nova.Server{Image: "?"}, &unknown)
		return unknown.missing == Image
	})
}
