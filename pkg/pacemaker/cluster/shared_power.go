package cluster

import (
	"context"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// SharedPowerError means that a node was not switched, because that might have switched another node's machine.
type SharedPowerError struct{ cib.SharedPower }

// Error names both nodes and their devices.
func (e SharedPowerError) Error() string {
	return fmt.Sprintf("%s was not switched. %s. Correct the address or plug that is wrong", e.Node, e.SharedPower)
}

// CheckUnshared returns a SharedPowerError if the node's fence devices would switch the same machine as another node's.
// It reads the configuration afresh, and fails if it cannot.
func (*Power) CheckUnshared(ctx context.Context, node string) error {
	c, err := ReadConfig(ctx)
	if err != nil {
		return err
	}
	if shared := c.SharedPower()[node]; !shared.IsZero() {
		return SharedPowerError{shared}
	}
	return nil
}
