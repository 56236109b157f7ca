package fence

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// Patience is the fence agent fence_nova_patience, which keeps healthy hosts powered on during a network failure. It is
// the only device in the first fencing level of compute hosts.
//
// If off fails, the next level cuts the power. If it succeeds, the host is spared, and Pacemaker treats that as a fencing.
// A fencing that failed instead would keep a cluster with clones from starting anything anywhere. With silence_timeout,
// package sparing decides; otherwise network_failure.go does.
//
// Set all fields before calling Run.
type Patience struct {
	Protocol
	Silence
	CIB CIBReader
	// Records returns the records of fenced hosts.
	Records func(context.Context) ([]record.Stored, error)
	// Probe checks whether the machine of a remote node is on.
	Probe func(ctx context.Context, node string) (cluster.ProbeResult, error)
	// FencingRequester returns the client that is currently requesting the fencing of a node. It is empty if there is
	// none other than the cluster itself.
	FencingRequester func(ctx context.Context, node string) (string, error)
}

const (
	// probeInterval is the time between two probes of a host. A booting machine refuses connections only briefly before
	// pacemaker_remote starts, and the device must not miss that window.
	probeInterval = 250 * time.Millisecond
	// minProbes is how often a host is probed even if its grace period has expired, since a packet may be lost.
	minProbes = 4
	// maxConcurrentProbes bounds the number of hosts that are probed concurrently.
	maxConcurrentProbes = 200
	// recheckInterval is the time between two checks that the host may still be spared. It grows by
	// recheckIntervalPerHost for each unreachable host, because the device runs once for each of them, and every check
	// reads the whole cluster.
	recheckInterval        = 10 * time.Second
	recheckIntervalPerHost = 100 * time.Millisecond
)

// Run performs one action and returns the exit code. If args is empty, it reads the parameters from stdin.
func (p *Patience) Run(ctx context.Context, args []string, stdin io.Reader) int {
	r, code, done := p.parseRequest(args, stdin)
	if done {
		return code
	}
	patience, patienceErr := ocf.PatienceParameter.Duration(r.raw[ocf.PatienceParameter.Name])
	if warning := ocf.PatienceParameter.LimitWarning(r.raw[ocf.PatienceParameter.Name]); warning != "" {
		p.warn("%s", warning)
	}
	if patienceErr != nil {
		patience = DefaultPatience
	}
	timeout, timeoutErr := p.silenceTimeout(r)
	if p.rejects(r, errors.Join(patienceErr, timeoutErr)) {
		return exitError
	}
	switch action := r.action; {
	case action == "off", action == "reboot":
		node, err := r.node()
		if err != nil {
			return p.fail(err)
		}
		if timeout > 0 {
			err = p.offUnlessSilent(ctx, node, p.capWait(ctx, p.CIB, node, timeout))
		} else {
			err = p.off(ctx, node, patience)
		}
		if err == nil {
			return exitOK
		}
		return p.fail(fmt.Errorf("%s is passed to the next fencing level, which cuts its power: %w", node, err))
	case action == "validate-all":
		return exitOK
	case action == "monitor", action == "list", action == "list-status", action == "status":
		return p.list(ctx, action)
	case action == "on":
		return p.fail(errors.New("on: unsupported action: this device does not control power"))
	}
	return p.fail(fmt.Errorf("unknown action %q", r.action))
}

// list checks that the cluster can be read, and prints its remote nodes if action calls for them.
func (p *Patience) list(ctx context.Context, action string) int {
	hosts, err := p.loadRemotes(ctx)
	if err != nil {
		return p.fail(err)
	}
	return p.printHosts(slices.Sorted(maps.Keys(hosts)), action)
}

// loadRemotes reads the state of the remote nodes from the CIB and the records.
func (p *Patience) loadRemotes(ctx context.Context) (remotes, error) {
	text, err := p.CIB(ctx)
	if err != nil {
		return nil, err
	}
	hosts, err := parseRemotes(text)
	if err != nil {
		return nil, err
	}
	records, err := p.Records(ctx)
	for _, r := range records {
		if r.Err != nil || r.Phase != record.Returning {
			hosts.requireOff(r.NodeName(), "it was fenced, and is not back in service")
		}
	}
	return hosts, err
}

// offUnlessSilent is like off, by the rules of package sparing.
func (p *Patience) offUnlessSilent(ctx context.Context, node string, timeout time.Duration) error {
	rule, isMember := p.decide(ctx, p.Protocol, node, timeout)
	switch {
	case isMember: // a success must never spare one
		return errors.New("it is not a remote node of the cluster")
	case rule.Outcome == sparing.Cut:
		return errors.New(rule.Reason)
	}
	fmt.Fprintf(p.Stderr, "%s keeps its power and its instances: %s\n", node, rule.Reason)
	return nil
}

