package chaos

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the commands of a story: see story.go

const (
	// gapTime is how long Nova's messaging fails after a controller's death, and apiGapTime how long its API does.
	gapTime, apiGapTime = 2 * time.Minute, 25 * time.Second
	// quietOffset keeps a story's commands, and the seconds of its transcript, away from the polls of the site.
	quietOffset = 250*time.Millisecond + 79*time.Nanosecond
	// storyTime is the time of day at a transcript's 0:00, which alerts quote. The site has begun calmTime before.
	storyTime, calmTime = 2 * time.Hour, 5 * time.Minute
)

// layout is the site of a story.
type layout struct {
	// instances has their number on each host. They are named from vm-1 on, in the order of the hosts.
	instances   []int
	rebuildTime time.Duration
	// areFromImages: the instances' root disks are no volumes. areInGroups: the first ones of all hosts form an
	// anti-affinity group, and so do the second ones, and so on.
	areFromImages, areInGroups bool
	// storage gives the hosts their storages. Otherwise each has a directory on its own disk.
	storage []func(*stage)
}

// batches returns the instances of a host.
func (l layout) batches(host string, count int) []novasim.Batch {
	all := slices.Repeat([]novasim.Batch{{Host: host, FromImage: l.areFromImages}}, count)
	for n := range all {
		if l.areInGroups {
			all[n].Group = fmt.Sprint("group-", n+1)
		}
	}
	return all
}

// layoutCommands describe the site. Each gets the numbers in its line.
var layoutCommands = []struct {
	pattern string
	apply   func(l *layout, n []int)
}{
	{`the site has ([1-9]\d*) hosts with ([1-9]\d*) instances? each`, func(l *layout, n []int) {
		l.instances = slices.Repeat([]int{n[1]}, n[0])
	}},
	{`compute-(\d+) has (\d+) instances?`, func(l *layout, n []int) { l.instances[n[0]-1] = n[1] }},
	{`a rebuild takes (\d+) s`, func(l *layout, n []int) { l.rebuildTime = time.Duration(n[0]) * time.Second }},
	{`the instances were booted from images`, func(l *layout, _ []int) { l.areFromImages = true }},
	{`each host's first instances are an anti-affinity group, and so on`, func(l *layout, _ []int) {
		l.areInGroups = true
	}},
}

// storyCommand is something that can happen in a story. do gets the part of its line that is in parentheses.
type storyCommand struct {
	pattern string
	// isQuiet is true if the line does not appear in the transcript.
	isQuiet bool
	do      func(s *stage, argument string)
}

var storyCommands = []storyCommand{
	{`wait (\d{1,4}[sm])`, true, func(_ *stage, text string) {
		d, _ := time.ParseDuration(text) // the pattern has checked it
		time.Sleep(d)
	}},
	{`wait until Nova has accepted the evacuations of (compute-\d+)`, true, (*stage).awaitRequests},
	{`wait until (compute-\d+) is fenced`, true, func(s *stage, host string) {
		s.await(host+" is fenced", func() bool { return s.recordOfHost(host).Gen > 0 })
	}},

	{`(compute-\d+) loses its power`, false, func(s *stage, host string) { s.crash("story", s.compute(host)) }},
	{`(compute-\d+) dies for good`, false, func(s *stage, host string) {
		s.locked(func() { s.compute(host).isBroken = true })
		s.crash("story", s.compute(host))
	}},
	{`(compute-\d+) hangs`, false, func(s *stage, host string) { s.hang("story", s.compute(host)) }},
	{`(compute-\d+) panics`, false, func(s *stage, host string) { s.panics(s.compute(host)) }},
	{`(compute-\d+) loses its network`, false, func(s *stage, host string) {
		s.cutOff(s.compute(host), lines{cluster: true, heartbeats: true})
	}},
	{`the plug of (compute-\d+) is pulled`, false, func(s *stage, host string) {
		s.cutOff(s.compute(host), lines{cluster: true, heartbeats: true, bmc: true})
		s.crash("story", s.compute(host))
	}},
	{`(compute-\d+) is connected again`, false, func(s *stage, host string) { s.reconnect(s.compute(host)) }},
	{`(ctl[1-3]) loses its power`, false, func(s *stage, name string) { s.controllerFails(name, novasim.Passes) }},
	{`the owner of (compute-\d+) loses its power`, false, func(s *stage, host string) {
		s.controllerFails(s.recordOfHost(host).Owner, novasim.Passes)
	}},
	{`the owner of (compute-\d+) loses its power, and Nova loses the requests`, false, func(s *stage, host string) {
		s.controllerFails(s.recordOfHost(host).Owner, novasim.Vanishes)
	}},
	{`(the whole site) loses its power, and starts again`, false, func(s *stage, _ string) {
		s.blackout("story", nil)
	}},
	{`the guest of (vm-\d+) crashes`, false, (*stage).crashGuest},

	{`an operator runs: stonith_admin --confirm=(compute-\d+)`, false, (*stage).confirmFencing},
	{`the supervisors are stopped for (\d\d?h)`, false, (*stage).stopSupervisors},
	{`an operator restarts (nova-api and nova-conductor)`, false, func(s *stage, _ string) {
		s.cloud.RestartControllers()
	}},
	{`an operator runs: nova-evac retry (compute-\d+)`, false, (*stage).retry},

	// A transcript shows these too. They keep -update from accepting anything else.
	{`expect (vm-[\d.]+ to run on compute-[\d.]+)`, true, (*stage).expectOn},
	{`expect (compute-\d+ to be (?:on|off))`, true, (*stage).expectPower},
	{`expect no critical alert( since the last command|)`, true, (*stage).expectNoAlert},
}

