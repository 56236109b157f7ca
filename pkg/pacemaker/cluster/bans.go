package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// This file keeps the cluster from connecting to a remote node.

// banPrefix is the ID prefix of the location constraints that BanRemote creates.
const banPrefix = "nova-evac-off-"

// BanRemote stops the cluster from connecting to a powered-off remote node, with a location constraint on the node's
// connection resource. It is idempotent, and does nothing for a node without such a resource.
//
// While the cluster tries to connect, it shows the node as online and its transition blocks; when the start times
// out, it fences the node again (seen on Pacemaker 2.1.5).
func (p *Power) BanRemote(ctx context.Context, node string) error {
	address, err := p.address(ctx, node)
	if err != nil || address == "" {
		return err
	}
	_, code, err := run(ctx, 0, "cibadmin", "--create", "--scope", "constraints", "--xml-text", BanConstraint(node))
	if err != nil && code != tools.ExitExists {
		return fmt.Errorf("keep the cluster from connecting to %s: %w", node, err)
	}
	return nil
}

// BanConstraint returns the XML of the constraint that BanRemote creates.
func BanConstraint(node string) string {
	return fmt.Sprintf(`<rsc_location id="%s" rsc="%s"><rule id="%[1]s-rule" score="-INFINITY">`+
		`<expression id="%[1]s-everywhere" attribute="#uname" operation="defined"/></rule></rsc_location>`,
		banPrefix+node, node)
}

// UnbanRemote removes the constraint of BanRemote, if there is one. An operator's own settings for the connection
// resource are not affected.
func (p *Power) UnbanRemote(ctx context.Context, node string) error {
	_, code, err := run(ctx, 0, "cibadmin", "--delete", "--xml-text",
		fmt.Sprintf(`<rsc_location id="%s%s"/>`, banPrefix, node))
	if err != nil && code != tools.ExitNoSuch {
		return fmt.Errorf("let the cluster connect to %s: %w", node, err)
	}
	return nil
}

// BannedNode returns the node banned by the constraint with the given ID. ours is false unless BanRemote created the
// constraint.
func BannedNode(constraint string) (node string, ours bool) {
	return strings.CutPrefix(constraint, banPrefix)
}

// BannedRemotes returns the nodes that are currently banned by BanRemote.
func (p *Power) BannedRemotes(ctx context.Context) ([]string, error) {
	out, code, err := run(ctx, 0, "cibadmin", "--query", "--xpath",
		"//rsc_location[starts-with(@id,'"+banPrefix+"')]")
	if code == tools.ExitNoSuch {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return parseBanned(out)
}

func parseBanned(out []byte) (nodes []string, err error) {
	constraints, err := elements(out, "rsc_location")
	for _, c := range constraints {
		nodes = append(nodes, strings.TrimPrefix(c.Attr("id"), banPrefix))
	}
	return nodes, err
}

// elements returns the elements called name in cibadmin's output, which may be empty.
func elements(out []byte, name string) ([]*cib.Element, error) {
	root, err := readXML("cibadmin", out)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return named(root, name), nil
}
