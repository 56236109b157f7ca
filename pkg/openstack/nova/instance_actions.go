package nova

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"time"
)

// ActionLog is the history of the actions on an instance (os-instance-actions).
type ActionLog struct {
	// Actions are newest first.
	Actions []Action
	// Events fetches the events of the action at index n in Actions, newest first. If a step is repeated, Nova writes
	// each result into the oldest event of that name, and the others never end (nova/db/main/api.py,
	// action_event_finish; seen on Nova 26 and 31).
	Events func(n int) ([]ActionEvent, error)
}

// Action is one requested operation on an instance.
type Action struct {
	// Request is the request ID, as it appears in Nova's logs.
	Request string
	// Name is the operation, such as evacuate or stop.
	Name    string
	Started time.Time
	// ByNova is true if the action has no user, as when Nova's power state sync stops an instance (seen on Nova
	// 26.2).
	ByNova bool
	// ByUs is true if the action's user is the one as whom this client has logged in.
	ByUs bool
	// Failed is true if any of its events has failed (nova/db/main/api.py, action_event_finish).
	Failed bool
}

// ActionEvent is a step of an action, performed by one of Nova's services.
type ActionEvent struct {
	Name string
	// Host is where that service runs. It is empty below microversion 2.62.
	Host string
	// Finished is zero while the event is in progress.
	Started, Finished time.Time
	// Result is "Success", "Error", or empty while the event is in progress.
	Result string
	// Details is the error message. It is empty below microversion 2.84.
	Details string
	// Exception is the meaning of the error.
	Exception Exception
}

// failed reports whether the event has ended without success.
func (e ActionEvent) failed() bool { return e.Result != "" && e.Result != "Success" }

// steps returns the events of the action at index n, oldest first. A repeated step gets the result that Nova has
// written since its start. That is its own if the steps follow each other, as in a rescheduled move.
func (a ActionLog) steps(n int) ([]ActionEvent, error) {
	events, err := a.Events(n)
	steps := slices.Clone(events)
	slices.Reverse(steps)
	for k := range steps {
		step := &steps[k]
		first := steps[slices.IndexFunc(steps, func(e ActionEvent) bool { return e.Name == step.Name })]
		if step.Finished.IsZero() && !first.Finished.Before(step.Started) {
			step.Finished, step.Result, step.Details = first.Finished, first.Result, first.Details
			step.Exception = first.Exception
		}
	}
	return steps, err
}

// The events of an evacuation.
const (
	conductorEvent = "rebuild_server"           // by the conductor (nova/conductor/manager.py, rebuild_instance)
	rebuildEvent   = "compute_rebuild_instance" // by the destination (nova/compute/manager.py, rebuild_instance)
)

// conductorGaveUp is the message of a conductor's error for which Nova gives no details.
const conductorGaveUp = "Nova's conductor aborted it"

// RebuildEvents is the progress of an evacuation according to the events of its action. Only these events can show
// that no service is working on the evacuation any more.
type RebuildEvents struct {
	// ByUs is as in Action.
	ByUs bool
	// Conductors counts the conductors that have taken the request: RabbitMQ may deliver it twice. Taken is when the last
	// one did, and Conductor is its host, which is empty below 2.62.
	Conductors int
	Taken      time.Time
	Conductor  string
	// Sent is when the conductor dispatched the evacuation to a destination, or zero if it has not.
	Sent time.Time
	// Err is Nova's message if the conductor gave up, for example because the scheduler did not respond for a
	// minute. The instance then remains in rebuilding, and the evacuation record in accepted (seen on Nova 26.2).
	// It is empty if there are several conductors, because another one may still send the request.
	Err string
	// Started is when the first destination began the rebuild, or zero if none has. Host is that destination; it is
	// empty below 2.62.
	Started time.Time
	Host    string
	// Rebuilds counts the destinations that have begun. OtherHosts are those after the first, and LastStarted is when
	// the last one began. If there are several, the result below is the latest of any, and another may still follow.
	Rebuilds    int
	OtherHosts  []string
	LastStarted time.Time
	// Ended is when the rebuild succeeded, or zero if it has not.
	Ended time.Time
	// Failed is true if the rebuild failed on the destination, at FailedAt. Failure is Nova's message; it is empty below
	// 2.84. Exception is its meaning.
	Failed    bool
	FailedAt  time.Time
	Failure   string
	Exception Exception
}

