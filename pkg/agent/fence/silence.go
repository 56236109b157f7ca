package fence

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

// Silence is what an agent needs to apply the rules of package sparing, and to tell operators of the result.
type Silence struct {
	Cluster sparing.Cluster
	// Publish sets a node's GracePeriodAttribute for `status`. An empty value ends the grace period.
	Publish func(ctx context.Context, node, value string) error
	// PublishVerdict writes sparing.VerdictAttribute.
	PublishVerdict func(ctx context.Context, node, value string) error
}

// publishTimeout keeps a publication that hangs from using up OffMargin.
const publishTimeout = 5 * time.Second

// decide waits for the rule that decides about a node, and publishes the wait and its end.
func (s Silence) decide(ctx context.Context, p Protocol, node string, timeout time.Duration) (
	rule sparing.Rule, isMember bool) {
	began, hasGracePeriod := time.Now(), false
	rule, evidence := sparing.Await(ctx, s.Cluster, node, timeout, func(until time.Time) {
		ctx, cancel := context.WithTimeout(ctx, publishTimeout)
		defer cancel()
		hasGracePeriod = true
		if err := s.Publish(ctx, node, GracePeriod{Hosts: 1, Since: began, Until: until}.String()); err != nil {
			p.warn("publish the grace period for 'nova-evac status': %v", err)
		}
	})
	if timeout == 0 { // the device of a member's first level has published the verdict
		return rule, evidence.Member
	}
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	verdict := evidence.Verdict(rule.Outcome, began, time.Now())
	if err := s.PublishVerdict(ctx, node, verdict.String()); err != nil {
		p.warn("publish the verdict for 'nova-evac status': %v", err)
	}
	if hasGracePeriod {
		_ = s.Publish(ctx, node, "") // it also expires
	}
	return rule, evidence.Member
}

// node returns the name of the node that is to be fenced.
func (r request) node() (string, error) {
	node := cmp.Or(r.raw["nodename"], r.given["plug"])
	if err := record.CheckHost(node); err != nil {
		return "", fmt.Errorf("off: set plug to the node's name in the cluster: %w", err)
	}
	return node, nil
}
