package forecast

import (
	"cmp"
	"slices"
)

// ranking keeps hosts sorted by descending score, and by name among equals. A host must be removed before its score
// changes, and inserted again afterwards.
type ranking struct {
	score   func(*hostCapacity) float64
	entries []ranked
}

type ranked struct {
	*hostCapacity
	score float64
}

func compareRanked(a, b ranked) int {
	return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(a.index, b.index))
}

func newRanking(hosts []*hostCapacity, score func(*hostCapacity) float64) *ranking {
	k := &ranking{score: score}
	for _, h := range hosts {
		k.entries = append(k.entries, ranked{h, score(h)})
	}
	slices.SortFunc(k.entries, compareRanked)
	return k
}

func (k *ranking) insert(h *hostCapacity) {
	entry := ranked{h, k.score(h)}
	i, _ := slices.BinarySearchFunc(k.entries, entry, compareRanked)
	k.entries = slices.Insert(k.entries, i, entry)
}

// remove removes h, and reports whether it was in the ranking.
func (k *ranking) remove(h *hostCapacity) bool {
	i, found := slices.BinarySearchFunc(k.entries, ranked{h, k.score(h)}, compareRanked)
	if found {
		k.entries = slices.Delete(k.entries, i, i+1)
	}
	return found
}

// pool is a set of destination hosts. It keeps them sorted by free capacity, so that placing an instance examines only
// the hosts down to the first that fits. The N+1 check places every instance of the cloud: with a scan of all hosts
// for each, it would be quadratic.
type pool struct {
	hosts []*hostCapacity  // sorted by name
	total map[string]int64 // the capacity of all hosts, by resource class
	// rankings has one entry for each combination of resource classes that instances need, by instance.classes.
	rankings map[string]*ranking
	// examined counts the hosts that best has tested. Tests use it as a measure of work.
	examined int
}

// newPool returns the pool of the usable hosts for which include is true.
func newPool(hosts []*hostCapacity, include func(*hostCapacity) bool) *pool {
	p := &pool{total: map[string]int64{}, rankings: map[string]*ranking{}}
	for _, h := range hosts {
		if h.usable && include(h) {
			p.insert(h)
		}
	}
	return p
}

func compareHosts(a, b *hostCapacity) int { return cmp.Compare(a.index, b.index) }

func (p *pool) insert(h *hostCapacity) {
	i, _ := slices.BinarySearchFunc(p.hosts, h, compareHosts)
	p.hosts = slices.Insert(p.hosts, i, h)
	for class, amount := range h.capacity {
		p.total[class] += amount
	}
	for _, k := range p.rankings {
		k.insert(h)
	}
}

// remove removes h, and reports whether it was in the pool.
func (p *pool) remove(h *hostCapacity) bool {
	i, found := slices.BinarySearchFunc(p.hosts, h, compareHosts)
	if !found {
		return false
	}
	p.hosts = slices.Delete(p.hosts, i, i+1)
	for class, amount := range h.capacity {
		p.total[class] -= amount
	}
	for _, k := range p.rankings {
		k.remove(h)
	}
	return true
}

// update applies a change of free capacity to a host of the pool.
func (p *pool) update(h *hostCapacity, change func()) {
	for _, k := range p.rankings {
		k.remove(h)
	}
	change()
	for _, k := range p.rankings {
		k.insert(h)
	}
}

// best returns the host with the most free capacity on which an instance fits, or nil.
func (p *pool) best(inst instance) *hostCapacity {
	k := p.rankings[inst.classes]
	if k == nil {
		needs := inst.needs
		k = newRanking(p.hosts, func(h *hostCapacity) float64 { return h.freeShare(needs) })
		p.rankings[inst.classes] = k
	}
	for _, h := range k.entries {
		p.examined++
		if h.shortage(inst) == "" {
			return h.hostCapacity
		}
	}
	return nil
}

// move is an instance with its destination.
type move struct {
	instance instance
	to       *hostCapacity
}

// fit places instances on hosts, the largest first, each on the host with the most free capacity. It returns the
// moves, and the instances that fit nowhere. Nova's scheduler may do better or worse: an instance that
// just fits here may find no host there.
func (p *pool) fit(instances []instance) (moves []move, unplaced []instance) {
	instances = slices.Clone(instances)
	slices.SortStableFunc(instances,
		func(a, b instance) int { return cmp.Compare(b.dominantShare(p.total), a.dominantShare(p.total)) })
	full := map[string]bool{} // shapes that fit nowhere any more
	for _, inst := range instances {
		var to *hostCapacity
		if !full[inst.shape] {
			to = p.best(inst)
		}
		if to == nil {
			full[inst.shape] = true
			unplaced = append(unplaced, inst)
			continue
		}
		p.update(to, func() { to.add(inst) })
		moves = append(moves, move{inst, to})
	}
	return moves, unplaced
}

// undo frees the capacity that moves have taken.
func (p *pool) undo(moves []move) {
	for _, m := range moves {
		p.update(m.to, func() { m.to.release(m.instance) })
	}
}
