package main

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// tablePath is the table of parts. Its head explains the columns.
const tablePath = "test/parts.txt"

type (
	tier  string
	load  string
	place string
)

const (
	tierTest, tierRelease, tierAll, tierNever tier  = "test", "release", "all", "never"
	light, heavy, alone                       load  = "light", "heavy", "alone"
	inCheck, inE2E, inDebian13, inSite        place = "check", "e2e", "e2e-13", "site"

	// prepare is the topic of the parts that all later ones need, and unlisted that of the tests that the table omits.
	prepare, unlisted = "prepare", "unlisted"
)

var tiers = []tier{tierTest, tierRelease, tierAll, tierNever}

func (t tier) includes(other tier) bool { return slices.Index(tiers, other) <= slices.Index(tiers, t) }

// part is a row of the table.
type part struct {
	tier  tier
	topic string
	load  load
	place place
	name  string
	flags []string
	// steps are the beginnings of the subtests to run, as go test prints them. Without any, all run.
	steps []string
}

// String names the part in the output and in the names of files.
func (p part) String() string {
	if p.place == inCheck {
		return p.name
	}
	return string(p.place) + "." + p.name + strings.Join(p.flags, "")
}

// readParts returns the table's parts, and then one for each lab that the table does not run whole.
func readParts(source fs.FS) ([]part, error) {
	text, err := fs.ReadFile(source, tablePath)
	if err != nil {
		return nil, fmt.Errorf("read the table: %w", err)
	}
	var parts []part
	for n, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		p, err := parseRow(line)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", tablePath, n+1, err)
		}
		parts = append(parts, p)
	}
	for _, in := range []place{inE2E, inSite} {
		names, err := testsIn(source, in)
		if err != nil {
			return nil, fmt.Errorf("list the tests of %s: %w", in, err)
		}
		for _, name := range names {
			if p := (part{tier: tierAll, topic: unlisted, load: heavy, place: in, name: name}); !hasWhole(parts, p) {
				parts = append(parts, p)
			}
		}
	}
	return parts, nil
}

func parseRow(line string) (part, error) {
	columns, steps, hasSteps := strings.Cut(line, ":")
	f := strings.Fields(columns)
	if len(f) < 6 {
		return part{}, errors.New("a row has six columns")
	}
	p := part{tier: tier(f[0]), topic: f[1], load: load(f[3]), place: place(f[4]), name: f[5], flags: f[6:]}
	if hasSteps {
		for step := range strings.SplitSeq(steps, ";") {
			p.steps = append(p.steps, strings.Join(strings.Fields(step), "_"))
		}
	}
	switch {
	case !slices.Contains(tiers, p.tier):
		return p, fmt.Errorf("there is no tier %q", p.tier)
	case !slices.Contains([]load{light, heavy, alone}, p.load):
		return p, fmt.Errorf("there is no load %q", p.load)
	case !slices.Contains([]place{inCheck, inE2E, inDebian13, inSite}, p.place):
		return p, fmt.Errorf("no part runs in %q", p.place)
	case slices.Contains(p.steps, ""):
		return p, errors.New("a step is empty")
	}
	return p, nil
}

var testFunction = regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\)`)

// testsIn reads the source, because go test -list would first compile it.
func testsIn(source fs.FS, in place) (names []string, err error) {
	files, err := fs.Glob(source, "test/"+string(in)+"/*_test.go")
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		text, err := fs.ReadFile(source, file)
		if err != nil {
			return nil, err
		}
		for _, match := range testFunction.FindAllSubmatch(text, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names, nil
}

// hasWhole reports whether one of the parts is p with all its steps.
func hasWhole(parts []part, p part) bool {
	return slices.ContainsFunc(parts, func(q part) bool { return q.String() == p.String() && q.steps == nil })
}

// choose returns the parts of a tier that have a topic, or any topic if that is empty.
func choose(parts []part, t tier, topic string) ([]part, error) {
	var chosen []part
	var topics []string
	for _, p := range parts {
		if !t.includes(p.tier) {
			continue
		}
		topics = append(topics, p.topic)
		if topic == "" || p.topic == topic || p.topic == prepare {
			chosen = append(chosen, p)
		}
	}
	if topic != "" && !slices.Contains(topics, topic) {
		slices.Sort(topics)
		return nil, fmt.Errorf("there is no topic %q, only %s", topic, strings.Join(slices.Compact(topics), ", "))
	}
	return slices.DeleteFunc(slices.Clone(chosen), func(p part) bool { return p.steps != nil && hasWhole(chosen, p) }), nil
}
