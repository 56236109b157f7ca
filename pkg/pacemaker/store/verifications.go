package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Verifications is a store of encoded verifications, by key. They are stored next to the records, in a form that older
// versions ignore. The last write wins. Package verify encodes and merges them.
type Verifications interface {
	// VerificationValues returns all values.
	VerificationValues(ctx context.Context) (map[string]string, error)
	// PutVerificationValues stores values, replacing those with the same keys.
	PutVerificationValues(ctx context.Context, values map[string]string) error
	// DeleteVerification deletes the verification that has a key, if there is one.
	DeleteVerification(ctx context.Context, key string) error
}

// verificationPrefix begins the name of a verification's nvpair.
const verificationPrefix = "verify-"

// maxBatch limits the nvpairs of one argument of cibadmin. Linux allows 128 KiB.
const maxBatch = 100 << 10

// VerificationValues reads the local node's copy of the CIB, like Query.
func (p Pacemaker) VerificationValues(ctx context.Context) (map[string]string, error) {
	pairs, err := querySet(ctx)
	values := map[string]string{}
	for _, pair := range pairs {
		if host, ours := strings.CutPrefix(pair.Attr("name"), verificationPrefix); ours {
			values[host] = pair.Attr("value")
		}
	}
	return values, err
}

// PutVerificationValues writes as many values in one transaction as fit into an argument of cibadmin, because each
// transaction restarts Pacemaker's scheduler.
func (p Pacemaker) PutVerificationValues(ctx context.Context, values map[string]string) error {
	var batches []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		pair := pairXML(verificationPrefix+key, values[key])
		if len(batches) == 0 || len(batches[len(batches)-1])+len(pair) > maxBatch {
			batches = append(batches, "")
		}
		batches[len(batches)-1] += pair
	}
	for _, pairs := range batches {
		if err := putPairs(ctx, pairs); err != nil {
			return fmt.Errorf("store the verification of instances: %w", err)
		}
	}
	return nil
}

// DeleteVerification deletes the verification's nvpair.
func (p Pacemaker) DeleteVerification(ctx context.Context, host string) error {
	_, code, err := run(ctx, "--delete", "--xpath", "//nvpair[@id="+xpathLiteral(setID+"-"+verificationPrefix+host)+"]")
	if err != nil && code != tools.ExitNoSuch {
		return fmt.Errorf("delete the verification of host %s: %w", host, err)
	}
	return nil
}

// verificationsSuffix names the file of the verifications; see File.sibling.
const verificationsSuffix = ".verifications"

// VerificationValues implements Verifications.
func (f File) VerificationValues(ctx context.Context) (map[string]string, error) {
	lines, err := f.readSibling(ctx, verificationsSuffix)
	values := map[string]string{}
	for _, line := range lines {
		values[line.Host] = line.Raw()
	}
	return values, err
}

// PutVerificationValues writes a line for each verification.
func (f File) PutVerificationValues(ctx context.Context, values map[string]string) error {
	return f.changeSibling(ctx, verificationsSuffix, func(lines []record.Stored) []record.Stored {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			lines = slices.DeleteFunc(lines, func(s record.Stored) bool { return s.Host == key })
			lines = append(lines, record.Unparsed(key, values[key]))
		}
		return lines
	})
}

// DeleteVerification deletes the verification's line.
func (f File) DeleteVerification(ctx context.Context, host string) error {
	return f.changeSibling(ctx, verificationsSuffix, func(lines []record.Stored) []record.Stored {
		return slices.DeleteFunc(lines, func(s record.Stored) bool { return s.Host == host })
	})
}

// VerificationValues implements Verifications.
func (m *Memory) VerificationValues(context.Context) (map[string]string, error) {
	return m.CopyVerifications(), nil
}

// PutVerificationValues implements Verifications.
func (m *Memory) PutVerificationValues(_ context.Context, values map[string]string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.verifications == nil {
		m.verifications = map[string]string{}
	}
	maps.Copy(m.verifications, values)
	m.changed()
	return nil
}

// DeleteVerification implements Verifications.
func (m *Memory) DeleteVerification(_ context.Context, host string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.verifications, host)
	m.changed()
	return nil
}
