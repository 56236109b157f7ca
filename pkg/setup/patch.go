package setup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// Patch changes the configuration in a CIB. It does not fit any more if somebody else changes the configuration.
type Patch struct {
	before, after *cibconfig.Element
	why           map[*cibconfig.Element]string // see tree
	isUndo        bool
}

// NewPatch makes the patch that does the steps in a CIB. cib is what 'cibadmin --query' prints.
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

// ErrChanged: somebody has changed what a patch, or its undoing, would change.
var ErrChanged = errors.New("it has been changed in the meantime")

// For returns the patch for a CIB that was read later. The status in that CIB may differ. If the
// configuration differs, the error is ErrChanged.
func (p Patch) For(cib []byte) (Patch, error) {
	now, err := cibconfig.ParseElement(cib)
	if err != nil {
		return p, fmt.Errorf("read the cluster's configuration: %w", err)
	}
	if now.Attr("admin_epoch") != p.before.Attr("admin_epoch") || now.Attr("epoch") != p.before.Attr("epoch") {
		return p, ErrChanged
	}
	p.before = &cibconfig.Element{XMLName: now.XMLName, Attrs: now.Attrs, Children: p.before.Children}
	return p, nil
}

// Empty reports whether the patch changes nothing.
func (p Patch) Empty() bool { return len(p.changes()) == 0 }

// Text is the patch as cibadmin --patch takes it, with the reasons as comments. Pacemaker refuses it for
// any other version of the CIB, also if only the status has changed: Pacemaker 3.0.3 takes no patch
// without num_updates (seen).
func (p Patch) Text() string {
	epoch, _ := strconv.Atoi(p.before.Attr("epoch"))
	admin, updates := p.before.Attr("admin_epoch"), p.before.Attr("num_updates")
	version := cibconfig.NewElement("version").Add(
		cibconfig.NewElement("source", "admin_epoch", admin, "epoch", strconv.Itoa(epoch), "num_updates", updates),
		cibconfig.NewElement("target", "admin_epoch", admin, "epoch", strconv.Itoa(epoch+1), "num_updates", "0"))
	return cibconfig.NewElement("diff", "format", "2").Add(version).Add(p.changes()...).String()
}

// UndoText returns the patch that undoes this one, for Undo. It has no version, since the CIB may change before an
// operator uses it. Instead it has the values that Undo expects to find.
func (p Patch) UndoText() string {
	back := Patch{before: p.after, after: p.before}
	return cibconfig.NewElement("diff", "format", "2").Add(back.changes()...).String()
}

// Undo reads what UndoText has written, and returns the patch that undoes the setup in today's CIB. The error is
// ErrChanged if somebody has changed the same things since. The patch leaves out batches that were never written, or
// are undone already.
func Undo(undo, cib []byte) (Patch, error) {
	t, err := parseTree(cib)
	if err != nil {
		return Patch{}, err
	}
	before := t.root.Clone()
	diff, err := cibconfig.ParseElement(undo)
	if err != nil || diff.Name() != "diff" || len(diff.Children) == 0 {
		return Patch{}, errors.New("not an undo file of nova-evac setup")
	}
	for _, change := range t.pending(diff.Children) {
		if err := t.undo(change); err != nil {
			return Patch{}, err
		}
	}
	return Patch{before: before, after: t.root, isUndo: true}, nil
}

// undo carries out one change of an undo file.
func (t *tree) undo(change *cibconfig.Element) error {
	path := change.Attr("path")
	there, parent := t.at(path)
	if there == nil {
		return fmt.Errorf("%s no longer exists: %w", path, ErrChanged)
	}
	var whole *cibconfig.Element // the element to make again, or to delete
	if len(change.Children) > 0 {
		whole = change.Children[0]
	}
	switch operation := change.Attr("operation"); {
	case operation == "create" && whole != nil:
		if t.byID[whole.Attr("id")] != nil {
			return fmt.Errorf("%s exists again: %w", step(whole), ErrChanged)
		}
		position, _ := strconv.Atoi(change.Attr("position"))
		there.Children = slices.Insert(there.Children, min(position, len(there.Children)), whole)
	case operation == "delete" && whole != nil:
		if len(Patch{}.compare(path, withoutStartedRole(there), whole)) > 0 {
			return fmt.Errorf("%s: %w", path, ErrChanged)
		}
		t.remove(parent, there)
	case operation == "modify":
		for _, a := range change.Find("change-list", "change-attr") {
			name, was := a.Attr("name"), a.Attr("was")
			if now := there.Attr(name); now != was {
				return fmt.Errorf("%s: %s is %q instead of %q: %w", path, name, now, was, ErrChanged)
			}
			there.Set(name, a.Attr("value"))
		}
	default:
		return fmt.Errorf("%s: %q is not a valid operation in an undo file", path, operation)
	}
	return nil
}

