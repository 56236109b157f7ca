// Package bmcproof proves every hour that the fence devices of each compute host would switch that host. With the
// address of a stranger's BMC, a fencing succeeds while the host keeps running, and its guests then run twice.
//
//	the monitor's UUID and boot  --+                +--> Standing --> who may believe the devices sooner
//	the devices' power and UUID  --+--> judge ------+--> Findings --> status, check, metrics, events
//	the monitor's boot, again    --+                +--> the note in the CIB
//
// Each supervisor has a Prover, and a host's standing is what that one has seen itself. The note has what must outlast
// the supervisors: which hosts have matched, and the critical faults. A failed proof blocks no fencing. A device that does
// not answer fails no proof, since its monitor in Pacemaker reports it.
package bmcproof

import (
	"cmp"
	"context"
	"errors"
	"hash/fnv"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// proofInterval is the longest time between two proofs of a host.
	proofInterval = time.Hour
	// firstRetry follows a proof without a result, or with a critical fault. It doubles up to lastRetry, because BMCs lock
	// a user out after wrong passwords.
	firstRetry, lastRetry = time.Minute, 10 * time.Minute
	// roundInterval is how often the hosts are reviewed. A round sends no query unless a proof or a write is due.
	roundInterval = 2 * time.Second
	// writeInterval is the shortest time between two writes of the note. Site has it again within ten seconds.
	writeInterval = 15 * time.Second
	// maxProofs is how many proofs run at once. Each sends one request at a time.
	maxProofs = 3
)

// Standing is how far a host's power devices can be believed. It lasts while the host is silent or off.
type Standing struct {
	// HasSaidOn is true if the present devices of each fencing level have said "on" while the host's monitor answered,
	// and no proof has failed since.
	HasSaidOn bool
	// IsProven is true if, beyond that, each level that can cut the power has a BMC with the host's UUID.
	IsProven bool
}

// Host is a compute host as a supervisor has last heard of it.
type Host struct {
	instancemonitor.Node
	// Fingerprint is that of cluster.Cover. A host without one has nothing to prove.
	Fingerprint string
	// Answers is true if its monitor has answered in the last round, with Machine.
	Answers bool
	Machine instancemonitor.Machine
}

// Site is what a supervisor has last read.
type Site struct {
	Hosts []Host
	// Note is the value of cluster.BMCNote.
	Note string
	// Changes is as in bmc.Question.
	Changes uint64
}

// Cluster is what a Prover needs of Pacemaker.
type Cluster interface {
	// Ask is bmc.Asker.Ask.
	Ask(ctx context.Context, q bmc.Question) (bmc.Answer, error)
	// ReplaceNote is store.Pacemaker.ReplaceNote.
	ReplaceNote(ctx context.Context, name, old, value string) error
}

// LocalCluster returns the Cluster of the local node. It sends no query.
func LocalCluster() Cluster {
	return struct {
		*bmc.Asker
		store.Pacemaker
	}{Asker: bmc.NewAsker()}
}

// Prover proves the hosts' devices. Set its exported fields before calling Run. Its other methods send no query, are safe
// for concurrent use.
type Prover struct {
	// Node is this supervisor's controller.
	Node string
	// Site sends no query.
	Site         func() Site
	Cluster      Cluster
	Monitors     instancemonitor.Monitors
	EnsureQuorum func(context.Context) error
	Now          func() time.Time
	Log          *logrus.Entry

	mu sync.Mutex
	// hosts is by node.
	hosts map[string]*host
	// stored is Site.Note, and note its content.
	stored string
	note   note

	// Only Run uses the following fields.

	running   int
	writtenAt time.Time
	failures  loop.FailureLog
}

// host is what a Prover knows of a Host. Its Machine is the last one that the monitor has reported.
type host struct {
	Host
	uuid bmc.UUID
	// verdict is about the present devices and the present machine. reported has the machines of their last answer.
	verdict
	reported []bmc.UUID
	// isUnsaved is true from a verdict until the note agrees with it.
	isUnsaved bool
	// dueAt is zero if a proof is due at once. retry is the last wait, if the last proof has left the matter open.
	dueAt     time.Time
	retry     time.Duration
	isRunning bool
	// listedAt is since when Findings has had an entry for it.
	listedAt time.Time
}

