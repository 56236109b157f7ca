package store

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Drains is a store of each host's last drain. They are stored next to the records, in a form that older versions
// ignore. Only commands use them.
type Drains interface {
	// Drains returns them by Nova's name of the host. It omits a malformed one.
	Drains(ctx context.Context) (map[string]record.Drained, error)
	// PutDrain stores a drain, in the place of any earlier one of its host.
	PutDrain(ctx context.Context, d record.Drained) error
}

const (
	// drainPrefix begins the name of a drain's nvpair.
	drainPrefix = "drained-"
	// drainSuffix names the file of the drains; see File.sibling.
	drainSuffix = ".drained"
)

// Drains reads the local node's copy of the CIB, like Query.
func (Pacemaker) Drains(ctx context.Context) (map[string]record.Drained, error) {
	pairs, err := querySet(ctx)
	all := map[string]record.Drained{}
	for _, pair := range pairs {
		host, isDrain := strings.CutPrefix(pair.Attr("name"), drainPrefix)
		if d, isValid := record.ParseDrained(host, pair.Attr("value")); isDrain && isValid {
			all[host] = d
		}
	}
	return all, err
}

// PutDrain creates or overwrites the drain's nvpair.
func (Pacemaker) PutDrain(ctx context.Context, d record.Drained) error {
	if err := record.CheckHost(d.Host); err != nil {
		return err
	}
	if err := putPairs(ctx, pairXML(drainPrefix+d.Host, d.Encode())); err != nil {
		return fmt.Errorf("store the drain of %s: %w", d.Host, err)
	}
	return nil
}

// Drains implements Drains.
func (f File) Drains(ctx context.Context) (map[string]record.Drained, error) {
	lines, err := f.readSibling(ctx, drainSuffix)
	all := map[string]record.Drained{}
	for _, line := range lines {
		if d, isValid := record.ParseDrained(line.Host, line.Raw()); isValid {
			all[line.Host] = d
		}
	}
	return all, err
}

// PutDrain writes the drain's line.
func (f File) PutDrain(ctx context.Context, d record.Drained) error {
	return f.changeSibling(ctx, drainSuffix, func(lines []record.Stored) []record.Stored {
		lines = slices.DeleteFunc(lines, func(s record.Stored) bool { return s.Host == d.Host })
		return append(lines, record.Unparsed(d.Host, d.Encode()))
	})
}
