package setup

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// tree is a CIB that is being edited.
type tree struct {
	root *cib.Element
	byID map[string]*cib.Element // elements of the configuration
	// why holds the reason for each element that was added or changed, or has lost a child. reason is the reason for
	// the edit in progress.
	why    map[*cib.Element]string
	reason string
}

func parseTree(cibXML []byte) (*tree, error) {
	root, err := cib.ParseElement(cibXML)
	if err == nil && (root.Name() != "cib" || root.Child("configuration") == nil) {
		err = errors.New("not a complete CIB")
	}
	if err != nil {
		return nil, fmt.Errorf("read the cluster's configuration: %w", err)
	}
	return newTree(root), nil
}

func newTree(root *cib.Element) *tree {
	t := &tree{root: root, byID: map[string]*cib.Element{}, why: map[*cib.Element]string{}}
	t.index(root.Child("configuration"))
	return t
}

// index adds e and its descendants to byID.
func (t *tree) index(e *cib.Element) {
	e.Walk(func(e *cib.Element) {
		if ownsID(e) {
			t.byID[e.Attr("id")] = e
		}
	})
}

// ownsID reports whether an element has an ID of its own. That of an ACL user may be a node's name, and so a
// connection's ID; that of its role is a reference.
func ownsID(e *cib.Element) bool {
	return e.Attr("id") != "" && e.Name() != "acl_target" && e.Name() != "role"
}

// merge adds an element to parent. If parent has it already, merge adds the attributes and children that it lacks.
func (t *tree) merge(parent, e *cib.Element) {
	existing := childAt(parent, pathSegment(e))
	if existing == nil {
		t.add(parent, e.Clone())
		return
	}
	for _, a := range e.Attrs {
		if existing.Attr(a.Name.Local) != a.Value {
			t.set(existing, a.Name.Local, a.Value)
		}
	}
	for _, child := range e.Children {
		t.merge(existing, child)
	}
}

// add appends child to parent, and returns child.
func (t *tree) add(parent, child *cib.Element) *cib.Element {
	parent.Add(child)
	t.index(child)
	t.why[child] = t.reason
	return child
}

func (t *tree) remove(parent, child *cib.Element) {
	parent.Children = slices.DeleteFunc(parent.Children, func(e *cib.Element) bool { return e == child })
	child.Walk(func(e *cib.Element) {
		if ownsID(e) {
			delete(t.byID, e.Attr("id"))
		}
	})
	t.why[parent] = t.reason
}

func (t *tree) set(e *cib.Element, name, value string) {
	e.Set(name, value)
	t.why[e] = t.reason
}

// setPair creates or updates an nvpair in set.
func (t *tree) setPair(set *cib.Element, p Pair) {
	if pair := findPair(set, p.Name); pair != nil {
		t.set(pair, "value", p.Value)
		return
	}
	id := freeID(set.Attr("id")+"-"+p.Name, t.byID)
	t.add(set, cib.NewElement("nvpair", "id", id, "name", p.Name, "value", p.Value))
}

// findPair returns the nvpair with the given name, or nil.
func findPair(set *cib.Element, name string) *cib.Element {
	for _, pair := range set.Find("nvpair") {
		if pair.Attr("name") == name {
			return pair
		}
	}
	return nil
}

// section returns a section of the configuration, and creates it if it is missing.
func (t *tree) section(name string) *cib.Element {
	configuration := t.root.Child("configuration")
	if section := configuration.Child(name); section != nil {
		return section
	}
	return t.add(configuration, cib.NewElement(name))
}

func (t *tree) resource(id string) (*cib.Element, error) {
	if resource := t.byID[id]; resource.Name() == "primitive" || resource.Name() == "clone" {
		return resource, nil
	}
	return nil, fmt.Errorf("the cluster has no resource %s", id)
}

// invalidIDChar matches a character that is not allowed in an ID.
var invalidIDChar = regexp.MustCompile(`[^\pL\p{Nd}._-]`)

// freeID turns text into a valid ID, and appends a number if that ID is taken.
func freeID[T any](text string, taken map[string]T) string {
	id := invalidIDChar.ReplaceAllString(text, "-")
	free := id
	for n := 1; ; n++ {
		if _, exists := taken[free]; !exists {
			return free
		}
		free = fmt.Sprintf("%s-%d", id, n)
	}
}

// pathSegment returns the segment for e in the path of a patch (Pacemaker, pcmk__element_xpath).
func pathSegment(e *cib.Element) string {
	if id := e.Attr("id"); id != "" {
		return fmt.Sprintf("%s[@id='%s']", e.Name(), id)
	}
	return e.Name()
}

// lookup returns the element at the path of a patch, and its parent. Both are nil if there is no such element.
func (t *tree) lookup(path string) (e, parent *cib.Element) {
	segments := strings.Split(strings.TrimPrefix(path, "/cib/"), "/")
	e = t.root
	for _, s := range segments {
		parent, e = e, childAt(e, s)
		if e == nil {
			return nil, nil
		}
	}
	return e, parent
}

// childAt returns the child that a segment of a path names, or nil.
func childAt(parent *cib.Element, segment string) *cib.Element {
	name, id, hasID := strings.Cut(strings.TrimSuffix(segment, "']"), "[@id='")
	for _, child := range parent.Children {
		if child.Name() == name && (!hasID || child.Attr("id") == id) {
			return child
		}
	}
	return nil
}

// nvpairSet returns a set of nvpairs for a new element, or nil if there are no values.
func nvpairSet(kind, id string, values []Pair) []*cib.Element {
	if len(values) == 0 {
		return nil
	}
	set := cib.NewElement(kind, "id", id+"-"+kind)
	for _, v := range values {
		set.Add(cib.NewElement("nvpair", "id", set.Attr("id")+"-"+v.Name, "name", v.Name, "value", v.Value))
	}
	return []*cib.Element{set}
}
