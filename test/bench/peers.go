package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// closeRuns is how often the close pair plays the plain day. Single runs differ by more than those two do.
const closeRuns = 3

// match is one run: a contender on a day.
type match struct {
	contender *contender
	day       day
	// phase is how much of the contender's poll interval passes before the power cut, from 0 to 1.
	phase float64
}

// closePair has nova-evac and its closest peer take turns. Their power cuts are spread evenly over their polls.
func closePair() (matches []match) {
	for n := range closeRuns {
		phase := (float64(n) + 0.5) / closeRuns
		matches = append(matches, match{novaEvac, plainDay, phase}, match{novaEvacuate, plainDay, phase})
	}
	return matches
}

// allMatches adds the other contenders and the bad days. A single run has its power cut midway between two polls.
// The deployment tools' settings play only the plain day: they are slower than the tuned ones, and no more persistent.
func allMatches() []match {
	const midway = 0.5
	matches := []match{{masakariOfKolla, plainDay, midway}, {novaEvacuateOfTripleO, plainDay, midway}}
	matches = append(matches, closePair()...)
	for _, c := range []*contender{novaEvac, novaEvacuate} {
		matches = append(matches, match{c, failingDay, midway}, match{c, killingDay, midway})
	}
	for _, d := range days {
		matches = append(matches, match{tunedMasakari, d, midway})
	}
	return matches
}

// peers measures nova-evac, NovaEvacuate and Masakari on one real Nova, from a power cut until all instances are
// ACTIVE elsewhere.
func peers(ctx context.Context) error {
	s, err := playMatches(ctx, allMatches())
	if err != nil {
		return err
	}
	for _, c := range contenders {
		tell("peers", c.name, s.row(c), "")
	}
	tell("peers", "the plain day, over the fastest peer's", s.ratio(), "1 ×")
	return nil
}

// closestPeer is the quick form of peers, with only the close pair on the plain day. It has no rows in the page.
func closestPeer(ctx context.Context) error {
	s, err := playMatches(ctx, closePair())
	if err != nil {
		return err
	}
	fmt.Println("the plain day, over the peer's:", s.ratio())
	return nil
}

// playMatches plays the matches in one lab, and prints each result.
func playMatches(ctx context.Context, matches []match) (scores, error) {
	a, err := newArena(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = a.lab.Down() }()
	s := scores{}
	for _, m := range matches {
		r, err := a.play(ctx, m)
		if err != nil {
			return nil, fmt.Errorf("%s, %s: %w", m.contender.name, m.day, err)
		}
		fmt.Printf("%s %s, %s: %s\n", time.Now().Format(time.TimeOnly), m.contender.name, m.day, r.details())
		s.add(m, r)
	}
	return s, nil
}

// scores has the recoveries of each contender, by day.
type scores map[*contender]map[day][]recovery

func (s scores) add(m match, r recovery) {
	if s[m.contender] == nil {
		s[m.contender] = map[day][]recovery{}
	}
	s[m.contender][m.day] = append(s[m.contender][m.day], r)
}

// medianRecovery returns the middle one of some recoveries.
func medianRecovery(all []recovery) recovery {
	return slices.SortedFunc(slices.Values(all), compareRecoveries)[len(all)/2]
}

// compareRecoveries puts the better recovery first. No speed makes up for an instance that stays down.
func compareRecoveries(a, b recovery) int {
	return cmp.Or(cmp.Compare(a.down, b.down), cmp.Compare(a.took, b.took))
}

// row has a contender's median on each day that it has played.
func (s scores) row(c *contender) string {
	var cells []string
	for _, d := range days {
		if all := s[c][d]; len(all) > 0 {
			cells = append(cells, fmt.Sprintf("%s: %s", d, medianRecovery(all)))
		}
	}
	return strings.Join(cells, "; ")
}

// ratio compares nova-evac's plain day with the best of the peers'.
func (s scores) ratio() string {
	var others []recovery
	for c, played := range s {
		if c != novaEvac {
			others = append(others, medianRecovery(played[plainDay]))
		}
	}
	ours, best := medianRecovery(s[novaEvac][plainDay]), slices.MinFunc(others, compareRecoveries)
	return fmt.Sprintf("%.2f ×", ours.took.Seconds()/best.took.Seconds())
}
