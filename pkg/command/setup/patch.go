package setup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// Patch is a change to the configuration in a CIB. Any concurrent change to the configuration invalidates it.
type Patch struct {
	before, after *cib.Element
	why           map[*cib.Element]string // see tree
	isUndo        bool
}

// NewPatch returns the patch that applies steps to cib, which is the output of 'cibadmin --query'.
func NewPatch(cib []byte, steps []Step) (Patch, error) {
	t, err := parseTree(cib)
	if err != nil {
		return Patch{}, err
	}
	before := t.root.Clone()
	for _, s := range steps {
		t.reason = s.Why
		if err := s.Change.edit(t); err != nil {
			return Patch{}, err
		}
	}
	return Patch{before: before, after: t.root, why: t.why}, nil
}

// ErrChanged means that something which a patch or its undo would modify has been changed in the meantime.
var ErrChanged = errors.New("it has been changed in the meantime")

// Rebase returns the patch for a CIB that was read later, and whose status may differ. It returns ErrChanged if the
// configuration differs.
func (p Patch) Rebase(cibXML []byte) (Patch, error) {
	current, err := cib.ParseElement(cibXML)
	if err != nil {
		return p, fmt.Errorf("read the cluster's configuration: %w", err)
	}
	if current.Attr("admin_epoch") != p.before.Attr("admin_epoch") || current.Attr("epoch") != p.before.Attr("epoch") {
		return p, ErrChanged
	}
	p.before = &cib.Element{XMLName: current.XMLName, Attrs: current.Attrs, Children: p.before.Children}
	return p, nil
}

// Empty reports whether the patch changes nothing.
func (p Patch) Empty() bool { return len(p.changes()) == 0 }

// Text returns the patch in the format of cibadmin --patch, with the reasons as comments. Pacemaker rejects it for any
// other version of the CIB, even if only the status has changed. That is unavoidable, because Pacemaker accepts no
// patch without num_updates (seen on 3.0.3).
func (p Patch) Text() string {
	epoch, _ := strconv.Atoi(p.before.Attr("epoch"))
	admin, updates := p.before.Attr("admin_epoch"), p.before.Attr("num_updates")
	version := cib.NewElement("version").Add(
		cib.NewElement("source", "admin_epoch", admin, "epoch", strconv.Itoa(epoch), "num_updates", updates),
		cib.NewElement("target", "admin_epoch", admin, "epoch", strconv.Itoa(epoch+1), "num_updates", "0"))
	return cib.NewElement("diff", "format", "2").Add(version).Add(p.changes()...).String()
}

// UndoText returns the reverse patch, as input for Undo. It has no version, since the CIB may change before an operator
// uses it. Instead it contains the values that Undo expects to find. It omits the window of a trial, because the
// supervisors and 'nova-evac arm' change that property set.
func (p Patch) UndoText() string {
	reverse := Patch{before: p.after, after: p.before}
	return cib.NewElement("diff", "format", "2").Add(slices.DeleteFunc(reverse.changes(), isInRecordsSet)...).String()
}

// Undo parses the output of UndoText, and returns the patch that undoes the setup in the current CIB. It returns
// ErrChanged if the same elements have been changed since. The patch omits batches that were never written, or are
// already undone.
func Undo(undo, cibXML []byte) (Patch, error) {
	t, err := parseTree(cibXML)
	if err != nil {
		return Patch{}, err
	}
	before := t.root.Clone()
	diff, err := cib.ParseElement(undo)
	if err != nil || diff.Name() != "diff" || len(diff.Children) == 0 {
		return Patch{}, errors.New("not an undo file of nova-evac setup")
	}
	for _, change := range t.pending(diff.Children) {
		if err := t.undo(change); err != nil {
			return Patch{}, err
		}
	}
	if err := t.checkLevelDevices(newTree(before)); err != nil {
		return Patch{}, err
	}
	return Patch{before: before, after: t.root, isUndo: true}, nil
}

// checkLevelDevices returns ErrChanged if a fencing level still has a device that an undo deletes. That level would
// always fail. A level that the undo itself restores is as the operator had it.
func (t *tree) checkLevelDevices(before *tree) error {
	for _, level := range t.root.Find("configuration", "fencing-topology", "fencing-level") {
		devices := level.Attr("devices")
		if before.byID[level.Attr("id")].Attr("devices") != devices {
			continue
		}
		for id := range strings.SplitSeq(devices, ",") {
			if before.byID[id] != nil && t.byID[id] == nil {
				return fmt.Errorf("the fencing level %s needs %s: %w", level.Attr("id"), id, ErrChanged)
			}
		}
	}
	return nil
}

