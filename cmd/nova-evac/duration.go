package main

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
)

// durationValue is the value of a durationFlag: plain seconds, as in the parameters, or a number with a unit.
type durationValue time.Duration

func (s *durationValue) Set(text string) error {
	d, err := config.ParseDuration(text)
	*s = durationValue(d)
	return err
}

// String returns "" for 0, so that a help text shows no default.
func (s *durationValue) String() string {
	if *s == 0 {
		return ""
	}
	return time.Duration(*s).String()
}

// durationFlag returns an option whose value is a duration.
func durationFlag(name, usage string) *cli.GenericFlag {
	return &cli.GenericFlag{Name: name, Usage: usage, Value: new(durationValue)}
}

// durationOf returns the value of a durationFlag, or 0 if it was not set.
func durationOf(c *cli.Context, name string) time.Duration {
	return time.Duration(*c.Generic(name).(*durationValue))
}
