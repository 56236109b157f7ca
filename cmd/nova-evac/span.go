package main

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"
)

// span is a time as people give it: plain seconds, as the parameters take them, or with a unit.
type span time.Duration

func parseSpan(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil {
		d, err = time.ParseDuration(text + "s")
	}
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration: use seconds, such as 60, or a number with a unit, "+
			"such as 60s or 10m", text)
	}
	return d, nil
}

func (s *span) Set(text string) error {
	d, err := parseSpan(text)
	*s = span(d)
	return err
}

// String is empty for 0, so that a help text shows no default.
func (s *span) String() string {
	if *s == 0 {
		return ""
	}
	return time.Duration(*s).String()
}

// spanFlag is an option whose value is a time.
func spanFlag(name, usage string) *cli.GenericFlag {
	return &cli.GenericFlag{Name: name, Usage: usage, Value: new(span)}
}

// spanOf returns the value of a spanFlag, 0 if it was not given.
func spanOf(c *cli.Context, name string) time.Duration {
	return time.Duration(*c.Generic(name).(*span))
}
