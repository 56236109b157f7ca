package check

import (
	"cmp"
	"slices"
)

// ranking keeps rooms sorted by a score, the highest first, and by host among equals. A room must be removed before
// its score changes, and inserted again afterwards.
type ranking struct {
	score   func(*room) float64
	entries []ranked
}

type ranked struct {
	*room
	score float64
}

func compareRanked(a, b ranked) int {
	return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(a.index, b.index))
}

func newRanking(rooms []*room, score func(*room) float64) *ranking {
	k := &ranking{score: score}
	for _, r := range rooms {
		k.entries = append(k.entries, ranked{r, score(r)})
	}
	slices.SortFunc(k.entries, compareRanked)
	return k
}

func (k *ranking) insert(r *room) {
	entry := ranked{r, k.score(r)}
	at, _ := slices.BinarySearchFunc(k.entries, entry, compareRanked)
	k.entries = slices.Insert(k.entries, at, entry)
}

// remove reports whether the room was in the ranking.
func (k *ranking) remove(r *room) bool {
	at, found := slices.BinarySearchFunc(k.entries, ranked{r, k.score(r)}, compareRanked)
	if found {
		k.entries = slices.Delete(k.entries, at, at+1)
	}
	return found
}

// pool is a set of destination hosts. It keeps them sorted by free capacity, so that placing an instance examines only
// the hosts down to the first that fits. The N+1 check places every instance of the cloud: with a scan of all hosts
// for each, it would be quadratic.
type pool struct {
	rooms []*room          // sorted by host
	total map[string]int64 // the capacity of all rooms, by resource class
	// rankings has one entry for each combination of resource classes that instances need, by guest.classes.
	rankings map[string]*ranking
	// examined counts the rooms that best has tested. Tests use it as a measure of work.
	examined int
}

// newPool returns the pool of the usable rooms for which include is true.
func newPool(rooms []*room, include func(*room) bool) *pool {
	p := &pool{total: map[string]int64{}, rankings: map[string]*ranking{}}
	for _, r := range rooms {
		if r.usable && include(r) {
			p.insert(r)
		}
	}
	return p
}

func compareRooms(a, b *room) int { return cmp.Compare(a.index, b.index) }

func (p *pool) insert(r *room) {
	at, _ := slices.BinarySearchFunc(p.rooms, r, compareRooms)
	p.rooms = slices.Insert(p.rooms, at, r)
	for class, amount := range r.capacity {
		p.total[class] += amount
	}
	for _, k := range p.rankings {
		k.insert(r)
	}
}

// remove reports whether the room was in the pool.
func (p *pool) remove(r *room) bool {
	at, found := slices.BinarySearchFunc(p.rooms, r, compareRooms)
	if !found {
		return false
	}
	p.rooms = slices.Delete(p.rooms, at, at+1)
	for class, amount := range r.capacity {
		p.total[class] -= amount
	}
	for _, k := range p.rankings {
		k.remove(r)
	}
	return true
}

// update applies a change of free capacity to a room of the pool.
func (p *pool) update(r *room, change func()) {
	for _, k := range p.rankings {
		k.remove(r)
	}
	change()
	for _, k := range p.rankings {
		k.insert(r)
	}
}

// best returns the host with the most free capacity on which an instance fits, or nil.
func (p *pool) best(g guest) *room {
	k := p.rankings[g.classes]
	if k == nil {
		needs := g.needs
		k = newRanking(p.rooms, func(r *room) float64 { return r.share(needs) })
		p.rankings[g.classes] = k
	}
	for _, r := range k.entries {
		if p.examined++; r.lacks(g) == "" {
			return r.room
		}
	}
	return nil
}

// move is an instance with its destination.
type move struct {
	guest guest
	to    *room
}

// fit places instances on hosts, the largest first, each on the host with the most free capacity. It returns the
// moves, and the instances that fit nowhere. Nova's scheduler may do better or worse: an instance that
// just fits here may find no host there.
func (p *pool) fit(guests []guest) (moves []move, left []guest) {
	guests = slices.Clone(guests)
	slices.SortStableFunc(guests, func(a, b guest) int { return cmp.Compare(b.share(p.total), a.share(p.total)) })
	full := map[string]bool{} // shapes that fit nowhere any more
	for _, g := range guests {
		var to *room
		if !full[g.shape] {
			to = p.best(g)
		}
		if to == nil {
			full[g.shape] = true
			left = append(left, g)
			continue
		}
		p.update(to, func() { to.add(g) })
		moves = append(moves, move{g, to})
	}
	return moves, left
}

// undo frees the capacity that moves have taken.
func (p *pool) undo(moves []move) {
	for _, m := range moves {
		p.update(m.to, func() { m.to.release(m.guest) })
	}
}