var numberedName = regexp.MustCompile(`(compute|vm)-(\d+)`)

// has reports whether the site has each host and each instance that a line names.
func (l layout) has(line string) bool {
	last := map[string]int{"compute": len(l.instances)}
	for _, count := range l.instances {
		last["vm"] += count
	}
	return !slices.ContainsFunc(numberedName.FindAllStringSubmatch(line, -1), func(name []string) bool {
		n, _ := strconv.Atoi(name[2])
		return n < 1 || n > last[name[1]]
	})
}

// add adds a line to the story, and reports whether it is a command.
func (st *story) add(line string) bool {
	if !st.layout.has(line) {
		return false
	}
	match := func(pattern string) []string { return regexp.MustCompile("^" + pattern + "$").FindStringSubmatch(line) }
	for _, c := range layoutCommands {
		if parts := match(c.pattern); parts != nil {
			numbers := make([]int, len(parts)-1)
			for n := range numbers {
				numbers[n], _ = strconv.Atoi(parts[n+1])
			}
			c.apply(&st.layout, numbers)
			return true
		}
	}
	for _, c := range slices.Concat(storageCommands, movedSiteCommands, oldDomainCommands) {
		if parts := match(c.pattern); parts != nil {
			st.layout.storage = append(st.layout.storage, func(s *stage) { c.do(s, parts[1]) })
			return true
		}
	}
	all := slices.Concat(storyCommands, repairCommands, maintenanceCommands, disarmCommands, diskCommands, rebuildCommands,
		bmcCommands)
	for _, c := range all {
		if parts := match(c.pattern); parts != nil {
			st.commands = append(st.commands, func(s *stage) {
				if !c.isQuiet {
					s.awaitLook()
					s.write(commandRank, entry{actor: ">>>", text: line})
				}
				c.do(s, parts[1])
			})
			return true
		}
	}
	return false
}

// awaitRequests returns while the scheduler is still at work on the requests.
func (s *stage) awaitRequests(host string) {
	s.await("Nova has accepted an evacuation", func() bool { return len(s.cloud.Migrations(host)) > 0 })
	time.Sleep(quietOffset)
}

func (s *stage) expectOn(text string) {
	names, hosts, _ := strings.Cut(text, " to run on ")
	for _, i := range s.cloud.State().Instances {
		isThere := i.Condition == "running" && slices.Contains(expand(hosts), i.Host)
		if slices.Contains(expand(names), i.Name) && !isThere {
			s.violate("%s is %s on %s, want it to run on %s", i.Name, i.Condition, i.Host, hosts)
		}
	}
}

func (s *stage) expectPower(text string) {
	host, want, _ := strings.Cut(text, " to be ")
	if got := s.cloud.Host(host).Power; got != want {
		s.violate("%s is %s, want it %s", host, got, want)
	}
}

