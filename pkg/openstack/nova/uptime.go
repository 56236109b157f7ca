package nova

import (
	"context"
	"net/url"
	"regexp"
	"strconv"
	"time"
)

// UptimeResolution is how much longer than its uptime a machine may have been running: uptime(1) prints whole minutes.
const UptimeResolution = time.Minute

// Uptime returns for how long a host's kernel has been running. Nova gets it by an RPC to the host, and responds with
// 500 after a minute if that host is dead but still up in Nova. IsDenied is true for the error if the uptime is not to
// be had: the policy denies it, the driver has none, or its format is unknown.
//
// The field of microversion 2.88 would not do. Since Nova 32 it is cached, and may describe the previous boot.
func (c *Client) Uptime(ctx context.Context, host string) (time.Duration, error) {
	op := "read the uptime of " + host
	h, err := c.Hypervisor(ctx, host)
	if err != nil {
		return 0, err
	}
	if h.ID == "" {
		return 0, &Error{Op: op, Kind: ErrRefused, Message: "it has no hypervisor"}
	}
	r := request{op: op, path: "os-hypervisors/" + url.PathEscape(h.ID) + "/uptime", maxVersion: noUptime, unhedged: true}
	shown, err := get[struct{ Uptime string }](ctx, c, r, "hypervisor")
	if details(err).Kind == ErrNotFound { // the cached hypervisor is stale
		c.hypervisors.Delete(host)
	}
	if err != nil {
		return 0, err
	}
	uptime, ok := parseUptime(shown.Uptime)
	if !ok {
		return 0, &Error{Op: op, Kind: ErrRefused, Message: "its format is unknown"}
	}
	return uptime, nil
}

// uptimeFormat matches the output of uptime(1) from procps, BusyBox and GNU coreutils, which libvirt's driver passes on.
// Its groups are the days, and then either the hours and minutes, or the minutes alone.
var uptimeFormat = regexp.MustCompile(`\bup +(?:(\d{1,5}) days?,? +)?(?:(\d\d?):(\d\d)|(\d\d?) min),`)

func parseUptime(text string) (uptime time.Duration, ok bool) {
	groups := uptimeFormat.FindStringSubmatch(text)
	if groups == nil {
		return 0, false
	}
	for n, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Minute} {
		count, _ := strconv.Atoi(groups[n+1]) // a group that did not match counts as 0
		uptime += time.Duration(count) * unit
	}
	return uptime, true
}
