package fence

import (
	"context"
	"fmt"
	"io"

	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

// Rejoin is the fence agent fence_nova_rejoin, which keeps a full member powered on during a short network failure. It
// precedes the power devices in each level, and spares the member by failing. A success as that of Patience would have the
// member's claims taken over, and its Pacemaker would exit when it heard of its fencing.
//
// Set all fields before calling Run.
type Rejoin struct {
	Protocol
	Silence
	CIB CIBReader
}

// Run performs one action and returns the exit code. If args is empty, it reads the parameters from stdin.
func (a *Rejoin) Run(ctx context.Context, args []string, stdin io.Reader) int {
	r, code, done := a.parseRequest(args, stdin)
	if done {
		return code
	}
	timeout, timeoutErr := a.silenceTimeout(r)
	if a.rejects(r, timeoutErr) {
		return exitError
	}
	switch r.action {
	case "off", "reboot":
		node, err := r.node()
		if err != nil {
			return a.fail(err)
		}
		rule, _ := a.decide(ctx, a.Protocol, node, a.capWait(ctx, a.CIB, node, timeout))
		if rule.Outcome != sparing.Cut {
			return a.fail(fmt.Errorf("%s keeps its power: %s", node, rule.Reason))
		}
		fmt.Fprintf(a.Stderr, "%s is passed to its power device: %s\n", node, rule.Reason)
		return exitOK
	case "validate-all", "monitor":
		return exitOK
	case "on", "status", "list", "list-status": // it lists no node, so that Pacemaker never picks it by itself
		return exitOK
	}
	return a.fail(fmt.Errorf("unknown action %q", r.action))
}
