package fence

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/cluster"
)

// This file tells a network failure from dead hosts, before their power is cut. One host that falls
// silent counts as dead. Many hosts that fall silent together are more likely behind a switch that
// reboots: fence_nova_patience asks them for a while. The CIB and the hosts' answers are the only input.

const (
	// manySilent is how many hosts have to fall silent together to be taken for a network failure. Two may
	// share a chassis with one power supply.
	manySilent = 3
	// noticedApart is how far apart the cluster may notice two hosts that fell silent at one moment. It covers
	// the interval and the timeout of their monitors, 20 s at most, and the delays of a busy controller.
	noticedApart = 30 * time.Second
	// lostLate is how much later the cluster may lose a host if the controller that
	// was connected to it fell silent, too. Pacemaker computes nothing new until the
	// other hosts were asked. Then it tries for a minute to connect to that host.
	lostLate = 90 * time.Second
)

// Remembered is how long Pacemaker has to remember that a connection failed (failure-timeout).
// With less, the last hosts of a network failure would not count as a part of it.
func Remembered(patience time.Duration) time.Duration { return patience + lostLate }

type remote struct {
	// connected is true while the cluster counts the host as a member. The host may have fallen silent unnoticed.
	connected bool
	// lost is when the cluster last noticed that the host fell silent. failed is when its connection
	// last failed, for whatever reason. Zero: not lately. Both times are by a controller's clock.
	lost, failed time.Time
	// off is why the host has to be off, even if it answers. It is empty if the host may be on.
	off string
	// single has the resources that run on the host, and may run only once in the
	// cluster. Pacemaker starts them elsewhere when it takes the host for fenced.
	single []string
}

// remotes are the remote nodes of a cluster, by name.
type remotes map[string]*remote

// keepOff notes why a host has to be off. name is the cluster's name of the host.
func (h remotes) keepOff(name, why string) {
	if host := h[name]; host != nil {
		host.off = why
	}
}

// refusal says why a host's power is to be cut without asking the host. It is nil if the host may be asked.
func (h remotes) refusal(name string) error {
	switch host := h[name]; {
	case host == nil:
		return errors.New("it is not a remote node of the cluster")
	case host.off != "":
		return errors.New(host.off)
	case len(host.single) > 0:
		return fmt.Errorf("%s runs there and is not a plain clone, so it would run on two nodes", strings.Join(host.single, ", "))
	}
	return nil
}

// connected names the hosts that the cluster counts as members, except
// those that have to be off. Some may have fallen silent a moment ago.
func (h remotes) connected() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(h)) {
		if h[name].connected && h[name].off == "" {
			names = append(names, name)
		}
	}
	return names
}

// failure is a group of hosts that were lost together.
type failure struct {
	hosts []string
	// since is when the first of them was lost.
	since time.Time
}

// ofNetwork reports whether the group is large enough for a network failure.
func (f failure) ofNetwork() bool { return len(f.hosts) >= manySilent }

// left is how much longer a host may be asked. The time counts from the first
// host that was lost: a host whose turn comes late is not asked for longer.
func (f failure) left(patience time.Duration, now time.Time) time.Duration {
	return min(max(patience-now.Sub(f.since), 0), patience)
}

// noticed gives the failure to which a host belongs that is to
// be fenced now, as far as the cluster has noticed that failure.
func (h remotes) noticed(name string, now time.Time) failure {
	return h.together(name, nil, now, noticedApart, func(o *remote) time.Time { return o.lost })
}

// failureOf gives the whole failure. silent names the connected hosts that do not answer.
// If a second switch reboots soon after the first one, the time begins anew for its hosts.
func (h remotes) failureOf(name string, silent []string, patience time.Duration, now time.Time) failure {
	if f := h.together(name, silent, now, noticedApart, func(o *remote) time.Time { return o.lost }); f.ofNetwork() {
		return f
	}
	// The host may be one that was lost late.
	return h.together(name, silent, now, Remembered(patience), func(o *remote) time.Time { return o.failed })
}

// together gives a host with all hosts to which something happened within apart of the moment when
// it happened to that host. happened gives this moment for each host; for silent hosts it is now.
func (h remotes) together(name string, silent []string, now time.Time, apart time.Duration,
	happened func(*remote) time.Time) failure {
	at := happened(h[name])
	if at.IsZero() {
		at = now
	}
	f := failure{hosts: []string{name}, since: at}
	for _, other := range slices.Sorted(maps.Keys(h)) {
		then := happened(h[other])
		if slices.Contains(silent, other) {
			then = now
		}
		if other == name || h[other].off != "" || then.IsZero() || at.Sub(then).Abs() > apart {
			continue
		}
		f.hosts = append(f.hosts, other)
		if then.Before(f.since) {
			f.since = then
		}
	}
	return f
}

func parseRemotes(cib []byte) (remotes, error) {
	c, err := cibconfig.Parse(cib)
	if err != nil {
		return nil, err
	}
	hosts := remotes{}
	for _, r := range c.Remotes() {
		if r.Resource != "" && !r.Guest {
			hosts[r.Name] = &remote{}
		}
	}
	results := cluster.Results(c.Status)
	for _, node := range c.Status.Find("node_state") {
		name := node.Attr("uname")
		if host := hosts[name]; host != nil {
			host.connected = isSo(node.Attr("in_ccm"))
			for _, id := range slices.Sorted(maps.Keys(results[name])) {
				if p, known := c.Primitive(id); known && c.Single(p) && results[name][id].Runs() {
					host.single = append(host.single, id)
				}
			}
		}
		for _, pair := range node.Find("transient_attributes", "instance_attributes", "nvpair") {
			attribute, value := pair.Attr("name"), pair.Attr("value")
			if host := hosts[name]; host != nil && attribute == "terminate" && isSo(value) {
				host.off = "its fencing was explicitly requested"
			}
			failed, ours := strings.CutPrefix(attribute, "last-failure-")
			connection, action, _ := strings.Cut(failed, "#") // compute-1#monitor_3000
			host := hosts[connection]
			seconds, err := strconv.ParseInt(value, 10, 64)
			if !ours || host == nil || err != nil {
				continue
			}
			at := time.Unix(seconds, 0)
			if at.After(host.failed) {
				host.failed = at
			}
			if strings.HasPrefix(action, "monitor") && at.After(host.lost) {
				host.lost = at
			}
		}
	}
	for _, l := range c.Locations {
		if node, apart := cluster.BannedNode(l.ID); apart {
			hosts.keepOff(node, "it must stay off until its instances have moved")
		}
	}
	return hosts, nil
}

// isSo reads a boolean of the CIB's status. Later versions of
// Pacemaker write the time since when it is true, or 0 for false.
func isSo(text string) bool {
	n, err := strconv.ParseInt(text, 10, 64)
	return cibconfig.Truth(text) || err == nil && n > 0
}
