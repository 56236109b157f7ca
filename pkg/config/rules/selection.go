package rules

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Selection is a list of rules that says yes or no to each instance, such as Restarts.
type Selection interface {
	// Selects reports whether the rules select an instance of a host. That is meaningless unless missing is Nothing.
	Selects(server nova.Server, hostFacts HostFacts) (selected bool, missing Fact)
}

// FactSource has the facts that a Selection may need. *nova.Client implements it.
type FactSource interface {
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	Image(ctx context.Context, id string) (nova.Image, error)
}

// Select applies a Selection to an instance of a host. It fetches the facts that the rules need, and adds them to c.
func (c *CloudFacts) Select(
	ctx context.Context, from FactSource, rules Selection, server nova.Server, host nova.Service,
) (bool, error) {
	for {
		selected, missing := rules.Selects(server, c.Of(host))
		switch missing {
		case Aggregates:
			all, err := from.Aggregates(ctx)
			if err != nil {
				return false, err
			}
			*c = c.WithAggregates(all)
		case Image:
			image, err := from.Image(ctx, server.Image)
			if err != nil {
				return false, err
			}
			if c.Images == nil {
				c.Images = map[string]nova.Image{}
			}
			c.Images[server.Image] = image
		default:
			return selected, nil
		}
	}
}
