package cluster

import (
	"cmp"
	"context"
	"time"
)

// Each supervisor sets these attributes for its node, from its start to its end.
const (
	// VersionAttribute has the supervisor's version.
	VersionAttribute Attribute = "nova-evac-version"
	// ClockAttribute has the difference between the clocks of the
	// supervisor's machine and of Nova. Nobody else can know it.
	ClockAttribute Attribute = "nova-evac-clock"
)

// Versions gives the supervisors' versions, by node. Commit 2cb2d71 and some later ones set
// only ClockAttribute, so all of them count as 2cb2d71. be46dcd sets neither, and is left out.
func Versions(ctx context.Context) (map[string]string, error) {
	versions, err := VersionAttribute.Values(ctx)
	if err != nil {
		return nil, err
	}
	clocks, err := ClockAttribute.Values(ctx)
	for node := range clocks {
		versions[node] = cmp.Or(versions[node], "2cb2d71")
	}
	return versions, err
}

// Clocks gives how far the clocks of the supervisors' machines are from Nova's, by node.
func Clocks(ctx context.Context) (map[string]time.Duration, error) {
	values, err := ClockAttribute.Values(ctx)
	if err != nil {
		return nil, err
	}
	clocks := map[string]time.Duration{}
	for node, value := range values {
		if d, err := time.ParseDuration(value); err == nil {
			clocks[node] = d
		}
	}
	return clocks, nil
}

// Keep sets a node's attribute to what value returns, and checks each minute whether that has changed.
// When ctx ends, it empties the attribute: an older supervisor, which does not set it, may follow.
func (a Attribute) Keep(ctx context.Context, node string, value func() string) {
	keep(ctx, value, func(ctx context.Context, value string) error { return a.Set(ctx, node, value) })
}

func keep(ctx context.Context, value func() string, set func(ctx context.Context, value string) error) {
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for told := ""; ; {
		if now := value(); now != told && set(ctx, now) == nil { // on an error, the next minute tries again
			told = now
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
			_ = set(ending, "")
			return
		}
	}
}
