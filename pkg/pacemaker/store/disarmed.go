package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Disarmings is a store of maintenance windows. Windows are stored next to the records, in a form that versions
// without maintenance windows ignore.
type Disarmings interface {
	// Disarmed returns all windows, ordered by host.
	Disarmed(ctx context.Context) ([]record.Disarmed, error)
	// Disarm stores a window, replacing any earlier one for the same host name.
	Disarm(ctx context.Context, d record.Disarmed) error
	// Arm removes the window d if it is unchanged since it was read. A window that was already removed or replaced
	// is not an error.
	Arm(ctx context.Context, d record.Disarmed) error
}

// disarmedName is the name of the nvpair for the cloud-wide window, and the prefix of those for single hosts.
const disarmedName = "disarmed"

// disarmedKey returns the name of the nvpair that holds a host's window.
func disarmedKey(host string) string {
	if host == record.AllHosts {
		return disarmedName
	}
	return disarmedName + "-" + host
}

// Disarmed returns all windows from the local node's copy of the CIB, like Query.
func (p Pacemaker) Disarmed(ctx context.Context) ([]record.Disarmed, error) {
	_, disarmed, err := p.All(ctx)
	return disarmed, err
}

// Disarm creates or overwrites the window's nvpair.
func (p Pacemaker) Disarm(ctx context.Context, d record.Disarmed) error {
	err := putPairs(ctx, pairXML(disarmedKey(d.Host), d.Encode()))
	if err != nil {
		return fmt.Errorf("disarm %s: %w", d.Host, err)
	}
	return nil
}

// SetWithWindow returns the property set with one window, for a caller that merges it into the CIB itself.
func SetWithWindow(d record.Disarmed) *cib.Element {
	name := disarmedKey(d.Host)
	return cib.NewElement("cluster_property_set", "id", setID).Add(
		cib.NewElement("nvpair", "id", setID+"-"+name, "name", name, "value", d.Encode()))
}

// Arm deletes the nvpair if it still has the value of d.
func (p Pacemaker) Arm(ctx context.Context, d record.Disarmed) error {
	_, code, err := run(ctx, "--delete", "--xpath",
		"//nvpair[@id="+xpathLiteral(setID+"-"+disarmedKey(d.Host))+" and @value="+xpathLiteral(d.Encode())+"]")
	if err != nil && code != tools.ExitNoSuch {
		return fmt.Errorf("arm %s: %w", d.Host, err)
	}
	return nil
}

// disarmedSuffix names the file of the windows; see File.sibling.
const disarmedSuffix = ".disarmed"

// Disarmed returns all windows, ordered by host.
func (f File) Disarmed(ctx context.Context) ([]record.Disarmed, error) {
	lines, err := f.readSibling(ctx, disarmedSuffix)
	var all []record.Disarmed
	for _, line := range lines {
		all = append(all, record.ParseDisarmed(line.Host, line.Raw()))
	}
	return sorted(all), err
}

// All returns the results of both Query and Disarmed.
func (f File) All(ctx context.Context) ([]record.Stored, []record.Disarmed, error) {
	records, err := f.Query(ctx)
	if err != nil {
		return nil, nil, err
	}
	disarmed, err := f.Disarmed(ctx)
	return records, disarmed, err
}

// Disarm writes the window's line.
func (f File) Disarm(ctx context.Context, d record.Disarmed) error {
	return f.changeSibling(ctx, disarmedSuffix, func(lines []record.Stored) []record.Stored {
		lines = slices.DeleteFunc(lines, func(s record.Stored) bool { return s.Host == d.Host })
		return append(lines, record.Unparsed(d.Host, d.Encode()))
	})
}

// Arm deletes the window's line.
func (f File) Arm(ctx context.Context, d record.Disarmed) error {
	return f.changeSibling(ctx, disarmedSuffix, func(lines []record.Stored) []record.Stored {
		return slices.DeleteFunc(lines, func(s record.Stored) bool { return s.Host == d.Host && s.Raw() == d.Encode() })
	})
}

// Disarmed returns all windows.
func (m *Memory) Disarmed(context.Context) ([]record.Disarmed, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return sorted(slices.Collect(maps.Values(m.disarmed))), nil
}

// Disarm stores a window.
func (m *Memory) Disarm(_ context.Context, d record.Disarmed) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.disarmed == nil {
		m.disarmed = map[string]record.Disarmed{}
	}
	m.disarmed[d.Host] = record.ParseDisarmed(d.Host, d.Encode())
	m.changed()
	return nil
}

// Arm removes a window.
func (m *Memory) Arm(_ context.Context, d record.Disarmed) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.disarmed[d.Host].Encode() == d.Encode() {
		delete(m.disarmed, d.Host)
		m.changed()
	}
	return nil
}

func sorted(all []record.Disarmed) []record.Disarmed {
	slices.SortFunc(all, func(a, b record.Disarmed) int { return strings.Compare(a.Host, b.Host) })
	return all
}