// Standing returns the standing of a node's power devices.
func (p *Prover) Standing(node string) Standing {
	p.mu.Lock()
	defer p.mu.Unlock()
	if h := p.hosts[node]; h != nil && p.entryOf(h).Fault == NoFault {
		return h.Standing
	}
	return Standing{}
}

// Run proves the hosts until ctx ends.
func (p *Prover) Run(ctx context.Context) {
	var proofs sync.WaitGroup
	defer proofs.Wait()
	ended := make(chan proof, maxProofs)
	tick := time.NewTicker(roundInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		changes := p.follow()
		for _, h := range p.beginDue() {
			proofs.Go(func() { ended <- p.prove(ctx, h, changes) })
		}
		if err := p.save(ctx); ctx.Err() == nil {
			p.failures.Observe(err, p.Log, "note the proofs of the BMCs")
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		case result := <-ended:
			p.conclude(result)
		}
	}
}

// follow takes the site's present state, and returns Site.Changes. A verdict ends with the devices or the machine that
// it is about.
func (p *Prover) follow() (changes uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	site := p.Site()
	if site.Note != p.stored {
		p.stored, p.note = site.Note, parseNote(site.Note)
	}
	before := p.hosts
	p.hosts = make(map[string]*host, len(site.Hosts))
	var appeared []bmc.UUID
	for _, now := range site.Hosts {
		h := before[now.Name]
		if h == nil {
			h = &host{}
		}
		if !now.Answers {
			now.Machine = h.Machine
		}
		isOtherMachine := now.Machine.UUID != h.Machine.UUID
		if isOtherMachine || now.Fingerprint != h.Fingerprint {
			*h = host{isRunning: h.isRunning}
			h.uuid, _ = bmc.ParseUUID(now.Machine.UUID) // it may have none
			appeared = append(appeared, h.uuid)
		}
		if now.Machine.BootID != h.Machine.BootID { // somebody may have worked on the machine
			h.dueAt, h.retry = time.Time{}, 0
		}
		h.Host, p.hosts[now.Name] = now, h
	}
	for _, id := range appeared { // a verdict about that UUID has not known of this host
		for _, h := range p.hosts {
			if slices.ContainsFunc(h.reported, id.IsSameMachine) {
				h.IsProven, h.dueAt = false, time.Time{}
			}
		}
	}
	return site.Changes
}

// beginDue returns the hosts whose proofs begin now. Those that have waited longest come first.
func (p *Prover) beginDue() (begun []Host) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var due []*host
	now := p.Now()
	for _, h := range p.hosts {
		if h.Answers && h.Fingerprint != "" && !h.isRunning && !now.Before(h.dueAt) {
			due = append(due, h)
		}
	}
	slices.SortFunc(due, func(a, b *host) int { return cmp.Or(a.dueAt.Compare(b.dueAt), cmp.Compare(a.Name, b.Name)) })
	for _, h := range due[:min(len(due), maxProofs-p.running)] {
		h.isRunning, begun = true, append(begun, h.Host)
	}
	p.running += len(begun)
	return begun
}

// proof has the answers about a host. If err is nil, its monitor has answered with after, once the devices had answered.
type proof struct {
	before Host
	bmc.Answer
	after instancemonitor.Machine
	err   error
}

func (p *Prover) prove(ctx context.Context, h Host, changes uint64) proof {
	answer, err := p.Cluster.Ask(ctx, bmc.Question{Node: h.Name, Fingerprint: h.Fingerprint, Changes: changes})
	if err != nil {
		return proof{before: h, err: err}
	}
	report, err := p.Monitors.Report(ctx, h.Key())
	return proof{before: h, Answer: answer, after: report.Machine, err: err}
}

// conclude takes the result of a proof, and schedules the host's next one.
func (p *Prover) conclude(result proof) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running--
	h := p.hosts[result.before.Name]
	if h == nil {
		return
	}
	h.isRunning = false
	if h.Fingerprint != result.before.Fingerprint || h.Machine != result.before.Machine {
		return // the next proof is already due
	}
	isOpen := true
	if result.err == nil && result.after == h.Machine {
		isOpen = p.judge(h, result.Answer)
	} else { // the host may have died or booted, and "off" may have been true
		p.Log.WithField("host", h.Name).Debugf("the proof of its BMC has no result: %v", result.err)
	}
	if isOpen {
		h.retry = min(max(2*h.retry, firstRetry), lastRetry)
		h.dueAt = p.Now().Add(h.retry)
		return
	}
	h.retry, h.dueAt = 0, p.nextTurn(h.Name)
}

