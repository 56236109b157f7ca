package nova

import (
	"context"
	"net/url"
	"time"
)

// This file has the queries that show what has become of the instances that a host's failure has touched.

// Migrations lists the migration records of all types with host as source or destination that were created at or after
// since, newest first. since is as in Evacuations.
func (c *Client) Migrations(ctx context.Context, host string, since time.Time) ([]Migration, error) {
	return c.completeMigrations(ctx, "list migration records of "+host, url.Values{"host": {host}}, since, allPages)
}

// MigrationsOf lists an instance's migration records of all types, newest first.
func (c *Client) MigrationsOf(ctx context.Context, id string) ([]Migration, error) {
	op, query := "list migration records of instance "+id, url.Values{"instance_uuid": {id}}
	return c.completeMigrations(ctx, op, query, time.Time{}, allPages)
}

// Operation is an action with the steps that nova-computes have taken for it.
type Operation struct {
	Action
	// Steps are the events of nova-computes, oldest first. There are none while the request is queued, or if it was lost.
	Steps []ActionEvent
}

// MaxOperations is how many of an instance's actions Operations returns. Each costs a request.
const MaxOperations = 20

// Operations returns the newest MaxOperations actions with their steps, newest first.
func (a ActionLog) Operations() ([]Operation, error) {
	var all []Operation
	for n, one := range a.Actions[:min(len(a.Actions), MaxOperations)] {
		events, err := a.steps(n)
		if err != nil {
			return nil, err
		}
		operation := Operation{Action: one}
		for _, e := range events {
			if e.byCompute() {
				operation.Steps = append(operation.Steps, e)
			}
		}
		all = append(all, operation)
	}
	return all, nil
}

// Operations returns an instance's newest actions with their steps; see ActionLog.Operations.
func (c *Client) Operations(ctx context.Context, id string) ([]Operation, error) {
	log, err := c.actionLog(ctx, id)
	if err != nil {
		return nil, err
	}
	return log.Operations()
}

// IsDoubledEvacuation reports whether several destinations have begun one request. The result of each step may then be
// that of another.
func (o Operation) IsDoubledEvacuation() bool { return o.Name == "evacuate" && len(o.Steps) > 1 }

// Succeeded reports whether a nova-compute has begun the operation, and all its steps have ended well.
func (o Operation) Succeeded() bool {
	for _, step := range o.Steps {
		if step.Result != "Success" {
			return false
		}
	}
	return len(o.Steps) > 0
}
