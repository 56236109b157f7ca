package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/agent/resource"
	"github.com/nova-evac/nova-evac/pkg/command/setup"
	"github.com/nova-evac/nova-evac/pkg/config"
)

// This file reads and validates setup's option --set.

// arguments is the value of an option that may be repeated. Unlike cli.StringSlice, it does not split at commas, which
// rules have. Set never fails, because package flag would quote the argument, and that may be a secret.
type arguments []string

func (a *arguments) Set(text string) error {
	*a = append(*a, text)
	return nil
}

func (*arguments) String() string { return "" }

func setFlag() cli.Flag {
	return &cli.GenericFlag{Name: "set", Value: new(arguments),
		Usage: "set a parameter of nova-evacuate, as `NAME=VALUE`; NAME= restores its default. May be repeated"}
}

// assignments returns the parameters that --set gives.
func assignments(c *cli.Context) (config.Assignments, error) {
	assigned, err := config.ParseAssignments(*c.Generic("set").(*arguments))
	if err != nil {
		return nil, misuse("setup: --set: %w", err)
	}
	if _, both := assigned[setup.TransportParameter]; both && c.IsSet("transport-url-file") {
		return nil, misuse("setup: --set %s cannot be combined with --transport-url-file", setup.TransportParameter)
	}
	return assigned, nil
}

// validateAssignments has the agent validate the parameters that the supervisors would get. A value that it rejects
// would stop the resource on every controller. resource has the cluster's parameters, with the assignments.
func (s *clusterSetup) validateAssignments(in setup.Input, primitive config.Resource) error {
	isNew := len(in.Cluster.OfType(ocf.Supervisor.Name)) == 0
	switch {
	case len(in.Assigned) == 0, isNew && in.ParametersErr != nil: // without a login, setup writes nothing
		return nil
	case isNew:
		login := map[string]string{}
		for _, p := range in.Parameters {
			login[p.Name] = p.Value
		}
		primitive = config.Resource{Parameters: config.Canonicalize(login)}.With(in.Assigned)
	}
	if unreadable := slices.Sorted(maps.Keys(primitive.Unreadable)); len(unreadable) > 0 {
		return refused("setup: --set cannot be validated: %w", primitive.Unreadable[unreadable[0]])
	}
	var warnings strings.Builder
	supervisor := resource.ResourceAgent{As: ocf.Supervisor, Parameters: primitive.Parameters, Stderr: &warnings}
	if err := supervisor.Validate(); err != nil {
		return misuse("setup: --set: nova-evacuate would not start: %w", err)
	}
	for line := range strings.Lines(warnings.String()) {
		s.note("%s", strings.TrimSpace(line))
	}
	if slices.ContainsFunc(slices.Collect(maps.Keys(in.Assigned)), config.IsSharedWithHook) {
		return s.tryLogin(primitive)
	}
	return nil
}

// tryLogin logs in as the supervisors would. setup's own login may come from the operator's environment.
func (s *clusterSetup) tryLogin(resource config.Resource) error {
	cfg, err := loadFrom(config.Sources{Given: resource.Parameters}, io.Discard)
	if err != nil {
		return err
	}
	client, err := connect(cfg, "shell")
	if err != nil {
		return err
	}
	if _, err := client.Services(s.ctx); err != nil {
		return fmt.Errorf("setup: --set: the supervisors could not log in: %w", err)
	}
	return nil
}
