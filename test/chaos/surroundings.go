package chaos

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// surroundings are what is around a cluster and changes under its feet: neighbours, the role of
// its user, passwords, versions. The clusters under one Nova share them.
type surroundings struct {
	first, second *world // second is nil in most worlds
	// upgrading: each supervisor that starts is of this version or of the next one.
	upgrading bool

	mu     sync.Mutex
	counts map[string]int // how often a fault has occurred
	// role is what Nova hides from our user now, and narrow reaches Nova as that user.
	role             role
	restrictedClient *nova.Client
	served           *http.Server
	// passwords are those that Keystone refuses.
	passwords []password
	// neighbourBudget is how many instances a neighbour may still send between two of our queries.
	neighbourBudget int
	// sends is when neighbours sent each instance. lists is when a process listed a host's
	// instances, by process and host.
	sends, lists map[string][]time.Time
	// lostQueries are queries to the cell's database that fail. losesFirst: now and then, the first queries of a new
	// owner do.
	lostQueries []lostQueries
	losesFirst  bool
	ledger      ledger
	unusual     unusualInstances
	arrivals    arrivals
	monitors    monitors
}

// addSurroundings puts a world into its surroundings. Each of them is there by chance.
func (w *world) addSurroundings(cfg *novasim.Config) {
	w.env = &surroundings{first: w, upgrading: w.chance("upgrading") < 0.3, counts: map[string]int{},
		sends: map[string][]time.Time{}, lists: map[string][]time.Time{},
		ledger:   newLedger(),
		monitors: monitors{silentUntil: map[string]time.Time{}, restarts: map[string][]time.Time{}, crashedAt: map[string]time.Time{}},
		arrivals: arrivals{defects: map[string]novasim.Defect{}, repairedAt: map[string]time.Time{}, disturbed: map[string]bool{},
			verifiedAs: map[string][]string{}}}
	if w.hasClockSkew() {
		w.count("clocks apart")
	}
	if w.hasAPIClockSkew() {
		w.count("clocks of Nova's APIs apart")
	}
	if w.hasAliases {
		w.count("hosts with many names")
	}
	if w.staleService.Host != "" {
		w.count("a service of before a renaming")
	}
	if _, scripted := w.guards.scenario(); w.chance("second cluster") < 0.1 && !w.restoresNova() && !scripted {
		w.addCluster(cfg)
	}
}

// first returns the world that the surroundings were made for. Only a second cluster is another one.
func (w *world) first() *world {
	if w.env == nil {
		return w
	}
	return w.env.first
}

// count counts a fault.
func (w *world) count(fault string) {
	w.env.mu.Lock()
	defer w.env.mu.Unlock()
	w.env.counts[fault]++
}

// begin injects the faults of the surroundings while the chaos lasts.
func (s *surroundings) begin(schedule func(about string, after time.Duration, do func())) {
	w := s.first
	if w.restoresNova() {
		schedule("older Nova", 0, w.restoreOlderNovaDatabase)
		return
	}
	// some injects a fault between least and most times in a share of the worlds.
	some := func(about string, share float64, least, most int, do func(about string)) {
		if w.chance("any "+about) >= share {
			return
		}
		for n := range least + int(w.chance("how many "+about)*float64(most-least+1)) {
			nth := fmt.Sprint(about, " ", n)
			schedule(nth, time.Duration(w.chance("when "+nth)*float64(chaosTime*2/3)), func() { do(nth) })
		}
	}
	some("neighbour", 0.25, 1, 4, w.neighbourEvacuates)
	some("neighbour takes what was left", 0.1, 1, 1, w.neighbourTakesSkipped)
	some("neighbour overtakes", 0.05, 1, 1, w.neighbourTakesArriving)
	masakari := 0.1
	if w.guards.noMasakari { // the run looks for nothing else
		masakari = 1
	}
	some("Masakari", masakari, 1, 2, w.masakariDisables)
	stalls := 0.5
	switch {
	case w.guards.noStall, w.guards.noWriteStallCheck: // the run looks for nothing else
		stalls = 1
	case !w.config.gate:
		stalls = 0.2
	}
	some("stall", stalls, 1, 1, w.stallAPI)
	some("role", 0.15, 1, 2, w.restrictRole)
	some("password", 0.25, 1, 2, w.rotatePassword)
	some("operator", 0.25, 1, 3, w.intervene)
	some("says", 0.3, 1, 5, w.runRandomCommand)
	some("aggregate", 1, 1, 4, w.changeAggregates)
	some("tags", 1, 1, 4, w.retag)
	some("tiers", 1, 1, 4, w.reorder)
	if about := "dies sending"; w.chance("any "+about) < 0.4 {
		schedule(about, time.Duration(w.chance("when "+about)*float64(20*time.Second)), func() { w.killWhileSending(about) })
	}
	w.beginOrdinary(some)
	w.arrivalsFail(some)
	w.beginDisarming(schedule)
	if s.second != nil {
		s.second.startSecondCluster(schedule)
	}
}