// RebuildEvents returns the progress of the evacuation whose record was created at the given time. The result is
// zero if the log has no such evacuation.
func (a ActionLog) RebuildEvents(created time.Time) (RebuildEvents, error) {
	// The action begins a moment before the record is created. Both times are in whole seconds.
	n := slices.IndexFunc(a.Actions, func(one Action) bool {
		return one.Name == "evacuate" && !one.Started.After(created.Add(time.Second))
	})
	if n < 0 {
		return RebuildEvents{}, nil
	}
	events, err := a.Events(n)
	c := RebuildEvents{ByUs: a.Actions[n].ByUs}
	for _, e := range slices.Backward(events) {
		if e.Name == conductorEvent {
			c.Conductors++
			if e.Started.After(c.Taken) {
				c.Taken, c.Conductor = e.Started, e.Host
			}
		}
		switch {
		case e.Name == rebuildEvent && c.Rebuilds > 0:
			c.Rebuilds, c.OtherHosts, c.LastStarted = c.Rebuilds+1, append(c.OtherHosts, e.Host), e.Started
		case e.Name == rebuildEvent:
			c.Rebuilds, c.Host = 1, e.Host
			c.Started, c.LastStarted = e.Started, e.Started
			c.Failed, c.Failure = e.failed(), e.Details
			if e.Result == "Success" {
				c.Ended = e.Finished
			} else if e.failed() {
				c.FailedAt, c.Exception = e.Finished, e.Exception
			}
		case e.Name == conductorEvent && e.failed():
			c.Err = cmp.Or(e.Details, conductorGaveUp)
		case e.Name == conductorEvent && c.Conductors == 1:
			c.Sent = e.Finished
		}
	}
	if c.Conductors > 1 {
		c.Err = ""
	}
	return c, err
}

// EvacuateAction is a request to evacuate an instance, and its outcome.
type EvacuateAction struct {
	// Request is the request ID, as it appears in Nova's logs.
	Request string
	// Started is when Nova accepted the request.
	Started time.Time
	// Dest is the destination. It is empty until the rebuild has begun there, and if Nova does not report it.
	Dest string
	// OtherDests have begun a copy of the request. The result below may then be that of any of them.
	OtherDests []string
	// Finished is when the destination finished or failed, or when the conductor gave up. It is zero until then.
	Finished time.Time
	// Failed is true if the evacuation failed. Err is Nova's message, and Exception its meaning if Dest has failed.
	Failed    bool
	Err       string
	Exception Exception
}

// Evacuations returns the evacuation requests that Nova accepted at or after since, oldest first.
func (a ActionLog) Evacuations(since time.Time) ([]EvacuateAction, error) {
	var all []EvacuateAction
	for n, one := range slices.Backward(a.Actions) {
		if one.Name != "evacuate" || one.Started.Before(since) {
			continue
		}
		events, err := a.Events(n)
		if err != nil {
			return nil, err
		}
		evacuation := EvacuateAction{Request: one.Request, Started: one.Started}
		hasBegun := false
		for _, e := range slices.Backward(events) {
			fallback := conductorGaveUp
			switch {
			case e.Name == rebuildEvent && hasBegun:
				evacuation.OtherDests = append(evacuation.OtherDests, e.Host)
				continue
			case e.Name == rebuildEvent:
				hasBegun, fallback = true, "the destination failed, and Nova gives no reason"
				// A conductor's error before it is that of a copy.
				evacuation.Dest, evacuation.Failed, evacuation.Err = e.Host, false, ""
			case e.Name != conductorEvent || !e.failed():
				continue
			}
			evacuation.Finished = e.Finished
			if e.failed() {
				evacuation.Failed, evacuation.Err = true, cmp.Or(e.Details, fallback)
			}
			if e.failed() && e.Name == rebuildEvent {
				evacuation.Exception = e.Exception
			}
		}
		all = append(all, evacuation)
	}
	return all, nil
}

