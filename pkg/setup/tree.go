package setup

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// tree is a CIB in which changes are made.
type tree struct {
	root *cibconfig.Element
	byID map[string]*cibconfig.Element // elements of the configuration
	// why has the reason for each element that was added or changed, or has lost a child. reason
	// is the reason for the current change.
	why    map[*cibconfig.Element]string
	reason string
}

func parseTree(cib []byte) (*tree, error) {
	root, err := cibconfig.ParseElement(cib)
	if err == nil && (root.Name() != "cib" || root.Child("configuration") == nil) {
		err = errors.New("not a complete CIB")
	}
	if err != nil {
		return nil, fmt.Errorf("read the cluster's configuration: %w", err)
	}
	return newTree(root), nil
}

func newTree(root *cibconfig.Element) *tree {
	t := &tree{root: root, byID: map[string]*cibconfig.Element{}, why: map[*cibconfig.Element]string{}}
	t.know(root.Child("configuration"))
	return t
}

func (t *tree) know(e *cibconfig.Element) {
	e.Walk(func(e *cibconfig.Element) {
		if id := e.Attr("id"); id != "" {
			t.byID[id] = e
		}
	})
}

// add appends a child, and gives it.
func (t *tree) add(parent, child *cibconfig.Element) *cibconfig.Element {
	parent.Add(child)
	t.know(child)
	t.why[child] = t.reason
	return child
}

func (t *tree) remove(parent, child *cibconfig.Element) {
	parent.Children = slices.DeleteFunc(parent.Children, func(e *cibconfig.Element) bool { return e == child })
	child.Walk(func(e *cibconfig.Element) { delete(t.byID, e.Attr("id")) })
	t.why[parent] = t.reason
}

func (t *tree) set(e *cibconfig.Element, name, value string) {
	e.Set(name, value)
	t.why[e] = t.reason
}

// setPair sets an nvpair in a set of them.
func (t *tree) setPair(set *cibconfig.Element, p Pair) {
	if pair := pairOf(set, p.Name); pair != nil {
		t.set(pair, "value", p.Value)
		return
	}
	id := freeID(set.Attr("id")+"-"+p.Name, t.byID)
	t.add(set, cibconfig.NewElement("nvpair", "id", id, "name", p.Name, "value", p.Value))
}

// pairOf finds the nvpair with a name, nil for none.
func pairOf(set *cibconfig.Element, name string) *cibconfig.Element {
	for _, pair := range set.Find("nvpair") {
		if pair.Attr("name") == name {
			return pair
		}
	}
	return nil
}

// section gives a section of the configuration, and makes it if it is missing.
func (t *tree) section(name string) *cibconfig.Element {
	configuration := t.root.Child("configuration")
	if section := configuration.Child(name); section != nil {
		return section
	}
	return t.add(configuration, cibconfig.NewElement(name))
}

func (t *tree) resource(id string) (*cibconfig.Element, error) {
	if resource := t.byID[id]; resource.Name() == "primitive" || resource.Name() == "clone" {
		return resource, nil
	}
	return nil, fmt.Errorf("the cluster has no resource %s", id)
}

// badInID is a character that an id cannot have.
var badInID = regexp.MustCompile(`[^\pL\p{Nd}._-]`)

// freeID makes an id of a text, and adds a number if that id is taken.
func freeID[T any](text string, taken map[string]T) string {
	id := badInID.ReplaceAllString(text, "-")
	free := id
	for n := 1; ; n++ {
		if _, there := taken[free]; !there {
			return free
		}
		free = fmt.Sprintf("%s-%d", id, n)
	}
}

// step is the step to an element in the path to it, as patches write it (Pacemaker, pcmk__element_xpath).
func step(e *cibconfig.Element) string {
	if id := e.Attr("id"); id != "" {
		return fmt.Sprintf("%s[@id='%s']", e.Name(), id)
	}
	return e.Name()
}

// at gives the element that the path of a patch leads to, with its parent. It is nil if there is none.
func (t *tree) at(path string) (e, parent *cibconfig.Element) {
	steps := strings.Split(strings.TrimPrefix(path, "/cib/"), "/")
	e = t.root
	for _, s := range steps {
		parent = e
		name, id, hasID := strings.Cut(strings.TrimSuffix(s, "']"), "[@id='")
		if e = parent.Child(name); hasID {
			e = t.byID[id]
		}
		if !slices.Contains(parent.Children, e) {
			return nil, nil
		}
	}
	return e, parent
}

// pairs makes a set of nvpairs for a new element, and nothing without values.
func pairs(kind, id string, values []Pair) []*cibconfig.Element {
	if len(values) == 0 {
		return nil
	}
	set := cibconfig.NewElement(kind, "id", id+"-"+kind)
	for _, v := range values {
		set.Add(cibconfig.NewElement("nvpair", "id", set.Attr("id")+"-"+v.Name, "name", v.Name, "value", v.Value))
	}
	return []*cibconfig.Element{set}
}