// undo applies one change of an undo file.
func (t *tree) undo(change *cib.Element) error {
	path := change.Attr("path")
	target, parent := t.lookup(path)
	if target == nil {
		return fmt.Errorf("%s no longer exists: %w", path, ErrChanged)
	}
	var content *cib.Element // the element to recreate or to delete
	if len(change.Children) > 0 {
		content = change.Children[0]
	}
	switch operation := change.Attr("operation"); {
	case operation == "create" && content != nil:
		if t.byID[content.Attr("id")] != nil {
			return fmt.Errorf("%s exists again: %w", pathSegment(content), ErrChanged)
		}
		position, _ := strconv.Atoi(change.Attr("position"))
		target.Children = slices.Insert(target.Children, min(position, len(target.Children)), content)
	case operation == "delete" && content != nil:
		if len(Patch{}.compare(path, withoutStartedRole(target), content)) > 0 {
			return fmt.Errorf("%s: %w", path, ErrChanged)
		}
		t.remove(parent, target)
	case operation == "modify":
		for _, a := range change.Find("change-list", "change-attr") {
			name, was := a.Attr("name"), a.Attr("was")
			if current := target.Attr(name); current != was {
				parameter := target.Attr("name")
				return fmt.Errorf("%s: %s is %q instead of %q: %w", path, name,
					config.Redact(parameter, current), config.Redact(parameter, was), ErrChanged)
			}
			target.Set(name, a.Attr("value"))
		}
	default:
		return fmt.Errorf("%s: %q is not a valid operation in an undo file", path, operation)
	}
	return nil
}

// withoutStartedRole returns a copy of an element without target-role=Started. That is the default, which crmsh leaves
// behind when it starts or restarts a resource, so it does not count as a change.
func withoutStartedRole(e *cib.Element) *cib.Element {
	isStartedRole := func(e *cib.Element) bool {
		return e.Attr("name") == "target-role" && strings.EqualFold(e.Attr("value"), "Started")
	}
	e = e.Clone()
	e.Walk(func(parent *cib.Element) {
		parent.Children = slices.DeleteFunc(parent.Children, func(child *cib.Element) bool {
			return isStartedRole(child) ||
				child.Name() == "meta_attributes" && len(child.Children) == 1 && isStartedRole(child.Children[0])
		})
	})
	return e
}

// Summary describes the patch for the operator, with one line per change.
func (p Patch) Summary() (lines []string) {
	for _, change := range p.changes() {
		switch change.Attr("operation") {
		case "create":
			lines = append(lines, "create "+describe(change.Children[0]))
		case "delete":
			lines = append(lines, "delete "+describe(change.Children[0]))
		case "modify":
			e := change.Child("change-result").Children[0]
			for _, a := range change.Find("change-list", "change-attr") {
				lines = append(lines, fmt.Sprintf("%s: %s from %q to %q", describe(e), a.Attr("name"),
					config.Redact(e.Attr("name"), a.Attr("was")), config.Redact(e.Attr("name"), a.Attr("value"))))
			}
		}
	}
	return lines
}

func describe(e *cib.Element) string {
	if e.Name() == "nvpair" {
		return fmt.Sprintf("%s=%s (%s)", e.Attr("name"), config.Redact(e.Attr("name"), e.Attr("value")), e.Attr("id"))
	}
	return strings.TrimSpace(e.Name() + " " + e.Attr("id"))
}

// changes returns the patch's change elements. Each is preceded by its reason as a comment, if that is known.
func (p Patch) changes() []*cib.Element {
	const path = "/cib/configuration"
	return p.compare(path, p.before.Child("configuration"), p.after.Child("configuration"))
}

// compare returns the changes that turn before into after, in Pacemaker's format (lib/common/patchset.c). path is the
// path of both elements. Their children may differ, but common ones must be in the same order. The changes include
// whole deleted elements and old attribute values, which Undo needs and Pacemaker ignores.
func (p Patch) compare(path string, before, after *cib.Element) (changes []*cib.Element) {
	add := func(why, operation, path, position string, content ...*cib.Element) {
		if why != "" {
			changes = append(changes, cib.NewComment(why))
		}
		changes = append(changes, cib.NewElement("change",
			"operation", operation, "path", path, "position", position).Add(content...))
	}
	if list := attributeChanges(before, after); len(list.Children) > 0 {
		result := &cib.Element{XMLName: after.XMLName, Attrs: after.Attrs}
		add(p.why[after], "modify", path, "", list, cib.NewElement("change-result").Add(result))
	}
	old := before.Children
	addDeletions := func(elements []*cib.Element) {
		for _, e := range elements {
			add(p.why[after], "delete", path+"/"+pathSegment(e), "", e)
		}
	}
	for position, child := range after.Children {
		i := slices.IndexFunc(old, func(e *cib.Element) bool {
			return e.Name() == child.Name() && e.Attr("id") == child.Attr("id")
		})
		if i < 0 {
			add(p.reason(child), "create", path, strconv.Itoa(position), child)
			continue
		}
		addDeletions(old[:i])
		changes = append(changes, p.compare(path+"/"+pathSegment(child), old[i], child)...)
		old = old[i+1:]
	}
	addDeletions(old)
	return changes
}

// reason returns the first reason recorded for e or one of its descendants.
func (p Patch) reason(e *cib.Element) (why string) {
	e.Walk(func(e *cib.Element) { why = cmp.Or(why, p.why[e]) })
	return why
}

func attributeChanges(before, after *cib.Element) *cib.Element {
	list := cib.NewElement("change-list")
	for _, a := range after.Attrs {
		if was := before.Attr(a.Name.Local); was != a.Value {
			list.Add(cib.NewElement("change-attr",
				"name", a.Name.Local, "operation", "set", "value", a.Value, "was", was))
		}
	}
	for _, a := range before.Attrs {
		if a.Value != "" && after.Attr(a.Name.Local) == "" {
			list.Add(cib.NewElement("change-attr", "name", a.Name.Local, "operation", "unset", "was", a.Value))
		}
	}
	return list
}
