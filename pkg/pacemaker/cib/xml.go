package cib

import (
	"encoding/xml"
	"slices"
	"strings"
)

// Element is an XML element of a CIB, with its attributes and children in document order. Name, Attr, Find, Child and
// Walk treat nil as an empty element.
type Element struct {
	XMLName  xml.Name
	Attrs    []xml.Attr `xml:",any,attr"`
	Children []*Element `xml:",any"`
}

// ParseElement parses an XML document, and returns its root element.
func ParseElement(text []byte) (*Element, error) {
	var root Element
	if err := xml.Unmarshal(text, &root); err != nil {
		return nil, err
	}
	return &root, nil
}

// NewElement returns an element with the given attributes, which alternate between name and value. Attributes with an
// empty value are omitted.
func NewElement(name string, attrs ...string) *Element {
	e := &Element{XMLName: xml.Name{Local: name}}
	for pair := range slices.Chunk(attrs, 2) {
		e.Set(pair[0], pair[1])
	}
	return e
}

// NewComment returns an XML comment. It is only for output, since ParseElement drops comments.
func NewComment(text string) *Element {
	return &Element{XMLName: xml.Name{Local: "!-- " + strings.ReplaceAll(text, "--", "- -") + " --"}}
}

// Name returns the element's local name.
func (e *Element) Name() string {
	if e == nil {
		return ""
	}
	return e.XMLName.Local
}

// Attr returns the value of an attribute, or "" if the element does not have it.
func (e *Element) Attr(name string) string {
	if e != nil {
		for _, a := range e.Attrs {
			if a.Name.Local == name {
				return a.Value
			}
		}
	}
	return ""
}

// Set sets an attribute. An empty value removes it.
func (e *Element) Set(name, value string) {
	i := slices.IndexFunc(e.Attrs, func(a xml.Attr) bool { return a.Name.Local == name })
	switch {
	case i < 0 && value != "":
		e.Attrs = append(e.Attrs, xml.Attr{Name: xml.Name{Local: name}, Value: value})
	case i >= 0 && value != "":
		e.Attrs[i].Value = value
	case i >= 0:
		e.Attrs = slices.Delete(e.Attrs, i, i+1)
	}
}

// Add appends children, and returns e.
func (e *Element) Add(children ...*Element) *Element {
	e.Children = append(e.Children, children...)
	return e
}

// Find returns the descendants at a path, as in Find("constraints", "rsc_location").
func (e *Element) Find(path ...string) []*Element {
	if e == nil {
		return nil
	}
	found := []*Element{e}
	for _, name := range path {
		var next []*Element
		for _, f := range found {
			for _, child := range f.Children {
				if child.Name() == name {
					next = append(next, child)
				}
			}
		}
		found = next
	}
	return found
}

// Child returns the first child with the given name, or nil.
func (e *Element) Child(name string) *Element {
	if children := e.Find(name); len(children) > 0 {
		return children[0]
	}
	return nil
}

// Walk calls visit for the element, and then for all its descendants.
func (e *Element) Walk(visit func(*Element)) {
	if e == nil {
		return
	}
	visit(e)
	for _, child := range e.Children {
		child.Walk(visit)
	}
}

// Clone returns a deep copy.
func (e *Element) Clone() *Element {
	c := &Element{XMLName: e.XMLName, Attrs: slices.Clone(e.Attrs)}
	for _, child := range e.Children {
		c.Add(child.Clone())
	}
	return c
}

// String returns the element as indented XML, with one element per line.
func (e *Element) String() string {
	var b strings.Builder
	e.write(&b, "")
	return b.String()
}

func (e *Element) write(b *strings.Builder, indent string) {
	b.WriteString(indent + "<" + e.Name())
	if strings.HasPrefix(e.Name(), "!--") {
		b.WriteString(">\n")
		return
	}
	for _, a := range e.Attrs {
		b.WriteString(" " + a.Name.Local + `="` + Escape(a.Value) + `"`)
	}
	if len(e.Children) == 0 {
		b.WriteString("/>\n")
		return
	}
	b.WriteString(">\n")
	for _, child := range e.Children {
		child.write(b, indent+"  ")
	}
	b.WriteString(indent + "</" + e.Name() + ">\n")
}

// Escape escapes text for use as an attribute value.
var Escape = strings.NewReplacer(
	"&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "\n", "&#10;", "\r", "&#13;", "\t", "&#9;",
).Replace