// judge gives a host the verdict on an answer, and reports whether its proof is to be repeated soon.
func (p *Prover) judge(h *host, answer bmc.Answer) (isOpen bool) {
	noted := p.entryOf(h)
	e := evidence{
		Answer: answer, own: h.uuid, hasBootID: h.Machine.BootID != "", others: p.machinesBeside(h, answer.Here),
		matched: noted.matched, earlier: h.verdict,
	}
	e.earlier.Finding = cmp.Or(noted.Finding, h.Finding)
	v, isOpen := e.judge()
	if v.Finding != e.earlier.Finding && v.Fault != NoFault {
		p.Log.WithField("host", h.Name).Warnf("the proof of its BMC has failed (%s): the host is the machine %s, and "+
			"its fence devices report %v", v.Fault, h.uuid, e.machines())
	}
	if v.IsProven && !h.IsProven {
		p.Log.WithField("host", h.Name).Debug("its BMC is proven")
	}
	// A fault that is merely kept is no news, and must not come back after another supervisor has seen it end.
	isKept := v.Fault != NoFault && v.Finding == e.earlier.Finding && !e.isComplete()
	if isKept {
		h.Standing = Standing{}
		return isOpen
	}
	h.verdict, h.reported, h.isUnsaved = v, e.machines(), true
	return isOpen
}

// machinesBeside returns the machines of the other nodes, by node.
func (p *Prover) machinesBeside(h *host, here bmc.UUID) map[string][]bmc.UUID {
	others := map[string][]bmc.UUID{p.Node: {here}}
	for node, other := range p.hosts {
		if id := cmp.Or(other.uuid, p.note[node].matched); id != (bmc.UUID{}) {
			others[node] = []bmc.UUID{id}
		}
	}
	delete(others, h.Name)
	return others
}

// nextTurn returns the next moment of the hour that belongs to this controller and a node.
func (p *Prover) nextTurn(node string) time.Time {
	hash := fnv.New32a()
	hash.Write([]byte(node + " " + p.Node))
	turn := time.Duration(hash.Sum32()) * time.Second % proofInterval
	now := p.Now()
	return now.Add(proofInterval - now.Add(turn).Sub(now.Add(turn).Truncate(proofInterval)))
}

// entryOf returns what the note has of a host, with the changes that are yet to be written.
func (p *Prover) entryOf(h *host) entry {
	e := p.note[h.Name]
	if h.isUnsaved {
		e.Finding, e.fingerprint = h.Finding, h.Fingerprint
	}
	if e.fingerprint != h.Fingerprint || !e.Fault.IsCritical() {
		e.Finding, e.fingerprint = Finding{}, ""
	}
	if h.IsProven {
		e.matched = h.uuid
	}
	return e
}

// save writes the note if it lacks something.
func (p *Prover) save(ctx context.Context) error {
	if p.Now().Sub(p.writtenAt) < writeInterval {
		return nil
	}
	old, next, isNews := p.nextNote()
	if !isNews {
		return nil
	}
	p.writtenAt = p.Now()
	if err := p.EnsureQuorum(ctx); err != nil {
		return err
	}
	err := p.Cluster.ReplaceNote(ctx, cluster.BMCNote, old, next.encode())
	if errors.Is(err, store.ErrConflict) { // another supervisor has mostly written the same
		return nil
	}
	return err
}

// nextNote returns the note as it is and as it should be, and whether that is news about a host. The entries of other
// nodes go only with such news, so that supervisors with different lists of hosts do not take turns at writing.
func (p *Prover) nextNote() (old string, next note, isNews bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next = note{}
	for node, h := range p.hosts {
		next[node] = p.entryOf(h)
		h.isUnsaved = h.isUnsaved && next[node] != p.note[node]
		lacksMatch := h.IsProven && p.note[node].matched == bmc.UUID{}
		isNews = isNews || h.isUnsaved || lacksMatch
	}
	maps.DeleteFunc(next, func(_ string, e entry) bool { return e == entry{} })
	return p.stored, next, isNews
}
