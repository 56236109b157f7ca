package verify

import (
	"context"
	"maps"
	"slices"
)

// Store holds encoded verifications by their keys. The stores of package store implement it.
type Store interface {
	VerificationValues(ctx context.Context) (map[string]string, error)
	PutVerificationValues(ctx context.Context, values map[string]string) error
}

// Load returns the stored verifications, ordered by key. It omits the malformed ones.
func Load(ctx context.Context, store Store) ([]Verification, error) {
	values, err := store.VerificationValues(ctx)
	var all []Verification
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if v, err := Parse(key, values[key]); err == nil {
			all = append(all, v)
		}
	}
	return all, err
}

// Save stores verifications, replacing those with the same keys. The last write wins; see Verification.Merge.
func Save(ctx context.Context, store Store, all []Verification) error {
	values := map[string]string{}
	for _, v := range all {
		values[v.Key()] = v.Encode()
	}
	return store.PutVerificationValues(ctx, values)
}
