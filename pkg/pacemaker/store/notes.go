package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Notes is a store of named values, each of one line. They are stored next to the records, in a form that older
// versions ignore.
type Notes interface {
	// Note returns the value of a note, or "" if there is none.
	Note(ctx context.Context, name string) (string, error)
	// ReplaceNote stores value if the stored one is still exactly old, and fails with ErrConflict otherwise.
	ReplaceNote(ctx context.Context, name, old, value string) error
}

// ModifyNote is Modify for a note. change receives the stored value, and returns the one to store.
func ModifyNote(ctx context.Context, notes Notes, name string, change func(old string) string) error {
	for range maxAttempts {
		old, err := notes.Note(ctx, name)
		if err != nil {
			return err
		}
		if err := notes.ReplaceNote(ctx, name, old, change(old)); !errors.Is(err, ErrConflict) {
			return err
		}
	}
	return fmt.Errorf("write the property %s: %w, %d times in a row", name, ErrConflict, maxAttempts)
}

// Note reads the local node's copy of the CIB, like Query.
func (Pacemaker) Note(ctx context.Context, name string) (string, error) {
	pairs, err := querySet(ctx)
	for _, pair := range pairs {
		if pair.Attr("name") == name {
			return pair.Attr("value"), nil
		}
	}
	return "", err
}

// ReplaceNote merges the nvpair into the options, through an XPath that matches only while the note has the old value.
// That also creates the property set.
func (Pacemaker) ReplaceNote(ctx context.Context, name, old, value string) error {
	pair := "nvpair[@id='" + setID + "-" + name + "']"
	isUnchanged := "cluster_property_set/" + pair + "[@value=" + xpathLiteral(old) + "]"
	if old == "" {
		isUnchanged = "not(cluster_property_set/" + pair + "[@value!=''])"
	}
	_, code, err := run(ctx, "--modify", "--xpath", "/cib/configuration/crm_config["+isUnchanged+"]", "--xml-text",
		`<crm_config><cluster_property_set id="`+setID+`">`+pairXML(name, value)+
			`</cluster_property_set></crm_config>`)
	if code == tools.ExitNoSuch {
		err = ErrConflict
	}
	if err != nil {
		return fmt.Errorf("write the property %s: %w", name, err)
	}
	return nil
}

// Note reads the file that is named after the note; see File.sibling.
func (f File) Note(ctx context.Context, name string) (string, error) {
	lines, err := f.readSibling(ctx, "."+name)
	line, _ := Find(lines, name)
	return line.Raw(), err
}

// ReplaceNote writes the note's line.
func (f File) ReplaceNote(ctx context.Context, name, old, value string) error {
	var conflict error
	err := f.changeSibling(ctx, "."+name, func(lines []record.Stored) []record.Stored {
		if line, _ := Find(lines, name); line.Raw() != old {
			conflict = ErrConflict
			return lines
		}
		return []record.Stored{record.Unparsed(name, value)}
	})
	if err != nil {
		return err
	}
	return conflict
}

// Note implements Notes.
func (m *Memory) Note(_ context.Context, name string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.notes[name], nil
}

// ReplaceNote implements Notes.
func (m *Memory) ReplaceNote(_ context.Context, name, old, value string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.notes[name] != old {
		return ErrConflict
	}
	if m.notes == nil {
		m.notes = map[string]string{}
	}
	m.notes[name] = value
	m.changed()
	return nil
}