// off returns nil if the host responds and may keep its power. Otherwise it returns the reason to cut the power.
func (p *Patience) off(ctx context.Context, node string, patience time.Duration) error {
	start := time.Now()
	hosts, err := p.loadRemotes(ctx)
	if err != nil {
		return err
	}
	if err := hosts.checkMaySpare(node); err != nil {
		return err
	}
	group := hosts.detectedGroup(node, start)
	if !group.isNetworkFailure() {
		group = hosts.probedGroup(node, p.unreachable(ctx, hosts.connected(), node), patience, start)
	}
	if !group.isNetworkFailure() {
		return fmt.Errorf("unreachable hosts: %d; a network failure is assumed only with %d or more",
			len(group.hosts), minUnreachable)
	}
	if err := p.recheckMaySpare(ctx, node); err != nil {
		return err
	}
	until := start.Add(group.remaining(patience, start))
	fmt.Fprintf(p.Stderr, "%s became unreachable together with %d other hosts. It is probed until %s, "+
		"and keeps its power until then\n",
		node, len(group.hosts)-1, until.UTC().Format(time.RFC3339))
	grace := GracePeriod{Hosts: len(group.hosts), Since: group.since, Until: until}
	published := p.publishAsync(ctx, node, grace.String())
	err = p.awaitResponse(ctx, node, until, recheckInterval+time.Duration(len(group.hosts))*recheckIntervalPerHost)
	<-published
	<-p.publishAsync(ctx, node, "")
	if err == nil {
		fmt.Fprintf(p.Stderr, "%s is reachable again after %v: it keeps its power and its instances\n",
			node, time.Since(start).Round(time.Second))
	}
	return err
}

// unreachable probes all nodes but except, and returns those that do not respond.
func (p *Patience) unreachable(ctx context.Context, nodes []string, except string) (unreachable []string) {
	var mu sync.Mutex
	probes := parallel.Limited(maxConcurrentProbes)
	for _, node := range nodes {
		if node == except {
			continue
		}
		probes.Go(func() {
			result, err := p.Probe(ctx, node)
			if err == nil && result == cluster.Unreachable || errors.Is(err, cluster.ErrUnresolved) {
				mu.Lock()
				defer mu.Unlock()
				unreachable = append(unreachable, node)
			}
		})
	}
	probes.Wait()
	return unreachable
}

// publishAsync calls Publish in the background, because reporting to `status` must not delay the probes. The returned
// channel is closed when Publish has returned.
func (p *Patience) publishAsync(ctx context.Context, node, value string) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := p.Publish(ctx, node, value); err != nil {
			p.warn("publish the grace period for 'nova-evac status': %v", err)
		}
	}()
	return done
}

// awaitResponse probes a host until it responds or the grace period ends at until. It returns nil only if the host may
// keep its power. Meanwhile it calls recheckMaySpare at intervals of recheck.
func (p *Patience) awaitResponse(ctx context.Context, node string, until time.Time, recheck time.Duration) error {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	lastCheck := time.Now()
	for probes := 1; ; probes++ {
		result, err := p.Probe(ctx, node)
		if errors.Is(err, cluster.ErrUnresolved) { // the name server may be behind the same switch
			result, err = cluster.Unreachable, nil
		}
		switch {
		case err != nil:
			return err
		case result == cluster.Connectable:
			return p.recheckMaySpare(ctx, node) // a fencing may have been requested since the last check
		case result == cluster.Reachable:
			return errors.New("it refuses connections, as a booting machine does, so its instances are off")
		case result == cluster.NotProbed:
			return errors.New("the cluster has no address for it")
		case probes >= minProbes && !time.Now().Before(until):
			return errors.New("it did not respond within the grace period")
		}
		if time.Since(lastCheck) >= recheck {
			if err := p.recheckMaySpare(ctx, node); err != nil {
				return err
			}
			lastCheck = time.Now()
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return errors.New("interrupted")
		}
	}
}

// recheckMaySpare returns an error if the host must be off however it responds, or if that cannot be determined.
// Sparing a host that must be off would cause split brain.
func (p *Patience) recheckMaySpare(ctx context.Context, node string) error {
	requester, err := p.FencingRequester(ctx, node)
	if err != nil {
		return err
	}
	if requester != "" {
		return fmt.Errorf("%s requested its fencing", requester)
	}
	hosts, err := p.loadRemotes(ctx)
	if err != nil {
		return err
	}
	return hosts.checkMaySpare(node)
}