// whatIsUnsettled is world.whatIsUnsettled of all clusters.
func (s *surroundings) whatIsUnsettled() string {
	missing := []string{}
	if text := s.first.whatIsUnsettled(); text != "" {
		missing = append(missing, text)
	}
	if s.second != nil {
		all, _ := s.second.records.Query(context.Background())
		for _, r := range all {
			if r.Err != nil || r.Unfinished() {
				missing = append(missing, "of the second cluster: "+r.Host+": "+r.Encode())
			}
		}
	}
	return strings.Join(missing, "\n")
}

// followAdvice has the operators of all clusters do what the records ask.
func (s *surroundings) followAdvice() {
	s.first.followAdvice()
	if s.second != nil {
		s.second.followAdvice()
	}
}

// returnAllHosts has all hosts of all clusters return.
func (s *surroundings) returnAllHosts() string {
	var others sync.WaitGroup
	missing := make([]string, 2)
	if s.second != nil {
		others.Go(func() {
			time.Sleep(29 * time.Nanosecond)
			missing[1] = s.second.returnAllHosts()
		})
	}
	missing[0] = s.first.returnAllHosts()
	others.Wait()
	if text := strings.TrimSpace(strings.Join(missing, "\n")); text != "" {
		return text
	}
	for began := time.Now(); ; time.Sleep(time.Second) { // a host that is back may have begun a resize a moment ago
		if text := s.whatIsUnsettled(); text == "" || time.Since(began) > 5*time.Minute {
			return text
		}
	}
}

// end ends what the surroundings still do.
func (s *surroundings) end() {
	if w := s.second; w != nil {
		for _, n := range w.nodes {
			w.kill(n)
		}
		w.ended.Store(true)
		w.boots.Wait()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.served != nil {
		s.served.Close()
	}
}

// violations returns the violations that the cloud does not know of, and how often supervisors have crashed.
func (s *surroundings) violations() (refused violations, crashes int) {
	for _, w := range []*world{s.first, s.second} {
		if w == nil {
			continue
		}
		w.mu.Lock()
		refused, crashes = append(refused, w.violations...), crashes+w.crashes
		w.mu.Unlock()
	}
	return refused, crashes
}

// violate notes a violation that the cloud does not know of.
func (w *world) violate(format string, args ...any) { w.violateAs(brokenRule, format, args...) }

func (w *world) violateAs(c class, format string, args ...any) {
	w.log("VIOLATION: "+format, args...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.violations.add(c, format, args...)
}

// checkEvacuated notes a violation if a record says that a host is evacuated while instances still wait on it.
func (p *process) checkEvacuated(old, next record.Stored) {
	w := p.w
	if !old.Unfinished() || next.Unfinished() || old.Gen != next.Gen || old.Owner == "" {
		return
	}
	w.mu.Lock()
	diedAgain := next.Phase == record.Returning && w.machines[w.novaName(next.Host)].died
	w.mu.Unlock()
	if diedAgain { // nobody can know that before the fencing, which begins a new generation
		return
	}
	all, _ := w.records.Query(context.Background())
	if next.Phase == record.Returning && slices.ContainsFunc(all, func(r record.Stored) bool { return w.novaName(r.Host) == w.novaName(next.Host) && r.Unfinished() }) {
		return // that fencing has a record of its own, under another name
	}
	left := 0
	for _, i := range w.cloud.State().Instances {
		evacuable := i.VMState == "active" || i.VMState == "stopped" || i.VMState == "error"
		if i.Host == w.novaName(next.Host) && !i.Deleted && evacuable && i.Condition == "waiting" && !w.hasJustMigrated(i) &&
			!p.hasMigratedUnseen(i) {
			left++
		}
	}
	if left > next.Skipped {
		w.violateAs(downUnsaid, "%s is said to be evacuated, and %d instances wait on it", next.Host, left)
	}
}

// faultsOf puts counts into words.
func faultsOf(counts map[string]int) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&b, "\n%8d  %s", counts[name], name)
	}
	return b.String()
}
