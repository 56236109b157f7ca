package plane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// Run is a day in progress. It reads a surviving database node and the hypervisors, and so does not depend on the API.
type Run struct {
	day        Day
	lab        *lab.Lab
	api        api
	logf       func(string, ...any)
	began      time.Time
	state      State
	stop       context.CancelFunc
	background sync.WaitGroup

	mu     sync.Mutex
	noted  map[string]string // the last line of the timeline, by topic
	probes []probe
}

// State is what a poll has found. Its times count from the first power cut, and are 0 until they are known.
type State struct {
	// NovaWorked is when Nova built instances again, and AllRan is when no instance was down any more.
	NovaWorked, AllRan time.Duration
	// Down are the instances that are not active, with a guest, on a healthy host.
	Down []string
	// Ends has the state in which each of those would stay if its rebuild were over.
	Ends map[string]End
	// Source is the status of the failed compute host. FirstAlert is when it first required an operator.
	Source     status.Host
	FirstAlert time.Duration
	// Alerts are the statuses of all hosts that require an operator.
	Alerts []status.Host
}

// IsOver reports whether Nova works, and all instances run.
func (s State) IsOver() bool { return s.NovaWorked > 0 && s.AllRan > 0 }

// NeedsOperator reports whether the status of the failed compute host requires one.
func (s State) NeedsOperator() bool {
	return s.Source.Host != "" && s.Source.Urgency == record.ActionRequired
}

// errHarm marks what must never happen.
var errHarm = errors.New("harm")

// Elapsed returns the time since the first power cut.
func (r *Run) Elapsed() time.Duration { return time.Since(r.began) }

// End stops the probes.
func (r *Run) End() {
	r.stop()
	r.background.Wait()
}

// Await polls until the state is as wanted. It fails once limit has passed since the first power cut, and at once if an
// instance runs twice, or a healthy machine loses its power or raises a critical alert. On a day from Draw, the caller
// judges the alerts.
func (r *Run) Await(ctx context.Context, limit time.Duration, wanted func(State) bool) (State, error) {
	for {
		err := errors.Join(r.pollInstances(ctx), r.pollStatus(ctx), r.checkPower())
		r.state.NovaWorked = r.recovery()
		switch {
		case errors.Is(err, errHarm), err == nil && wanted(r.state):
			return r.state, err
		case r.Elapsed() > limit, !loop.Sleep(ctx, 3*time.Second):
			return r.state, errors.Join(fmt.Errorf("after %.0f s: %+v", r.Elapsed().Seconds(), r.state), err)
		}
	}
}

func (r *Run) pollInstances(ctx context.Context) error {
	rows, err := r.lab.Query(ctx, r.day.Witness(), `select uuid, host, vm_state, ifnull(task_state, ''),
		(select group_concat(status order by id) from migrations where instance_uuid = i.uuid)
		from instances i where deleted = 0 and display_name != '`+probeName+`'`)
	if err != nil {
		return err
	}
	guestsOn := map[string][]string{}
	for _, host := range r.day.hosts() {
		guests, err := r.lab.Guests(host)
		if err != nil {
			return err
		}
		for id := range guests {
			guestsOn[id] = append(guestsOn[id], host)
		}
	}
	kinds := map[string]int{}
	r.state.Down, r.state.Ends = nil, map[string]End{}
	for _, row := range rows {
		id, host, state, task, records := row[0], row[1], row[2], row[3], row[4]
		if len(guestsOn[id]) > 1 {
			return fmt.Errorf("%w: instance %s runs on %v", errHarm, id, guestsOn[id])
		}
		if state != "active" || task != "" || host == r.day.Source || !slices.Contains(guestsOn[id], host) {
			r.state.Down = append(r.state.Down, id)
			r.state.Ends[id] = endOf(host != r.day.Source, len(guestsOn[id]) > 0, state, task)
			kinds[fmt.Sprint(path.Join(state, task, records), guestsOn[id])]++
		}
	}
	r.note("down", fmt.Sprint(kinds))
	if len(r.state.Down) > 0 {
		r.state.AllRan = 0
	} else if r.state.AllRan == 0 {
		r.state.AllRan = r.Elapsed()
	}
	silent, err := r.lab.Query(ctx, r.day.Witness(),
		"select host from services where topic = 'compute' and last_seen_up < utc_timestamp() - interval 20 second")
	r.note("without a heartbeat for 20 s", fmt.Sprint(silent))
	return err
}

func (r *Run) pollStatus(ctx context.Context) error {
	out, err := r.lab.Exec(ctx, r.day.Witness(), "nova-evac", "status", "--output", "json")
	if err != nil {
		return err
	}
	var hosts []status.Host
	if err := json.Unmarshal([]byte(out), &hosts); err != nil {
		return fmt.Errorf("parse the status %q: %w", out, err)
	}
	r.state.Source, r.state.Alerts = status.Host{}, nil
	for _, h := range hosts {
		r.note("status of "+h.Host,
			fmt.Sprintf("%s, owner %q, urgency %s, reason %q: %s", h.Phase, h.Owner, h.Urgency, h.Reason, h.WaitingFor))
		if h.Host == r.day.Source {
			r.state.Source = h
		}
		if h.Urgency != record.ActionRequired {
			continue
		}
		r.state.Alerts = append(r.state.Alerts, h)
		if !r.day.isDrawn() && slices.Contains(r.day.Healthy(), h.Host) {
			return fmt.Errorf("%w: the healthy host %s requires an operator: %s", errHarm, h.Host, h.WaitingFor)
		}
	}
	if r.state.NeedsOperator() && r.state.FirstAlert == 0 {
		r.state.FirstAlert = r.Elapsed()
	}
	return nil
}

func (r *Run) checkPower() error {
	for _, node := range slices.Concat(r.day.Healthy(), lab.Controllers) {
		cuts, err := r.lab.PowerCuts(node)
		if err != nil {
			return err
		}
		if cuts > 0 && node != r.day.Failed() {
			return fmt.Errorf("%w: the healthy machine %s was powered off", errHarm, node)
		}
	}
	return nil
}

// Event is a step of an evacuation request. A request without any has one whose Name is empty.
type Event struct{ Instance, Request, Name, Host, Result string }

// Events returns those of all evacuation requests, by instance and oldest first, and logs them.
func (r *Run) Events(ctx context.Context) (events []Event, err error) {
	rows, err := r.lab.Query(ctx, r.day.Witness(), `select instance_uuid, time(a.start_time), ifnull(event, ''),
		ifnull(host, ''), ifnull(result, ''), concat_ws(' ', time(e.start_time), time(e.finish_time), left(details, 60))
		from instance_actions a left join instance_actions_events e on e.action_id = a.id
		where action = 'evacuate' order by instance_uuid, a.id, e.id`)
	for _, row := range rows {
		r.note("event", strings.Join(row, " "))
		events = append(events, Event{row[0], row[1], row[2], row[3], row[4]})
	}
	return events, err
}

// note adds a line to the timeline, unless it repeats the last one of its topic.
func (r *Run) note(topic, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.noted[topic] != text {
		r.noted[topic] = text
		r.logf("%4.0f s  %s: %s", r.Elapsed().Seconds(), topic, text)
	}
}
