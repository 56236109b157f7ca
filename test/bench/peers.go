package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// match is one run: a contender on a day.
type match struct {
	contender *contender
	day       day
	// phase is how much of the contender's poll interval passes before the fault, from 0 to 1.
	phase float64
}

// midway is the phase of a single run.
const midway = 0.5

// usualMatches has each contender play the usual days that it can tell apart. The slowest plays last.
func usualMatches() (matches []match) {
	for _, c := range contenders {
		for _, d := range usualDays {
			if c.sees(d) == d {
				matches = append(matches, match{c, d, midway})
			}
		}
	}
	return matches
}

// peers measures nova-evac, NovaEvacuate and Masakari on one real Nova, from a host's failure until all instances are
// ACTIVE elsewhere.
func peers(ctx context.Context) error {
	s, err := playMatches(ctx, usualMatches())
	if err != nil {
		return err
	}
	for _, c := range contenders {
		tell("peers", c.name, s.row(c, usualDays), "")
	}
	for _, r := range s.ratios() {
		tell(r.part, r.what, r.measured, r.goal)
	}
	return nil
}

// peersWithFaults is like peers for a power cut whose evacuation goes wrong. The peers as shipped do not play: they are
// slower than the tuned ones, and no more persistent.
func peersWithFaults(ctx context.Context) error {
	var matches []match
	for _, c := range faultContenders {
		for _, d := range faultyDays {
			matches = append(matches, match{c, d, midway})
		}
	}
	s, err := playMatches(ctx, matches)
	if err != nil {
		return err
	}
	for _, c := range faultContenders {
		tell("peers-faults", c.name, s.row(c, faultyDays), "")
	}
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

// median returns a contender's middle recovery on a day, or on the day that looks the same to it.
func (s scores) median(c *contender, d day) recovery {
	all := s[c][c.sees(d)]
	return slices.SortedFunc(slices.Values(all), compareRecoveries)[len(all)/2]
}

// compareRecoveries puts the better recovery first. No speed makes up for an instance that stays down.
func compareRecoveries(a, b recovery) int {
	return cmp.Or(cmp.Compare(a.down, b.down), cmp.Compare(a.took, b.took))
}

// row has a contender's median on each of the days.
func (s scores) row(c *contender, days []day) string {
	var cells []string
	for _, d := range days {
		cells = append(cells, fmt.Sprintf("%s: %s", d, s.median(c, d)))
	}
	return strings.Join(cells, "; ")
}

// ratios compares nova-evac, as shipped, with the peers on each usual day.
func (s scores) ratios() (all []result) {
	tunedGoals := map[day]string{powerDay: "0.8 ×", panicDay: "1 ×"}
	shippedGoals := map[day]string{powerDay: "0.5 ×", panicDay: "0.5 ×"}
	for _, d := range usualDays {
		all = append(all,
			result{"peers", fmt.Sprintf("a %s, over the fastest tuned peer", d), s.ratio(d, tunedPeers), tunedGoals[d]},
			result{"peers", fmt.Sprintf("a %s, over the fastest peer as shipped", d), s.ratio(d, shippedPeers),
				shippedGoals[d]})
	}
	return all
}

// ratio compares nova-evac's day with the best of some peers'.
func (s scores) ratio(d day, peers []*contender) string {
	var theirs []recovery
	for _, c := range peers {
		theirs = append(theirs, s.median(c, d))
	}
	best := slices.MinFunc(theirs, compareRecoveries)
	return fmt.Sprintf("%.2f ×", s.median(novaEvac, d).took.Seconds()/best.took.Seconds())
}
