package fence

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

// limitReadTimeout is the part of OffMargin that remains for reading a device's limit.
const limitReadTimeout = OffMargin - sparing.Overrun - publishTimeout

// CIBReader returns the XML of the whole CIB.
type CIBReader func(context.Context) ([]byte, error)

// SilenceTimeoutOf returns the silence_timeout of a fence_nova_patience or fence_nova_rejoin device, or 0 if it has
// none. With an error, it returns the value that the agent uses instead.
func SilenceTimeoutOf(device cib.Primitive) (time.Duration, error) {
	return parseSilenceTimeout(device.Parameters[cib.SilenceTimeout])
}

// silenceTimeout is parseSilenceTimeout for a request. It warns of a value above the limit.
func (p Protocol) silenceTimeout(r request) (time.Duration, error) {
	text := r.raw[ocf.SilenceParameter.Name]
	if warning := ocf.SilenceParameter.LimitWarning(text); warning != "" {
		p.warn("%s", warning)
	}
	return parseSilenceTimeout(text)
}

// parseSilenceTimeout returns 0 if the parameter is not set. With an error it returns the default, so that a typing error
// neither blocks a fencing nor costs a host its power.
func parseSilenceTimeout(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	if strings.TrimSpace(text) == "" { // the agent strips its input, and so sees no value
		return 0, fmt.Errorf("%s is blank", cib.SilenceTimeout)
	}
	timeout, err := ocf.SilenceParameter.Duration(text)
	if err != nil {
		return sparing.DefaultTimeout, err
	}
	return timeout, nil
}

// LongestWait returns how long a device may wait if Pacemaker ends it after limit. It is never 0, which would mean that
// the device has no silence_timeout.
func LongestWait(limit time.Duration) time.Duration { return max(limit-OffMargin, time.Second) }

// capWait shortens a timeout, so that the agent decides before Pacemaker kills it. That would fail the level, and a
// member's power device is in the same level. Pacemaker does not tell an agent its limit, so it is read from the CIB.
func (p Protocol) capWait(ctx context.Context, read CIBReader, node string, timeout time.Duration) time.Duration {
	if timeout == 0 {
		return 0
	}
	limits := offLimits(read.configuration(ctx), p.As.Name, node, timeout)
	wait, why := sparing.DefaultTimeout, "the device's "+OffTimeoutParameter+" cannot be read"
	if len(limits) > 0 {
		limit := slices.Min(limits)
		wait = LongestWait(limit)
		why = fmt.Sprintf("Pacemaker ends the device after %v; 'nova-evac setup --apply' raises that", limit)
	}
	if wait < timeout {
		p.warn("waiting for %v instead of %v, because %s", wait, timeout, why)
	}
	return min(wait, timeout)
}

// configuration returns an empty configuration if the CIB cannot be read.
func (read CIBReader) configuration(ctx context.Context) (c cib.Config) {
	ctx, cancel := context.WithTimeout(ctx, limitReadTimeout)
	defer cancel()
	if text, err := read(ctx); err == nil {
		c, _ = cib.Parse(text)
	}
	return c
}

// offLimits returns the limits of the devices that an agent may be running for, since it is not told the ID either:
// those in the node's levels that have its timeout. If none has, a rule may have set the timeout on any of them.
func offLimits(c cib.Config, agent, node string, timeout time.Duration) []time.Duration {
	var all, matching []time.Duration
	for _, level := range c.LevelsOf(node) {
		for _, id := range level.Devices {
			device, _ := c.Primitive(id)
			limit, known := OffLimit(c, device)
			if device.Type != agent || !known {
				continue
			}
			all = append(all, limit)
			if configured, _ := SilenceTimeoutOf(device); configured == timeout {
				matching = append(matching, limit)
			}
		}
	}
	if len(matching) > 0 {
		return matching
	}
	return all
}
