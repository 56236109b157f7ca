package cluster

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Controller is the cluster as a supervisor reaches it.
type Controller struct {
	Pacemaker
	*Power
	Recovery
	Parking
	Witness Witness
}

// WhyFenced asks the witness.
func (c Controller) WhyFenced(ctx context.Context, node string) (record.Cause, error) {
	return c.Witness.WhyFenced(ctx, node)
}

// Coverage returns how the cluster's configuration gets fenced nodes recorded.
func (Pacemaker) Coverage(ctx context.Context) (Coverage, error) {
	c, err := ReadConfig(ctx)
	return CoverageOf(c), err
}

// Attribute returns the values of a transient node attribute, by node.
func (Pacemaker) Attribute(ctx context.Context, name string) (map[string]string, error) {
	return Attribute(name).Values(ctx)
}