// expectNoAlert looks at the whole transcript so far, unless since is set.
func (s *stage) expectNoAlert(since string) {
	hasFired := false
	s.pen.Lock()
	for _, e := range s.entries {
		if e.rank == commandRank && since != "" {
			hasFired = false
		}
		hasFired = hasFired || e.actor == "ALERT"
	}
	s.pen.Unlock()
	if hasFired {
		s.violate("a critical alert has fired")
	}
}

// controllerFails has a controller die with its part of Nova and RabbitMQ. The cluster fences it, and it stays off.
// underWay is the fate of the evacuations that Nova has accepted, and has not scheduled yet.
func (s *stage) controllerFails(name string, underWay novasim.Fate) {
	if !slices.Contains(siteControllers, name) {
		s.violate("no controller owns the record")
		return
	}
	s.kill(name)
	s.cloud.BeginGap(novasim.Gap{Conductor: conductorOn(name), Length: gapTime,
		Fate: func(_ string, isUnderWay bool) novasim.Fate {
			if isUnderWay {
				return underWay
			}
			return novasim.Passes
		}})
	s.locked(func() {
		s.controllerLostAt, s.lastFaultAt = time.Now(), time.Now().Add(gapTime)
		s.novaDownUntil = time.Now().Add(apiGapTime)
	})
	toAll := func(string) bool { return true }
	s.boots.Go(func() {
		time.Sleep(tokenTime)
		s.write(actionRank, entry{actor: "Pacemaker", text: "has lost " + name})
		s.locked(func() {
			s.lostControllers[name] = cluster.Node{Unclean: true}
			s.sendAlert(toAll, false)
		})
		time.Sleep(fenceTime)
		s.write(actionRank, entry{actor: "Pacemaker", text: "has fenced " + name})
		s.locked(func() {
			s.lostControllers[name] = cluster.Node{}
			s.fencings = slices.Insert(s.fencings, 0, cluster.Fencing{Target: name, Completed: time.Now()})
			s.sendAlert(toAll, true)
		})
		time.Sleep(gapTime - tokenTime - fenceTime)
		s.write(actionRank, entry{actor: "Nova", text: "its messaging works again"})
	})
}

// View adds the controllers that a story has lost. Those of other sites never fail.
func (p storyProcess) View(ctx context.Context) (cluster.View, error) {
	v, err := p.siteProcess.View(ctx)
	if err != nil {
		return v, err
	}
	p.stage.hideStuckHosts(v)
	p.s.locked(func() {
		for _, name := range siteControllers {
			node, isLost := p.stage.lostControllers[name]
			if isLost {
				v.Nodes[name] = node
			}
			isUnnoticed := time.Since(p.s.controllerLostAt) <= tokenTime
			if node.Unclean || isUnnoticed { // Pacemaker counts a supervisor as running until its node is fenced
				v.Supervisors[name] = true
			}
		}
	})
	return v, nil
}

// stopSupervisors lets a long time pass, which would be slow with them. They remember nothing afterwards.
func (s *stage) stopSupervisors(text string) {
	for _, name := range siteControllers {
		s.kill(name)
	}
	d, _ := time.ParseDuration(text)                       // the pattern has checked it
	s.locked(func() { s.lastCrashAt = time.Now().Add(d) }) // no page is due meanwhile
	time.Sleep(d)
	s.startCluster("story")
}

func (s *stage) crashGuest(name string) {
	for _, i := range s.cloud.State().Instances {
		if i.Name != name {
			continue
		}
		s.crashed.Store(i.ID, true)
		if err := s.cloud.Crash(i.ID); err != nil {
			s.t.Error(err)
		}
	}
}

// commands returns what an operator reaches from the first controller.
func (s *stage) commands() operator.Commands {
	p := s.processes()[0]
	return operator.Commands{Records: siteRecords{s.records, p}, Nova: p, Members: storyProcess{p, s},
		Now: p.supervisor.Now, APITimeout: apiTime}
}

func (s *stage) retry(host string) {
	if err := s.commands().Retry(context.Background(), host, nil); err != nil {
		s.t.Errorf("retry %s: %v", host, err)
	}
}
