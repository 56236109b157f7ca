package nova

import (
	"context"
	"errors"
	"testing"
	"time"
)

// oneInstance is a cloud with the instance "vm", which has left the host "a" and has one action.
type oneInstance struct {
	evacuation Status // empty if it was live-migrated
	action     Action
	events     []ActionEvent
	err        error
}

func (o oneInstance) Evacuations(context.Context, string, time.Time) ([]Migration, error) {
	if o.evacuation == "" {
		return nil, nil
	}
	return []Migration{{ID: 1, Instance: "vm", Source: "a", Dest: "b", Status: o.evacuation}}, nil
}

func (o oneInstance) Servers(context.Context, string) ([]Server, error) {
	return []Server{{ID: "vm"}}, nil
}

func (o oneInstance) LiveMigrations(context.Context, string, []Server, time.Time) (map[string]Migration, error) {
	if o.evacuation != "" {
		return nil, nil
	}
	return map[string]Migration{"vm": {Dest: "b"}}, nil
}

func (o oneInstance) PendingActions(_ context.Context, _, host string) ([]PendingAction, error) {
	return ActionLog{[]Action{o.action}, func(int) ([]ActionEvent, error) { return o.events, o.err }}.PendingActions(host)
}

func TestQueueCheck(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	stop, resize := Action{Name: "stop", Started: at(10)}, Action{Name: "resize", Started: at(10)}
	relayed := []ActionEvent{{Name: "compute_resize_instance", Host: "b", Finished: at(30), Result: "Success"}}
	scheduling := []ActionEvent{{Name: "conductor_migrate_server", Started: at(10)}}
	for _, c := range []struct {
		name           string
		cloud          oneInstance
		purgedAt, died time.Time
		found          bool
	}{
		{name: "evacuated", cloud: oneInstance{evacuation: StatusDone, action: stop}, found: true},
		{name: "the host has started since", cloud: oneInstance{evacuation: StatusCompleted, action: stop}},
		{name: "deleted", cloud: oneInstance{evacuation: StatusDone, action: stop, err: ErrNotFound}},
		{name: "purged", cloud: oneInstance{evacuation: StatusDone, action: stop}, purgedAt: at(11)},
		{name: "after the purge", cloud: oneInstance{evacuation: StatusDone, action: stop}, purgedAt: at(10), found: true},
		{name: "relayed before the purge", cloud: oneInstance{StatusDone, resize, relayed, nil}, purgedAt: at(40)},
		{name: "relayed after it", cloud: oneInstance{StatusDone, resize, relayed, nil}, purgedAt: at(20), found: true},
		{name: "not sent yet", cloud: oneInstance{StatusDone, resize, scheduling, nil}, purgedAt: at(20), found: true},
		{name: "live-migrated", cloud: oneInstance{action: stop}, died: at(5), found: true},
		{name: "live-migrated and purged", cloud: oneInstance{action: stop}, died: at(5), purgedAt: at(11)},
		{name: "live migrations are not asked for", cloud: oneInstance{action: stop}},
	} {
		t.Run(c.name, func(t *testing.T) {
			found, err := QueueCheck{Host: "a", PurgedAt: c.purgedAt, Died: c.died}.Run(t.Context(), c.cloud)
			if err != nil || found.IsZero() == c.found || c.found && found.Name != c.cloud.action.Name {
				t.Errorf("%+v, %v", found, err)
			}
		})
	}
}

func TestQueueCheckCachesOnlyThatNothingIsPending(t *testing.T) {
	cloud := oneInstance{evacuation: StatusDone, action: Action{Name: "stop", Started: time.Unix(10, 0)}}
	failing, harmless := cloud, cloud
	failing.err, harmless.action.Name = errors.New("no response"), "create"
	cache := new(Migration)
	for n, step := range []struct {
		cloud        oneInstance
		purgedAt     time.Time
		found, fails bool
	}{
		{cloud: failing, fails: true},
		{cloud: cloud, purgedAt: time.Unix(11, 0)},
		{cloud: cloud, found: true},
		{cloud: harmless},
		{cloud: failing},
	} {
		found, err := QueueCheck{Host: "a", PurgedAt: step.purgedAt, EmptyAt: cache}.Run(t.Context(), step.cloud)
		if (err != nil) != step.fails || found.IsZero() == step.found {
			t.Errorf("step %d: %+v, %v", n, found, err)
		}
	}
}
