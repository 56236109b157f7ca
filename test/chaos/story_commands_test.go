package chaos

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the commands of a story: see story_test.go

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
}

// layoutCommands describe the site. Each gets the numbers in its line.
var layoutCommands = []struct {
	pattern string
	apply   func(l *layout, n []int)
}{
	{`the site has ([1-9]\d*) hosts with ([1-9]\d*) instances? each`, func(l *layout, n []int) {
		l.instances = slices.Repeat([]int{n[1]}, n[0])
	}},
	{`compute-(\d+) has ([1-9]\d*) instances`, func(l *layout, n []int) { l.instances[n[0]-1] = n[1] }},
	{`a rebuild takes (\d+) s`, func(l *layout, n []int) { l.rebuildTime = time.Duration(n[0]) * time.Second }},
}

// storyCommands are what can happen in a story. Each gets the part of its line that is in parentheses. All but the
// waits appear in the transcript.
var storyCommands = []struct {
	pattern string
	isWait  bool
	do      func(s *stage, argument string)
}{
	{`wait (\d{1,4}[sm])`, true, func(_ *stage, text string) {
		d, _ := time.ParseDuration(text) // the pattern has checked it
		time.Sleep(d)
	}},
	{`wait until Nova has accepted the evacuations of (compute-\d+)`, true, (*stage).awaitRequests},

	{`(compute-\d+) loses its power`, false, func(s *stage, host string) { s.crash("story", s.compute(host)) }},
	{`(compute-\d+) hangs`, false, func(s *stage, host string) { s.hang("story", s.compute(host)) }},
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
	{`an operator restarts (nova-api and nova-conductor)`, false, func(s *stage, _ string) {
		s.cloud.RestartControllers()
	}},
	{`an operator runs: nova-evac retry (compute-\d+)`, false, (*stage).retry},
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
	for _, c := range storyCommands {
		if parts := match(c.pattern); parts != nil {
			st.commands = append(st.commands, func(s *stage) {
				if !c.isWait {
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

func (s *stage) retry(host string) {
	p := s.processes()[0]
	commands := operator.Commands{Records: siteRecords{s.records, p}, Nova: p, Members: storyProcess{p, s},
		Now: p.supervisor.Now, APITimeout: apiTime}
	if err := commands.Retry(context.Background(), host, nil); err != nil {
		s.t.Errorf("retry %s: %v", host, err)
	}
}
