package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

const (
	siteHosts = 24
	rackHosts = 8
	// rackInstances is the number of instances on each host. The default concurrency limits have a slot for each.
	rackInstances = 16
	// busyInstances keep the evacuation of a host going for at least four rebuilds, which outlasts the detection of another.
	busyInstances = 5 * rackInstances
	// rackTimeout allows for instances that were sent to a dead host, and wait minutes for their retry.
	rackTimeout = 10 * time.Minute
)

// rack measures on the lab how much longer the evacuation of a rack takes than that of one host, and whether it
// delays the fencing of a further host.
func rack(ctx context.Context) error {
	l, err := configured(ctx, lab.Novasim, siteHosts)
	if err != nil {
		return err
	}
	defer func() { _ = l.Down() }()
	s := site{l, api.Client{URL: l.CloudURL(), HTTP: l.HTTP()}}
	var hosts []string
	for n := range rackHosts {
		hosts = append(hosts, fmt.Sprintf("compute-%d", n+1))
	}
	last := fmt.Sprintf("compute-%d", siteHosts)

	one, err := s.outage(ctx, []string{last})
	if err != nil {
		return err
	}
	tell("rack", fmt.Sprintf("1 of %d hosts, from the power cut", siteHosts), one.String(), "")
	if err := s.waitReturned(ctx, last); err != nil {
		return err
	}

	all, err := s.outage(ctx, hosts)
	if err != nil {
		return err
	}
	tell("rack", fmt.Sprintf("%d of %d hosts, from the power cut", rackHosts, siteHosts), all.String(), "")
	tell("rack", "the ratio of those two times", fmt.Sprintf("%.2f", all.back.Seconds()/one.back.Seconds()), "1.5")
	slowest := all.span(func(h hostTimes) time.Duration { return h.recorded - h.off }).last
	tell("rack", "from the power-off to the record", fmt.Sprintf("%.1f s at most", slowest.Seconds()), "")
	tell("rack", "instances scheduled to a dead host", fmt.Sprintf("%d of %d", all.resent, rackHosts*rackInstances), "0")
	if err := s.waitReturned(ctx, hosts...); err != nil {
		return err
	}

	further, err := s.furtherHost(ctx, hosts, last)
	if err != nil {
		return err
	}
	quiet := one.hosts[0]
	tell("rack", "from the detection of another failed host to its fencing",
		fmt.Sprintf("%.1f s during the rack's evacuation, %.1f s on an idle cluster",
			(further.fencing-further.noticed).Seconds(), (quiet.fencing-quiet.noticed).Seconds()), "a delay of at most 2 s")
	return nil
}

// site is a lab with the simulated cloud.
type site struct {
	*lab.Lab
	cloud api.Client
}

// hostTimes are the times from the power cut to the steps of one host's recovery.
type hostTimes struct {
	noticed   time.Duration // the monitor of its connection has failed
	fencing   time.Duration // Pacemaker has requested its fencing
	off       time.Duration // its fence device has succeeded
	recorded  time.Duration
	requested time.Duration // Nova has received the first request for one of its instances
}

// outage is the recovery of hosts that lost their power together.
type outage struct {
	hosts []hostTimes
	back  time.Duration // from the power cut until the last instance runs
	// resent counts the instances that were evacuated more than once. No rebuild fails in this cloud, so their first
	// destination was a dead host.
	resent int
}

// span is the range of a time over several hosts.
type span struct{ first, last time.Duration }

func (s span) String() string {
	if s.first == s.last {
		return fmt.Sprintf("%.1f s", s.first.Seconds())
	}
	return fmt.Sprintf("%.1f to %.1f s", s.first.Seconds(), s.last.Seconds())
}

func (o outage) span(of func(hostTimes) time.Duration) span {
	var times []time.Duration
	for _, h := range o.hosts {
		times = append(times, of(h))
	}
	return span{slices.Min(times), slices.Max(times)}
}

func (o outage) String() string {
	return fmt.Sprintf("detected after %v, powered off after %v, recorded after %v, first request after %v, all back after %.1f s",
		o.span(func(h hostTimes) time.Duration { return h.noticed }),
		o.span(func(h hostTimes) time.Duration { return h.off }),
		o.span(func(h hostTimes) time.Duration { return h.recorded }),
		o.span(func(h hostTimes) time.Duration { return h.requested }), o.back.Seconds())
}

// outage cuts the power of hosts in a fresh cloud, and waits until all their instances run elsewhere.
func (s site) outage(ctx context.Context, hosts []string) (o outage, err error) {
	if err := s.populate(ctx, hosts, rackInstances); err != nil {
		return o, err
	}
	before, err := s.cloud.State(ctx)
	if err != nil {
		return o, err
	}
	cut, err := s.cutPower(ctx, hosts...)
	if err != nil {
		return o, err
	}
	if err := s.waitCloud(ctx, "all instances to run", func(r novasim.Report) bool {
		return r.Evacuated == len(before.Instances)
	}); err != nil {
		return o, err
	}
	after, err := s.cloud.State(ctx)
	if err != nil {
		return o, err
	}
	for _, i := range after.Instances {
		o.back = max(o.back, i.Up.Sub(cut))
		if i.Accepted > 1 {
			o.resent++
		}
	}
	requests, err := s.cloud.Requests(ctx)
	if err != nil {
		return o, err
	}
	source := map[string]string{}
	for _, i := range before.Instances {
		source[i.ID] = i.Host
	}
	log, err := s.clusterLog(ctx)
	if err != nil {
		return o, err
	}
	for _, host := range hosts {
		times, err := timesOf(log, host, cut)
		if err != nil {
			return o, err
		}
		first := slices.IndexFunc(requests.Evacuations, func(e api.Sent) bool { return source[e.Instance] == host })
		times.requested = time.Unix(0, requests.Evacuations[first].At).Sub(cut)
		o.hosts = append(o.hosts, times)
	}
	return o, nil
}

