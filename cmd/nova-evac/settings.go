package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// load returns a command's settings: its options, then the parameters of the cluster's resource, whichever source has
// the credentials. Every command gets its settings here, so that none evacuates or predicts differently from the
// supervisors.
func load(c *cli.Context) (config.Config, error) { return loadFrom(sources(c), c.App.ErrWriter) }

// sources returns the sources of a command's configuration.
func sources(c *cli.Context) config.Sources {
	src := config.Sources{Given: givenParameters(c), Env: os.Getenv}
	if !c.IsSet("records") {
		src.Resource = sync.OnceValue(func() config.Resource { return clusterResource(c.Context) })
	}
	return src
}

// clusterResource reads the parameters of the cluster's nova-evacuate resource.
func clusterResource(ctx context.Context) config.Resource {
	cib, err := cluster.ReadConfig(ctx)
	if err != nil {
		return config.UnreadableResource(err)
	}
	return config.FromResource(cib, config.SecretsDir)
}

// loadFrom loads and validates a configuration, and writes its warnings to warn.
func loadFrom(src config.Sources, warn io.Writer) (config.Config, error) {
	cfg, warnings, err := config.Load(src)
	for _, w := range warnings {
		fmt.Fprintf(warn, "nova-evac: %s\n", w)
	}
	if !errors.Is(err, cluster.ErrUnavailable) { // that alone explains each missing credential
		err = errors.Join(err, cfg.Validate())
	}
	if err != nil {
		return cfg, &exitError{exitMisuse, err}
	}
	return cfg, nil
}

// requirePolicy returns an error if a part of the resource's policy is unknown. A command that would itself evacuate
// calls it before it changes anything.
func requirePolicy(cfg config.Config) error {
	unknown := cfg.UnknownPolicy
	switch {
	case unknown == nil:
		return nil
	case errors.Is(unknown, cluster.ErrUnavailable): // no option helps: the records are there, too
		return unknown.Cause
	}
	var options []string
	for _, p := range unknown.Parameters {
		options = append(options, "--"+flagName(p))
	}
	return refused("%w. Nothing was changed. Start the nova-evacuate resource, or repeat this command with %s",
		unknown, strings.Join(options, ", "))
}

// warnOfUnknownPolicy is requirePolicy for a command that only predicts.
func warnOfUnknownPolicy(c *cli.Context, cfg config.Config) {
	if cfg.UnknownPolicy == nil {
		return
	}
	var names []string
	for _, p := range cfg.UnknownPolicy.Parameters {
		names = append(names, p.Name)
	}
	fmt.Fprintf(c.App.ErrWriter, "nova-evac: %v. This prediction assumes the default of %s\n",
		cfg.UnknownPolicy, strings.Join(names, ", "))
}

// trialNotes returns a note for each option of a prediction that the supervisors may not share.
func trialNotes(cfg config.Config) []string {
	var notes []string
	for _, t := range cfg.Trials {
		live := "A real evacuation uses the supervisors' value, which is unknown here."
		switch {
		case t.LiveKnown && t.Live == "":
			live = "The cluster does not set " + t.Name + "."
		case t.LiveKnown:
			live = fmt.Sprintf("A real evacuation uses the cluster's %s=%q.", t.Name, t.Live)
		}
		notes = append(notes, fmt.Sprintf("This is a trial of %s=%q. %s", t.Name, t.Value, live))
	}
	return notes
}

// evacuationFlags returns the flags of a command that evacuates if no supervisor runs. Its help text has a group for
// those that count only then.
func evacuationFlags() []cli.Flag {
	flags := parameterFlags(config.Login, "domain", "records", config.Planning, config.Evacuation, "state_dir")
	for _, flag := range flags {
		f := flag.(*parameterFlag)
		f.onlyWithoutSupervisor = f.parameter.Group == config.Planning || f.parameter.Group == config.Evacuation
	}
	return flags
}

// checkPolicy is the first step of a command that has evacuationFlags. If no supervisor runs, it calls requirePolicy.
// Otherwise it warns of the options that have no effect.
func checkPolicy(c *cli.Context, cfg config.Config, supervisorRuns bool) error {
	if !supervisorRuns {
		return requirePolicy(cfg)
	}
	var ignored []string
	for _, p := range config.Offered(config.Planning, config.Evacuation) {
		if c.IsSet(flagName(p)) {
			ignored = append(ignored, "--"+flagName(p))
		}
	}
	if ignored != nil {
		fmt.Fprintf(c.App.ErrWriter, "nova-evac: a supervisor runs the evacuation, "+
			"with the parameters of its resource; ignored: %s\n", strings.Join(ignored, ", "))
	}
	return nil
}
