package cluster

import (
	"bytes"
	"context"

	"github.com/nova-evac/nova-evac/pkg/pacemaker"
)

// Attribute is the name of a private node attribute. Private attributes are not written to the CIB, so changing one
// starts no transition.
type Attribute string

// Values returns the attribute's value by node, omitting nodes where it is unset or empty.
func (a Attribute) Values(ctx context.Context) (map[string]string, error) {
	out, code, err := run(ctx, 0, "attrd_updater", "--name", string(a), "--all", "--query")
	if err != nil && code != pacemaker.ExitConfig { // ExitConfig: no node has the attribute
		return nil, err
	}
	if err == nil && len(bytes.TrimSpace(out)) > 0 && !bytes.Contains(out, []byte(`host="`)) {
		return nil, errIncomplete("attrd_updater", "the nodes")
	}
	return parseAttributes(out), nil
}

// Set sets the attribute's value on a node, which need not be known to the cluster.
func (a Attribute) Set(ctx context.Context, node, value string) error {
	_, _, err := run(ctx, 0, "attrd_updater", "--name", string(a), "--node", node, "--update", value,
		"--private", "--delay", "0")
	return err
}
