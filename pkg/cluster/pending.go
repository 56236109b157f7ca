package cluster

import "context"

// BeingFenced returns the nodes whose fencing is in progress.
func (Pacemaker) BeingFenced(ctx context.Context) (nodes []string, err error) {
	out, _, err := run(ctx, 0, "stonith_admin", historyArgs...)
	if err != nil {
		return nil, err
	}
	all, err := events(out)
	for _, e := range all {
		if e.Attr("status") == "pending" && e.Attr("action") != "on" {
			nodes = append(nodes, e.Attr("target"))
		}
	}
	return nodes, err
}
