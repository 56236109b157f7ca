package main

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/check"
	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

var planFormats = formats{"table", "json"}

func planCommand() *cli.Command {
	return &cli.Command{
		Name:      "plan",
		Usage:     "show what would happen to a host's instances if it failed now",
		ArgsUsage: "NAME",
		Description: "" +
			"Shows the evacuation order, which instances would not be recovered and why, where they fit, and the duration. It\n" +
			"changes nothing. It uses the settings of the supervisors; options given here override them.",
		Flags: append(parameterFlags(config.Login, "domain", "records", config.Planning),
			planFormats.flag("")),
		Action: func(c *cli.Context) error {
			name, format, err := oneHost(c, planFormats)
			if err != nil {
				return err
			}
			plan, err := makePlan(c, name)
			if err != nil {
				return err
			}
			return printout{value: plan, text: plan.Text}.print(c, format)
		},
	}
}

// makePlan asks Nova, placement and the records what would be done with a host's instances.
func makePlan(c *cli.Context, name string) (plan check.Forecast, err error) {
	h, err := findHost(c, name)
	if err != nil {
		return plan, err
	}
	host, settings := h.service.Host, supervisorSettings(c, h.cfg)
	facts := check.Facts{Now: time.Now().UTC(), Cloud: &check.Cloud{Reached: true}, Supervisor: settings}
	foreseen, err := evacuate.Predict(c.Context, h.nova, host, settings.Policy, time.Now)
	if err != nil {
		return plan, err
	}
	services := &facts.Cloud.Services
	if services.Answer, services.Err = h.nova.Services(c.Context); services.Err != nil {
		return plan, services.Err
	}
	facts.Cloud.QueryInventory(c.Context, h.nova, settings.Policy.Rules)
	if err := facts.Cloud.Instances[host].Err; err != nil {
		return plan, err // its obstacles would go unnoticed
	}
	took, unknown := check.EvacuationDurations(c.Context, h.nova)
	plan = check.NewForecast(facts, host, foreseen, took)
	if h.recorded {
		plan.Notes = append(plan.Notes, already(h.record))
		if node := h.record.NodeName(); node != host {
			plan.Node = node
		}
	}
	if unknown != nil {
		plan.Notes = append(plan.Notes, unknown.Error())
	}
	return plan, context.Cause(c.Context)
}

// supervisorSettings returns the settings of the cluster's supervisors, even if the command logs in with other
// credentials. Options of the command replace them.
func supervisorSettings(c *cli.Context, own config.Config) supervisor.Settings {
	from := sources(c)
	if from.Resource == nil {
		return own.Supervisor
	}
	resource, err := from.Resource()
	if err != nil || len(resource) == 0 {
		return own.Supervisor
	}
	parameters := config.Parameters(resource)
	maps.Copy(parameters, given(c))
	cfg, _, _ := config.Load(config.Sources{Given: parameters}) // 'nova-evac check' reports its errors
	return cfg.Supervisor
}

// already says what the record of a fenced host tells.
func already(s cib.Stored) string {
	if s.Err != nil {
		return "Its record cannot be read: " + s.Err.Error()
	}
	switch {
	case s.OnHold():
		return fmt.Sprintf("It was fenced, and its evacuation is held; 'nova-evac resume %s' starts it.", s.Host)
	case s.Phase == record.Evacuating || s.Phase == record.Fenced:
		return fmt.Sprintf("It was fenced, and is being evacuated: 'nova-evac status %s' shows the progress.", s.Host)
	}
	return fmt.Sprintf("It was fenced, and its record is %s.", s.Phase)
}
