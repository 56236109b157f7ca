package store

import (
	"context"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Sharings is a store of one value, the note of the hosts that share their disks. It is stored next to the records, in
// a form that older versions ignore. Package disks encodes it.
type Sharings interface {
	// SharingValue returns the value, or "" if there is none.
	SharingValue(ctx context.Context) (string, error)
	// ReplaceSharing stores value if the stored one is still exactly old, and fails with ErrConflict otherwise.
	ReplaceSharing(ctx context.Context, old, value string) error
}

// SharingName is the name of the note's nvpair. One value for all hosts costs the CIB little more than their names.
const SharingName = "shared-disks"

// SharingValue reads the local node's copy of the CIB, like Query.
func (p Pacemaker) SharingValue(ctx context.Context) (string, error) {
	pairs, err := querySet(ctx)
	for _, pair := range pairs {
		if pair.Attr("name") == SharingName {
			return pair.Attr("value"), nil
		}
	}
	return "", err
}

// ReplaceSharing implements Sharings.
func (p Pacemaker) ReplaceSharing(ctx context.Context, old, value string) error {
	return p.ReplaceNote(ctx, SharingName, old, value)
}

// ReplaceNote stores the value of a note if that is still old, and fails with ErrConflict otherwise.
//
// It merges the nvpair into the options, through an XPath that matches only while the note has the old
// value. That also creates the property set.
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

// sharingSuffix names the file of the note; see File.sibling.
const sharingSuffix = "." + SharingName

// SharingValue implements Sharings.
func (f File) SharingValue(ctx context.Context) (string, error) {
	lines, err := f.readSibling(ctx, sharingSuffix)
	line, _ := Find(lines, SharingName)
	return line.Raw(), err
}

// ReplaceSharing writes the note's line.
func (f File) ReplaceSharing(ctx context.Context, old, value string) error {
	var conflict error
	err := f.changeSibling(ctx, sharingSuffix, func(lines []record.Stored) []record.Stored {
		if line, _ := Find(lines, SharingName); line.Raw() != old {
			conflict = ErrConflict
			return lines
		}
		return []record.Stored{record.Unparsed(SharingName, value)}
	})
	if err != nil {
		return err
	}
	return conflict
}

// SharingValue implements Sharings.
func (m *Memory) SharingValue(context.Context) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sharing, nil
}

// ReplaceSharing implements Sharings.
func (m *Memory) ReplaceSharing(_ context.Context, old, value string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sharing != old {
		return ErrConflict
	}
	m.sharing = value
	m.changed()
	return nil
}
