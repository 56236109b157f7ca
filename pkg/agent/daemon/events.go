package daemon

import (
	"context"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/agent/fence"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// eventSinks delivers a supervisor's events to the journal that `report` reads, the log, systemd's journal and the
// webhook. None of them blocks the supervisor.
type eventSinks struct {
	*event.Observer
	announcer        *event.Announcer
	journal, systemd *outputQueue
	webhook          *event.Webhook // nil if none is configured
	// snapshots has the state that the announcer observes. Its supervisor is set once there is one.
	snapshots *snapshots
	projects  *projectNames
	history   History
}

// announceInterval is how often the announcer compares the state. That takes no query.
const announceInterval = 2 * time.Second

// newEventSinks connects the sinks. first reports whether this supervisor is the first, by name, of those that run.
func (d Daemon) newEventSinks(first func(context.Context) (bool, error)) *eventSinks {
	cfg, stateDir, log := d.Config, d.StateDir, d.Supervisor.Log
	write := journalWriter(stateDir, log)
	e := &eventSinks{
		journal: newOutputQueue(func(lost int64) {
			write(event.Event{Time: time.Now().UTC(), Machine: d.Supervisor.Machine, Name: event.Lost, Lost: lost})
		}),
		systemd:   newOutputQueue(func(int64) {}), // the log has the lost events, too
		snapshots: &snapshots{disarmed: d.Supervisor.Records.Disarmed, quorum: d.Supervisor.Members.Quorum},
		projects:  newProjectNames(d.Nova, log),
	}
	if d.Supervisor.Cluster != nil {
		e.snapshots.asked, e.snapshots.members.query = fence.QueryGracePeriods, queryStoppedMembers
	}
	e.history = d.NewHistory(e.snapshots.Snapshot, func() map[string]string { return *e.projects.names.Load() })
	e.announcer = &event.Announcer{Machine: d.Supervisor.Machine, Notify: e.notify}
	if cfg.Webhook != "" {
		to := WebhookReceiver(cfg)
		to.First, to.ProjectOf, to.Log = first, e.projects.ofInstance, log
		e.webhook = event.NewWebhook(to, func() []event.Notification {
			return append(e.Standing(), e.announcer.Standing()...)
		})
	}
	var notifications event.Notifications
	e.Observer = &event.Observer{Machine: d.Supervisor.Machine, Now: time.Now, Sinks: []func(event.Event){
		func(seen event.Event) { e.journal.add(func() { write(seen); e.history.OnJournaled(seen) }) },
		func(seen event.Event) { logInstance(seen, log) },
		func(seen event.Event) {
			if n, wanted := notifications.Of(seen); wanted {
				e.notify(n)
			}
		},
	}}
	e.ProjectName = e.projects.of
	e.snapshots.census = e.Census
	return e
}

func (e *eventSinks) notify(n event.Notification) {
	e.systemd.add(func() { _ = event.ToSystemd(n) })
	if e.webhook != nil {
		e.webhook.Enqueue(n)
	}
}

// OnRecords also has the cluster queried again: a supervisor reads the records after each change of the CIB.
func (e *eventSinks) OnRecords(records []record.Stored) {
	e.snapshots.stale.Store(true)
	e.Observer.OnRecords(records)
}

// run announces the state and serves the webhook until ctx ends.
func (e *eventSinks) run(ctx context.Context) {
	go e.snapshots.run(ctx)
	go e.projects.run(ctx)
	go e.history.Run(ctx)
	var webhook sync.WaitGroup
	defer webhook.Wait()
	if e.webhook != nil {
		webhook.Go(func() { e.webhook.Run(ctx) })
	}
	for range loop.Every(ctx, announceInterval, loop.AfterInterval) {
		e.announcer.Observe(e.snapshots.Snapshot(), e.snapshots.Degraded(), time.Now())
	}
}

// WebhookReceiver returns the receiver that the parameters webhook and webhook_secret_file describe.
func WebhookReceiver(cfg config.Config) event.Receiver {
	to := event.Receiver{URL: cfg.Webhook, Agent: cfg.Nova.UserAgent}
	if cfg.WebhookSecretFile != "" {
		to.Secret = func() (string, error) {
			secret, _, err := config.ReadSecret("webhook_secret_file", cfg.WebhookSecretFile)
			return string(secret), err
		}
	}
	return to
}

// flush waits until both journals and the history have all events, for two flushTimeouts at most.
func (e *eventSinks) flush() {
	e.journal.add(e.history.Flush)
	e.journal.flush()
	e.systemd.flush()
}

// journalWriter returns a function that writes events to the journal in a state_dir. If a write fails, the function
// logs that once, until the error changes.
func journalWriter(stateDir string, log *logrus.Entry) func(event.Event) {
	journal, trouble := event.Journal{Dir: stateDir}, ""
	return func(e event.Event) {
		now := ""
		if err := journal.Append(e); err != nil {
			now = err.Error()
		}
		if now != trouble && now != "" {
			log.Warnf("reports will be incomplete: %s", now)
		}
		trouble = now
	}
}

// logInstance logs what has become of an instance. The supervisor itself logs its requests, and what becomes
// of hosts.
func logInstance(e event.Event, log *logrus.Entry) {
	log = log.WithFields(logrus.Fields{"host": e.Host, "gen": e.Gen, "instance": e.Instance})
	if e.Project != "" {
		log = log.WithField("project", e.Project)
	}
	if e.ProjectName != "" {
		log = log.WithField("project_name", e.ProjectName)
	}
	switch e.Name {
	case event.Moved:
		if e.Dest != "" { // unknown if the instance moved between two looks at Nova
			log = log.WithField("dest", e.Dest)
		}
		log.Info("the instance has moved")
	case event.Failed:
		log.Warnf("the instance is still on the host; nova-evac retries: %s", e.Why)
	case event.Working:
		if e.Instance != "" { // another supervisor has probed it otherwise
			log.Info("the instance works")
		}
	case event.NeedsLook:
		if !e.Repeated {
			log.Warnf("the instance needs a look: %s", e.Why)
		}
	case event.DiskReplaced:
		log.Warn("the instance's local disk may have been replaced by a blank one")
	case event.NotVerified:
		if !e.Repeated {
			log.Warnf("evacuated instances are not verified: %s", e.Why)
		}
	case event.Unconfirmed, event.Skipped:
		log.Infof("%s: %s", e.Name, e.Why)
	}
}