// withoutStartedRole returns a copy of an element without target-role=Started. That is the default, which crmsh leaves
// behind when it starts or restarts a resource, so it does not count as a change.
func withoutStartedRole(e *cibconfig.Element) *cibconfig.Element {
	isStartedRole := func(e *cibconfig.Element) bool {
		return e.Attr("name") == "target-role" && strings.EqualFold(e.Attr("value"), "Started")
	}
	e = e.Clone()
	e.Walk(func(parent *cibconfig.Element) {
		parent.Children = slices.DeleteFunc(parent.Children, func(child *cibconfig.Element) bool {
			return isStartedRole(child) ||
				child.Name() == "meta_attributes" && len(child.Children) == 1 && isStartedRole(child.Children[0])
		})
	})
	return e
}

// What says in one line for each change, for people, what the patch does.
func (p Patch) What() (lines []string) {
	for _, change := range p.changes() {
		switch change.Attr("operation") {
		case "create":
			lines = append(lines, "create "+describe(change.Children[0]))
		case "delete":
			lines = append(lines, "delete "+describe(change.Children[0]))
		case "modify":
			of := describe(change.Child("change-result").Children[0])
			for _, a := range change.Find("change-list", "change-attr") {
				lines = append(lines, fmt.Sprintf("%s: %s from %q to %q", of, a.Attr("name"), a.Attr("was"), a.Attr("value")))
			}
		}
	}
	return lines
}

func describe(e *cibconfig.Element) string {
	if e.Name() == "nvpair" {
		return fmt.Sprintf("%s=%s (%s)", e.Attr("name"), e.Attr("value"), e.Attr("id"))
	}
	return strings.TrimSpace(e.Name() + " " + e.Attr("id"))
}

// changes returns the elements of the patch that say what changes. If a reason is known, it
// stands before the element as a comment.
func (p Patch) changes() []*cibconfig.Element {
	const path = "/cib/configuration"
	return p.compare(path, p.before.Child("configuration"), p.after.Child("configuration"))
}

// compare returns the changes that turn before into after, as Pacemaker writes them (lib/common/patchset.c). path
// leads to both elements. Their children may differ, but those that both have are in the same order. The changes
// contain whole deleted elements, and old values of attributes: Undo needs them, and Pacemaker ignores them.
func (p Patch) compare(path string, before, after *cibconfig.Element) (changes []*cibconfig.Element) {
	add := func(why, operation, path, position string, content ...*cibconfig.Element) {
		if why != "" {
			changes = append(changes, cibconfig.NewComment(why))
		}
		changes = append(changes, cibconfig.NewElement("change",
			"operation", operation, "path", path, "position", position).Add(content...))
	}
	if list := attributeChanges(before, after); len(list.Children) > 0 {
		result := &cibconfig.Element{XMLName: after.XMLName, Attrs: after.Attrs}
		add(p.why[after], "modify", path, "", list, cibconfig.NewElement("change-result").Add(result))
	}
	old := before.Children
	deleted := func(elements []*cibconfig.Element) {
		for _, e := range elements {
			add(p.why[after], "delete", path+"/"+step(e), "", e)
		}
	}
	for position, child := range after.Children {
		at := slices.IndexFunc(old, func(e *cibconfig.Element) bool {
			return e.Name() == child.Name() && e.Attr("id") == child.Attr("id")
		})
		if at < 0 {
			add(p.reason(child), "create", path, strconv.Itoa(position), child)
			continue
		}
		deleted(old[:at])
		changes = append(changes, p.compare(path+"/"+step(child), old[at], child)...)
		old = old[at+1:]
	}
	deleted(old)
	return changes
}

// reason gives the first reason for an element, or for one in it.
func (p Patch) reason(e *cibconfig.Element) (why string) {
	e.Walk(func(e *cibconfig.Element) { why = cmp.Or(why, p.why[e]) })
	return why
}

func attributeChanges(before, after *cibconfig.Element) *cibconfig.Element {
	list := cibconfig.NewElement("change-list")
	for _, a := range after.Attrs {
		if was := before.Attr(a.Name.Local); was != a.Value {
			list.Add(cibconfig.NewElement("change-attr",
				"name", a.Name.Local, "operation", "set", "value", a.Value, "was", was))
		}
	}
	for _, a := range before.Attrs {
		if a.Value != "" && after.Attr(a.Name.Local) == "" {
			list.Add(cibconfig.NewElement("change-attr", "name", a.Name.Local, "operation", "unset", "was", a.Value))
		}
	}
	return list
}
