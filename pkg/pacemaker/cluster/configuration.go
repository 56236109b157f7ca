package cluster

import (
	"context"
	"fmt"
	"os"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// ReadCIB returns the whole CIB as XML. Do not log it: it may contain passwords.
func ReadCIB(ctx context.Context) ([]byte, error) {
	out, _, err := tools.Run(ctx, 0, "cibadmin", "--query")
	if err != nil {
		return nil, fmt.Errorf("%w: read its configuration: %w", ErrUnavailable, err)
	}
	return out, nil
}

// ParseWithAgents parses a CIB, and adds what only the agents on this machine show: their FenceActions, and which
// resources run nova-evac under the name of an older agent.
func ParseWithAgents(ctx context.Context, text []byte) (cib.Config, error) {
	c, err := cib.Parse(text)
	if err != nil {
		return c, err
	}
	self, _ := os.Executable() // without it, no agent is recognized
	resolveAliases(&c, "/", self)
	var types []string
	for _, p := range c.Primitives {
		if p.IsFenceDevice() {
			types = append(types, p.ConfiguredType())
		}
	}
	c.FenceActions = Pacemaker{}.FenceActions(ctx, types)
	return c, nil
}

// ReadConfig reads and parses the cluster's configuration. Its errors wrap ErrUnavailable.
func ReadConfig(ctx context.Context) (cib.Config, error) {
	text, err := ReadCIB(ctx)
	if err != nil {
		return cib.Config{}, err
	}
	c, err := cib.Parse(text)
	if err != nil {
		return c, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return c, nil
}