// toHost lists the actions whose RPC message does harm if the host executes it after the instance has left. They
// create, start, stop or move a guest, or delete the attachment that a volume has by then.
var toHost = []string{
	"start", "stop", "reboot", "rebuild", "pause", "unpause", "suspend", "resume", "rescue", "unrescue", "shelve",
	"migrate", "resize", "revertResize", "detach_volume",
}

// IsLock reports whether the action locks or unlocks its instance, as a backup script may do every night. It never
// reaches a nova-compute, so it shows nothing about the guest or a queue (nova/compute/api.py, lock and unlock).
func (a Action) IsLock() bool { return a.Name == "lock" || a.Name == "unlock" }

// relayed lists the actions that the source and the destination pass to each other, with one message for each step.
// The event of the last step begins with lastStepPrefix (nova/compute/manager.py, finish_resize and
// finish_revert_resize).
var relayed = []string{"migrate", "resize", "revertResize"}

const lastStepPrefix = "compute_finish_"

// byCompute reports whether the event is a step of a nova-compute.
func (e ActionEvent) byCompute() bool { return strings.HasPrefix(e.Name, "compute_") }

// awaitsCompute reports whether an action's next step is one that no nova-compute has begun.
func awaitsCompute(name string, events []ActionEvent) bool {
	return !slices.ContainsFunc(events, func(e ActionEvent) bool {
		if slices.Contains(relayed, name) {
			return e.failed() || e.byCompute() && e.Finished.IsZero() || strings.HasPrefix(e.Name, lastStepPrefix)
		}
		return e.byCompute() || strings.HasPrefix(e.Name, "api_") // nova-api detaches a shelved instance's volumes
	})
}

// PendingAction is an action whose RPC message may still be queued. Its times are on Nova's clock.
type PendingAction struct {
	// Name is the operation, such as stop.
	Name string
	// Sent is when the last service before the host was done with the action, or zero if one is still at work. It is
	// later than the request if the message comes from the conductor or from another host, as a resize's does.
	Sent time.Time
}

// Precedes reports whether the action's message was sent before t. Nova's times are whole seconds, and the message
// follows them by a moment, so the caller must allow a margin.
func (p PendingAction) Precedes(t time.Time) bool { return !p.Sent.IsZero() && p.Sent.Before(t) }

func pendingAction(one Action, events []ActionEvent) PendingAction {
	pending := PendingAction{Name: one.Name, Sent: one.Started}
	for _, e := range events {
		if e.Finished.IsZero() {
			return PendingAction{Name: one.Name}
		}
		if e.Finished.After(pending.Sent) {
			pending.Sent = e.Finished
		}
	}
	return pending
}

// PendingActions returns the actions whose RPC messages may still be queued for a host, newest first.
// These are the actions that await a nova-compute, and that are newer than the last other one that the host began: it
// consumes its messages in order. When the host restarts, such a message stops the instance on its new host, or
// starts a second guest for it (nova/compute/manager.py, stop_instance and start_instance).
func (a ActionLog) PendingActions(host string) ([]PendingAction, error) {
	var pending []PendingAction
	for n, one := range a.Actions {
		if one.IsLock() {
			continue
		}
		events, err := a.steps(n)
		if err != nil {
			return nil, err
		}
		switch {
		case slices.Contains(toHost, one.Name) && awaitsCompute(one.Name, events):
			pending = append(pending, pendingAction(one, events))
		case slices.ContainsFunc(events, func(e ActionEvent) bool { return e.byCompute() && e.Host == host }):
			return pending, nil
		}
	}
	return pending, nil
}

// AwaitsCompute reports whether the newest action of a name waits for a nova-compute to begin its next step. Its RPC
// message is then queued, or lost. An action that an evacuation has followed waits no longer.
func (a ActionLog) AwaitsCompute(name string) (bool, error) {
	n := slices.IndexFunc(a.Actions, func(one Action) bool { return one.Name == name || one.Name == "evacuate" })
	if n < 0 || a.Actions[n].Name != name {
		return false, nil
	}
	events, err := a.steps(n)
	return err == nil && awaitsCompute(name, events), err
}

