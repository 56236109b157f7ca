package cluster

import "context"

// BeingFenced returns the nodes whose fencing is in progress.
func (Pacemaker) BeingFenced(ctx context.Context) ([]string, error) {
	return pendingTargets(ctx, func(action string) bool { return action != "on" })
}

// BeingSwitched is like BeingFenced, and includes the nodes that are being powered on. The fencer completes a request
// even if its client has gone (seen on 2.1.5).
func (Pacemaker) BeingSwitched(ctx context.Context) ([]string, error) {
	return pendingTargets(ctx, func(string) bool { return true })
}

func pendingTargets(ctx context.Context, counts func(action string) bool) (nodes []string, err error) {
	out, _, err := run(ctx, 0, "stonith_admin", historyArgs...)
	if err != nil {
		return nil, err
	}
	all, err := events(out)
	for _, e := range all {
		if e.Attr("status") == "pending" && counts(e.Attr("action")) {
			nodes = append(nodes, e.Attr("target"))
		}
	}
	return nodes, err
}
