package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/pkg/supervisor/warnings"
)

// surveyMaxAge is how long `status --watch` reuses a survey, which costs a request for each host.
const surveyMaxAge = 30 * time.Second

// accountant provides the account of the compute hosts for status, check and admit: that of this machine's supervisor,
// or else its own survey.
type accountant struct {
	c *cli.Context
	// survey is the last survey, as of surveyedAt. surveyErr is why there is none.
	survey     control.Response
	surveyErr  error
	surveyedAt time.Time
}

// query returns the supervisor's response. If there is none, OK is false, and Hosts and Census are those of a survey.
// Without a cluster there is no survey.
func (a *accountant) query(ctx context.Context, instances bool, names ...string) control.Response {
	response := querySupervisor(ctx, a.c.String("state-dir"), instances, names...)
	if response.OK || a.c.String("records") != "" {
		return response
	}
	if time.Since(a.surveyedAt) >= surveyMaxAge {
		a.survey, a.surveyErr = a.runSurvey(ctx, instances)
		a.surveyedAt = time.Now()
	}
	return a.survey
}

func (a *accountant) runSurvey(ctx context.Context, instances bool) (response control.Response, err error) {
	var conn connections
	if conn.cfg, err = loadFrom(sources(a.c), io.Discard); err != nil {
		return response, err
	}
	if conn.nova, err = connect(conn.cfg, "shell"); err != nil {
		return response, err
	}
	if conn.backend, err = openBackend(""); err != nil {
		return response, err
	}
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	account, err := supervisor.Survey(ctx, conn.supervisorOptions("", logrus.NewEntry(quiet)))
	if err != nil {
		return response, fmt.Errorf("check the compute hosts: %w", err)
	}
	past := warnings.Survey(ctx, conn.nova, conn.records, &account.Census, conn.cfg.Supervisor.Flapping.Within, time.Now)
	return control.Response{
		Hosts: append(account.AddTo(nil, instances), past.Unstable...), Census: &account.Census,
		Unread: past.Unread, Warnings: past.Warnings,
	}, nil
}

// rebooted returns the hosts whose guests a boot has left off, by their names in Nova.
func (a *accountant) rebooted(ctx context.Context) map[string]operator.Reboot {
	hosts := map[string]operator.Reboot{}
	for _, h := range a.query(ctx, false).Hosts {
		if h.Phase == status.Unfenced && h.Cause == status.Rebooted && !h.Outage.IsZero() {
			hosts[h.Host] = operator.Reboot{Outage: h.Outage, Off: h.Total}
		}
	}
	return hosts
}

// unhealthyHosts returns the hosts of an account that evacuations avoid.
func unhealthyHosts(account control.Response) []string {
	if account.Census == nil {
		return nil
	}
	return account.Census.Unhealthy
}
