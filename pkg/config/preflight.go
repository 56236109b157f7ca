package config

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// CheckCommands returns an error if this machine cannot run before_evacuation or after_evacuation. No host is
// evacuated, or powered on, until its command succeeds. The error is a safefile.Error.
func (c Config) CheckCommands() error {
	var problems []error
	if err := c.BeforeEvacuation.Check(); err != nil {
		problems = append(problems, safefile.Errorf("before_evacuation: %w", err))
	}
	if err := c.AfterEvacuation.Check(); err != nil {
		problems = append(problems, safefile.Errorf("after_evacuation: %w", err))
	}
	return errors.Join(problems...)
}

// FileWarnings checks the files that a supervisor opens only when it needs them, and returns a line for each problem.
// None of them is a reason to refuse the start: the file may be installed later, and a lost notification must not
// cost an evacuation. Load and Validate check the files that a login needs.
func (c Config) FileWarnings() (warnings []string) {
	if health := c.Supervisor.Health; health.FenceAfter > 0 && len(health.Attributes) == 0 {
		warnings = append(warnings, "fence_unhealthy_after has no effect without health_attributes")
	}
	switch {
	case c.Supervisor.InstanceMonitor && c.Records != "":
		warnings = append(warnings, "instance_monitor has no effect without a cluster")
	case !c.Supervisor.InstanceMonitor && len(c.Supervisor.Policy.Rules.Restarts) > 0:
		warnings = append(warnings, "restart_rules has no effect without instance_monitor")
	}
	if !c.Supervisor.InstanceMonitor && len(c.Supervisor.Policy.Rules.Hangs) > 0 {
		warnings = append(warnings, "hang_rules has no effect without instance_monitor")
	}
	switch {
	case c.WebhookSecretFile == "":
	case c.Webhook == "":
		warnings = append(warnings, "webhook_secret_file has no effect without webhook")
	default:
		if _, warning, err := ReadSecret("webhook_secret_file", c.WebhookSecretFile); err != nil {
			warnings = append(warnings,
				err.Error()+"; hosts are evacuated, but no event is sent to the webhook until the file can be read")
		} else if warning != "" {
			warnings = append(warnings, warning)
		}
	}
	for _, file := range c.TransportURLFiles {
		if err := broker.CheckFile(file); err != nil {
			warnings = append(warnings, "transport_url_file "+err.Error()+
				"; hosts are evacuated, but no RPC queue is purged on that broker until the file is corrected")
		}
	}
	if filepath.IsAbs(c.Records) { // a relative path depends on the supervisor's working directory
		if _, err := (store.File{Path: c.Records}).Query(context.Background()); err != nil {
			warnings = append(warnings, "records: "+err.Error())
		}
	}
	return warnings
}