// action is an action in Nova's JSON. Events are included only when a single action is fetched.
type action struct {
	Name    string         `json:"action"`
	Request string         `json:"request_id"`
	Start   timestamp      `json:"start_time"`
	User    optionalString `json:"user_id"`
	Message string         `json:"message"`
	Events  []struct {
		Name    string    `json:"event"`
		Host    string    `json:"host"`
		Start   timestamp `json:"start_time"`
		Finish  timestamp `json:"finish_time"`
		Result  string    `json:"result"`
		Details string    `json:"details"`
		// Traceback is shown only to administrators.
		Traceback string `json:"traceback"`
	} `json:"events"`
}

func (a action) id() string {
	if a.Name == "" {
		return ""
	}
	return a.Request + " " + a.Name
}

// actionLog fetches the newest actions of an instance: one page, which by default has 1,000. Each call of
// ActionLog.Events costs one more request.
func (c *Client) actionLog(ctx context.Context, id string) (ActionLog, error) {
	path := serverPath(id, "/os-instance-actions")
	r := request{op: "list actions of instance " + id, path: path}
	all, err := listUntil(ctx, c, r, "instanceActions", func([]action) bool { return true })
	if err != nil {
		return ActionLog{}, err
	}
	s, err := c.login(ctx, nil)
	if err != nil {
		return ActionLog{}, notSent(r.op, err)
	}
	var actions []Action
	for _, a := range all {
		actions = append(actions, Action{Request: a.Request, Name: a.Name, Started: a.Start.Time,
			Failed: a.Message == "Error",
			ByNova: a.User.present && a.User.text == "", ByUs: s.userID != "" && a.User.text == s.userID})
	}
	slices.SortStableFunc(actions, func(a, b Action) int { return b.Started.Compare(a.Started) })
	return ActionLog{actions, func(n int) ([]ActionEvent, error) {
		one, err := get[action](ctx, c, request{
			op:   "read the events of an action of instance " + id,
			path: path + "/" + url.PathEscape(actions[n].Request),
		}, "instanceAction")
		var events []ActionEvent
		for _, e := range one.Events {
			events = append(events, ActionEvent{Name: e.Name, Host: e.Host, Result: e.Result, Details: e.Details,
				Started: e.Start.Time, Finished: e.Finish.Time, Exception: ReadException(e.Details, e.Traceback)})
		}
		return events, err
	}}, nil
}

// Actions lists the actions on an instance, newest first.
func (c *Client) Actions(ctx context.Context, id string) ([]Action, error) {
	log, err := c.actionLog(ctx, id)
	return log.Actions, err
}

// RebuildEvents returns the progress of the instance's evacuation whose record was created at the given time.
func (c *Client) RebuildEvents(ctx context.Context, id string, created time.Time) (RebuildEvents, error) {
	log, err := c.actionLog(ctx, id)
	if err != nil {
		return RebuildEvents{}, err
	}
	return log.RebuildEvents(created)
}

// EvacuateActions returns the evacuation requests for an instance that Nova accepted at or after since, oldest
// first. It costs one request, plus one per result.
func (c *Client) EvacuateActions(ctx context.Context, id string, since time.Time) ([]EvacuateAction, error) {
	log, err := c.actionLog(ctx, id)
	if err != nil {
		return nil, err
	}
	return log.Evacuations(since)
}

// PendingActions returns the actions of an instance that may still be queued for a host; see
// ActionLog.PendingActions. It costs one request, plus one per action since the last one that the host began,
// other than a lock.
func (c *Client) PendingActions(ctx context.Context, id, host string) ([]PendingAction, error) {
	log, err := c.actionLog(ctx, id)
	if err != nil {
		return nil, err
	}
	return log.PendingActions(host)
}

// AwaitsCompute reports whether an instance's newest action of a name waits for a nova-compute; see
// ActionLog.AwaitsCompute. It costs two requests.
func (c *Client) AwaitsCompute(ctx context.Context, id, action string) (bool, error) {
	log, err := c.actionLog(ctx, id)
	if err != nil {
		return false, err
	}
	return log.AwaitsCompute(action)
}
