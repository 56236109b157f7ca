package fence

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// This file has the rule of a fence_nova_patience without silence_timeout, which does not ask the BMC. A single
// unreachable host is presumed dead. Many hosts that become unreachable together are more likely behind a rebooting
// switch, so they are probed for a grace period. The only inputs are the CIB and the results of the probes.

const (
	// minUnreachable is the number of hosts that must become unreachable together to count as a network failure. Two
	// are not enough, because they may share a chassis with one power supply.
	minUnreachable = 3
	// detectionSpread is how far apart the cluster may detect the loss of two hosts that failed at the same moment. It
	// covers the interval and timeout of their monitors, at most 20 s, and the delays of a busy controller.
	detectionSpread = 30 * time.Second
	// reconnectDelay is how much later the cluster may lose a host whose controller became unreachable as well.
	// Pacemaker schedules nothing new until the other hosts have been probed, and then spends a minute trying to
	// connect to that host.
	reconnectDelay = 90 * time.Second
)

// MinFailureTimeout returns the shortest failure-timeout that remote connections need for the given patience. With a
// shorter one, the last hosts of a network failure would not be counted as part of it.
func MinFailureTimeout(patience time.Duration) time.Duration { return patience + reconnectDelay }

// remote is the state of a remote node, as the CIB and the records show it.
type remote struct {
	// connected is true while the cluster counts the host as a member. Its loss may not have been detected yet.
	connected bool
	// lostAt is when the cluster last detected that the host was unreachable, and failedAt when its connection last
	// failed for any reason. Both are by a controller's clock, and zero if there is no recent failure.
	lostAt, failedAt time.Time
	// offReason explains why the host must be off even if it responds. It is empty if the host may stay on.
	offReason string
	// singletons is as in cluster.NodeStatus.
	singletons []string
}

// remotes holds the remote nodes of a cluster, by node name.
type remotes map[string]*remote

// requireOff notes that the named node must be off, and why. It ignores unknown nodes.
func (rs remotes) requireOff(name, reason string) {
	if host := rs[name]; host != nil {
		host.offReason = reason
	}
}

// checkMaySpare returns nil if the host may keep its power, provided that it responds. Otherwise it returns the reason
// to cut the power without probing.
func (rs remotes) checkMaySpare(name string) error {
	switch host := rs[name]; {
	case host == nil:
		return errors.New("it is not a remote node of the cluster")
	case host.offReason != "":
		return errors.New(host.offReason)
	case len(host.singletons) > 0:
		return fmt.Errorf("%s runs there and is not a plain clone, so it would run on two nodes",
			strings.Join(host.singletons, ", "))
	}
	return nil
}

// connected returns the hosts that the cluster counts as members, except those that must be off. Some of them may just
// have become unreachable.
func (rs remotes) connected() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(rs)) {
		if rs[name].connected && rs[name].offReason == "" {
			names = append(names, name)
		}
	}
	return names
}

// lostGroup is a group of hosts that were lost together.
type lostGroup struct {
	hosts []string
	// since is when the first of them was lost.
	since time.Time
}

// isNetworkFailure reports whether the group is large enough to count as a network failure.
func (o lostGroup) isNetworkFailure() bool { return len(o.hosts) >= minUnreachable }

// remaining returns what remains of the grace period. The period begins with the loss of the first host, so a host
// whose fencing starts late gets no extra time.
func (o lostGroup) remaining(patience time.Duration, now time.Time) time.Duration {
	return min(max(patience-now.Sub(o.since), 0), patience)
}

// lossTime and failureTime select the event by which groupAround groups hosts.
func lossTime(r *remote) time.Time    { return r.lostAt }
func failureTime(r *remote) time.Time { return r.failedAt }

// detectedGroup returns the group of the host that is about to be fenced, as far as the cluster has detected it.
func (rs remotes) detectedGroup(name string, now time.Time) lostGroup {
	return rs.groupAround(name, nil, now, detectionSpread, lossTime)
}

// probedGroup returns the host's whole group, including the unreachable hosts that the cluster still counts as
// connected. If a second switch reboots soon after the first, its hosts get a grace period of their own.
func (rs remotes) probedGroup(name string, unreachable []string, patience time.Duration, now time.Time) lostGroup {
	if group := rs.groupAround(name, unreachable, now, detectionSpread, lossTime); group.isNetworkFailure() {
		return group
	}
	// The host may be a straggler of an earlier group: see reconnectDelay.
	return rs.groupAround(name, unreachable, now, MinFailureTimeout(patience), failureTime)
}

// groupAround returns the named host and all hosts whose event is within window of its own. timeOf returns the time of
// a host's event; for the hosts in unreachable, that time is now. Other hosts that must be off do not count.
func (rs remotes) groupAround(name string, unreachable []string, now time.Time, window time.Duration,
	timeOf func(*remote) time.Time) lostGroup {
	at := timeOf(rs[name])
	if at.IsZero() {
		at = now
	}
	group := lostGroup{hosts: []string{name}, since: at}
	for _, other := range slices.Sorted(maps.Keys(rs)) {
		otherAt := timeOf(rs[other])
		if slices.Contains(unreachable, other) {
			otherAt = now
		}
		if other == name || rs[other].offReason != "" || otherAt.IsZero() || at.Sub(otherAt).Abs() > window {
			continue
		}
		group.hosts = append(group.hosts, other)
		if otherAt.Before(group.since) {
			group.since = otherAt
		}
	}
	return group
}

// parseRemotes extracts the state of the remote nodes from the CIB's XML. Guest nodes are skipped.
func parseRemotes(cibXML []byte) (remotes, error) {
	c, err := cib.Parse(cibXML)
	if err != nil {
		return nil, err
	}
	hosts := remotes{}
	for _, r := range c.Remotes() {
		if r.Resource != "" && !r.Guest {
			own := cluster.StatusOf(c, r.Name)
			hosts[r.Name] = &remote{connected: own.Joined, singletons: own.Singletons}
			if own.Terminate {
				hosts.requireOff(r.Name, "its fencing was explicitly requested")
			}
		}
	}
	for _, node := range c.Status.Find("node_state") {
		for _, pair := range node.Find("transient_attributes", "instance_attributes", "nvpair") {
			attribute, value := pair.Attr("name"), pair.Attr("value")
			operation, isFailure := strings.CutPrefix(attribute, "last-failure-")
			connection, action, _ := strings.Cut(operation, "#") // compute-1#monitor_3000
			host := hosts[connection]
			seconds, err := strconv.ParseInt(value, 10, 64)
			if !isFailure || host == nil || err != nil {
				continue
			}
			at := time.Unix(seconds, 0)
			if at.After(host.failedAt) {
				host.failedAt = at
			}
			if strings.HasPrefix(action, "monitor") && at.After(host.lostAt) {
				host.lostAt = at
			}
		}
	}
	for _, l := range c.Locations {
		if node, isBan := cluster.BannedNode(l.ID); isBan {
			hosts.requireOff(node, "it must stay off until its instances have moved")
		}
	}
	return hosts, nil
}