// furtherHost cuts the power of a host while a rack is being evacuated, and returns when that host is recorded.
func (s site) furtherHost(ctx context.Context, rack []string, host string) (times hostTimes, err error) {
	if err := s.populate(ctx, rack, busyInstances); err != nil {
		return times, err
	}
	// The host is full, so none of the rack's instances dies with it.
	if _, err := s.cloud.AddInstances(ctx, novasim.Batch{Host: host, Count: 1}); err != nil {
		return times, err
	}
	if err := s.cloud.ChangeHost(ctx, host, novasim.HostChange{Capacity: new(1)}); err != nil {
		return times, err
	}
	if _, err := s.cutPower(ctx, rack...); err != nil {
		return times, err
	}
	if err := s.waitCloud(ctx, "the rack's evacuation to be in progress", func(r novasim.Report) bool {
		return r.InProgress+r.Evacuated >= len(rack)*rackInstances/2
	}); err != nil {
		return times, err
	}
	cut, err := s.cutPower(ctx, host)
	if err != nil {
		return times, err
	}
	return s.awaitRecord(ctx, host, cut)
}

// awaitRecord waits until a host that failed at cut is recorded.
func (s site) awaitRecord(ctx context.Context, host string, cut time.Time) (times hostTimes, err error) {
	err = lab.Wait(ctx, rackTimeout, host+" to be recorded", func(ctx context.Context) error {
		log, err := s.clusterLog(ctx)
		if err == nil {
			times, err = timesOf(log, host, cut)
		}
		return err
	})
	return times, err
}

// populate starts a fresh cloud with instances on these hosts only.
func (s site) populate(ctx context.Context, hosts []string, instances int) error {
	args := []string{"--rebuild-time", "10s"}
	for _, host := range hosts {
		args = append(args, "--instances", fmt.Sprintf("%s=%d", host, instances))
	}
	return s.RestartNovasim(ctx, args...)
}

// cutPower cuts the power of hosts concurrently, and returns when it began.
func (s site) cutPower(ctx context.Context, hosts ...string) (time.Time, error) {
	began, errs := time.Now(), make([]error, len(hosts))
	var cuts sync.WaitGroup
	for n, host := range hosts {
		cuts.Go(func() { errs[n] = s.Kill(ctx, host, "power") })
	}
	cuts.Wait()
	return began, errors.Join(errs...)
}

// waitCloud waits for a state of the cloud, and fails if the cloud was harmed.
func (s site) waitCloud(ctx context.Context, what string, reached func(novasim.Report) bool) error {
	return lab.Wait(ctx, rackTimeout, what, func(ctx context.Context) error {
		r, err := s.cloud.Check(ctx)
		switch {
		case err != nil:
			return err
		case len(r.Breaches) > 0:
			return fmt.Errorf("%w: the cloud was harmed: %+v", lab.ErrNever, r.Breaches)
		case !reached(r):
			return fmt.Errorf("%d evacuated, %d in progress, %d waiting", r.Evacuated, r.InProgress, r.Waiting)
		}
		return nil
	})
}

// waitReturned waits until hosts have returned to service, and the cluster is idle.
func (s site) waitReturned(ctx context.Context, hosts ...string) error {
	for _, host := range hosts {
		if err := letIn(ctx, s.Lab, host); err != nil {
			return err
		}
	}
	if err := s.WaitOnline(ctx); err != nil {
		return err
	}
	_, err := s.Exec(ctx, "ctl1", "crm_resource", "--wait", "--timeout=120s")
	return err
}

// clusterLog returns the lines of all controllers' Pacemaker logs that timesOf needs.
func (s site) clusterLog(ctx context.Context) (string, error) {
	var log strings.Builder
	for _, node := range lab.Controllers {
		text, err := s.Exec(ctx, node, "sed", "-nE", `/Result of monitor|Requesting fencing|Operation 'off'|nova-evac-host-/p`,
			"/var/log/pacemaker/pacemaker.log")
		if err != nil {
			return "", err
		}
		log.WriteString(text)
	}
	return log.String(), nil
}

// timesOf finds the steps of a host's fencing in Pacemaker's log, as 2.1.5 words them.
func timesOf(log, host string, cut time.Time) (times hostTimes, err error) {
	for pattern, into := range map[string]*time.Duration{
		`Result of monitor operation for HOST on \S+ (Timed Out|Error)`:  &times.noticed,
		`Requesting fencing \(\w+\) (of|targeting) node HOST\s`:          &times.fencing,
		`Operation 'off' \S+ targeting HOST using ipmi-HOST returned 0 `: &times.off,
		`\+\+ .*id="nova-evac-host-HOST"`:                                &times.recorded,
	} {
		step := regexp.MustCompile(strings.ReplaceAll(pattern, "HOST", regexp.QuoteMeta(host)))
		var found []time.Duration
		for line := range strings.Lines(log) {
			stamp := line[:min(len(line), len(time.StampMilli))] // it has no year
			at, err := time.ParseInLocation("2006 "+time.StampMilli, cut.Format("2006 ")+stamp, time.Local)
			if err == nil && at.After(cut) && step.MatchString(line) {
				found = append(found, at.Sub(cut))
			}
		}
		if len(found) == 0 {
			return times, fmt.Errorf("no line of Pacemaker's log matches %s", step)
		}
		*into = slices.Min(found)
	}
	return times, nil
}
