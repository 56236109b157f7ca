package cluster

import (
	"bytes"
	"context"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// Attribute is the name of a private node attribute. Private attributes are not written to the CIB, so changing one
// starts no transition.
type Attribute string

// keyPrefix begins the result of KeyOf.
const keyPrefix = "asked."

// KeyOf returns the node name under which an Attribute about the fencing of a node is stored. The node's own name would
// not do, because Pacemaker soon discards all attributes of a lost node.
func KeyOf(node string) string { return keyPrefix + node }

// NodeOfKey is the inverse of KeyOf.
func NodeOfKey(key string) string { return strings.TrimPrefix(key, keyPrefix) }

// Values returns the attribute's value by node, omitting nodes where it is unset or empty.
func (a Attribute) Values(ctx context.Context) (map[string]string, error) {
	out, code, err := run(ctx, 0, "attrd_updater", "--name", string(a), "--all", "--query")
	if err != nil && code != tools.ExitConfig { // ExitConfig: no node has the attribute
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

// setHere sets the attribute's value on this node, which may be a remote one. An empty value deletes it.
//
// The first request for a name decides whether the attribute is private on all nodes, even if that request is a
// deletion (seen on Pacemaker 2.1.5).
func (a Attribute) setHere(ctx context.Context, value string) error {
	args := []string{"--name", string(a), "--delete", "--private"}
	if value != "" {
		args = append(args[:2], "--update", value, "--private", "--delay", "0")
	}
	_, _, err := run(ctx, 0, "attrd_updater", args...)
	return err
}

// parseAttributes parses the output of attrd_updater --query, which has one line per node: name="…" host="…"
// value="…" (tools/attrd_updater.c).
func parseAttributes(out []byte) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(string(out)) {
		_, rest, _ := strings.Cut(line, `host="`)
		host, rest, found := strings.Cut(rest, `" value="`)
		value, _, ended := strings.Cut(rest, `"`)
		if found && ended && value != "" {
			values[host] = value
		}
	}
	return values
}
