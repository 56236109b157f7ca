package cib

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/verify"
)

// Verifications is a store of verifications. They are stored next to the records, in a form that older versions ignore.
// The last write wins; see verify.Verification.Merge.
type Verifications interface {
	// Verifications returns all verifications, ordered by key. It omits the malformed ones.
	Verifications(ctx context.Context) ([]verify.Verification, error)
	// PutVerifications stores verifications, replacing those with the same keys.
	PutVerifications(ctx context.Context, all []verify.Verification) error
	// DeleteVerification deletes the verification that has a key, if there is one.
	DeleteVerification(ctx context.Context, key string) error
}

// verificationPrefix begins the name of a verification's nvpair.
const verificationPrefix = "verify-"

// parseVerifications parses stored values, by key.
func parseVerifications(values map[string]string) []verify.Verification {
	var all []verify.Verification
	for _, host := range slices.Sorted(maps.Keys(values)) {
		if v, err := verify.Parse(host, values[host]); err == nil {
			all = append(all, v)
		}
	}
	return all
}

// Verifications reads the local node's copy of the CIB, like Query.
func (p Pacemaker) Verifications(ctx context.Context) ([]verify.Verification, error) {
	pairs, err := querySet(ctx)
	values := map[string]string{}
	for _, pair := range pairs {
		if host, ours := strings.CutPrefix(pair.Attr("name"), verificationPrefix); ours {
			values[host] = pair.Attr("value")
		}
	}
	return parseVerifications(values), err
}

// PutVerifications writes as many verifications in one transaction as fit into an argument of cibadmin, because each
// transaction restarts Pacemaker's scheduler.
func (p Pacemaker) PutVerifications(ctx context.Context, all []verify.Verification) error {
	var batches []string
	for _, v := range all {
		name := escape(verificationPrefix + v.Key())
		pair := fmt.Sprintf(`<nvpair id="%s-%s" name="%[2]s" value="%s"/>`, setID, name, escape(v.Encode()))
		if len(batches) == 0 || len(batches[len(batches)-1])+len(pair) > verify.MaxEncoded {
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
	if err != nil && code != pacemaker.ExitNoSuch {
		return fmt.Errorf("delete the verification of host %s: %w", host, err)
	}
	return nil
}

// verificationsSuffix names the file of the verifications; see File.sibling.
const verificationsSuffix = ".verifications"

// Verifications implements Verifications.
func (f File) Verifications(ctx context.Context) ([]verify.Verification, error) {
	lines, err := f.readSibling(ctx, verificationsSuffix)
	values := map[string]string{}
	for _, line := range lines {
		values[line.Host] = line.raw
	}
	return parseVerifications(values), err
}

// PutVerifications writes a line for each verification.
func (f File) PutVerifications(ctx context.Context, all []verify.Verification) error {
	return f.changeSibling(ctx, verificationsSuffix, func(lines []Stored) []Stored {
		for _, v := range all {
			lines = slices.DeleteFunc(lines, func(s Stored) bool { return s.Host == v.Key() })
			lines = append(lines, Stored{Record: record.Record{Host: v.Key()}, raw: v.Encode()})
		}
		return lines
	})
}

// DeleteVerification deletes the verification's line.
func (f File) DeleteVerification(ctx context.Context, host string) error {
	return f.changeSibling(ctx, verificationsSuffix, func(lines []Stored) []Stored {
		return slices.DeleteFunc(lines, func(s Stored) bool { return s.Host == host })
	})
}

// Verifications implements Verifications.
func (m *Memory) Verifications(context.Context) ([]verify.Verification, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.verified), nil
}

// PutVerifications implements Verifications.
func (m *Memory) PutVerifications(_ context.Context, all []verify.Verification) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.verifications == nil {
		m.verifications = map[string]string{}
	}
	for _, v := range all {
		m.verifications[v.Key()] = v.Encode()
	}
	m.verificationsChanged()
	return nil
}

// DeleteVerification implements Verifications.
func (m *Memory) DeleteVerification(_ context.Context, host string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.verifications, host)
	m.verificationsChanged()
	return nil
}
