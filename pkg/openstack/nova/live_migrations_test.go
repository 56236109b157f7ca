package nova

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// migratedVM is what Nova and placement show of the instance "vm", which Nova has on the host "a".
type migratedVM struct {
	moves []Migration // oldest first
	// allocated is nil if placement is unreachable.
	allocated []string
	actions   []loggedAction // newest first
	// nowOn is its host at the end of the search, if that is no longer "a".
	nowOn string
}

type loggedAction struct {
	Action
	events []ActionEvent
}

func (vm migratedVM) search(died time.Time) GuestSearch {
	return GuestSearch{Host: "a", Died: died,
		AllocatedHosts: func(context.Context, string) ([]string, error) {
			if vm.allocated == nil {
				return nil, errors.New("unreachable")
			}
			return vm.allocated, nil
		},
		ActionLog: func(context.Context, string) (ActionLog, error) {
			log := ActionLog{Events: func(n int) ([]ActionEvent, error) { return vm.actions[n].events, nil }}
			for _, a := range vm.actions {
				log.Actions = append(log.Actions, a.Action)
			}
			return log, nil
		},
		Server: func(context.Context, string) (Server, error) {
			if vm.nowOn == "" {
				return Server{}, errors.New("unreachable")
			}
			return Server{ID: "vm", Host: vm.nowOn}, nil
		},
	}
}

func TestGuestSearch(t *testing.T) {
	died := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	long := died.AddDate(-1, 0, 0)
	later := long.Add(time.Hour)
	live := func(status Status, dest string, at time.Time) Migration {
		return Migration{Instance: "vm", Live: true, Source: "a", Dest: dest, Status: status, Created: at, Updated: at}
	}
	old := func(status Status, then ...Migration) []Migration {
		return append([]Migration{live(status, "b", long)}, then...)
	}
	did := func(name string, at time.Time, events ...ActionEvent) []loggedAction {
		return []loggedAction{{Action{Name: name, Started: at}, events}}
	}
	event := func(name, host, result string, at time.Time) ActionEvent {
		return ActionEvent{Name: name, Host: host, Result: result, Started: at, Finished: at}
	}
	ran := func(name, host, result string, at time.Time) []loggedAction {
		return did(name, at, event("compute_"+name+"_instance", host, result, at))
	}
	conductor := func(result string, at time.Time) ActionEvent {
		return event("conductor_live_migrate_instance", "ctl", result, at)
	}
	a, b := []string{"a"}, []string{"b"}
	for _, c := range []struct {
		name string
		vm   migratedVM
		want string
	}{
		{"it has never moved", migratedVM{}, ""},
		{"completed", migratedVM{moves: old(StatusCompleted), allocated: b}, "b"},
		{"error", migratedVM{moves: old(StatusError), allocated: b}, "b"},
		{"running", migratedVM{moves: old(StatusRunning), allocated: b}, "b"},
		{"post-copy", migratedVM{moves: old(StatusPostCopy), allocated: b}, "b"},
		{"without placement", migratedVM{moves: old(StatusCompleted)}, "b"},
		{"without an allocation", migratedVM{moves: old(StatusError), allocated: []string{}}, "b"},
		{"allocated on both", migratedVM{moves: old(StatusError), allocated: []string{"a", "b"}}, "b"},

		{"rolled back", migratedVM{moves: old(StatusFailed)}, ""},
		{"cancelled", migratedVM{moves: old("cancelled")}, ""},
		{"still preparing", migratedVM{moves: old("preparing"), allocated: b}, ""},
		{"no valid host", migratedVM{moves: []Migration{live(StatusError, "", long)}}, ""},
		{"the allocation is back", migratedVM{moves: old(StatusError), allocated: a}, ""},
		{"the allocation is back after the failure",
			migratedVM{moves: []Migration{live(StatusError, "b", died)}, allocated: a}, ""},
		{"the conductor gave up",
			migratedVM{moves: old(StatusError), actions: did("live-migration", long, conductor("Error", long))}, ""},
		{"the destination could not prepare", migratedVM{moves: old(StatusError), actions: did("live-migration", long,
			conductor("Success", long), event("compute_pre_live_migration", "b", "Error", long))}, ""},
		{"another candidate failed its check", migratedVM{moves: old(StatusError), actions: did("live-migration", long,
			conductor("Success", long), event("compute_check_can_live_migrate_destination", "c", "Error", long))}, "b"},
		{"the conductor gave up an earlier attempt", migratedVM{moves: old(StatusError),
			actions: did("live-migration", long.Add(-time.Minute), conductor("Error", long.Add(-time.Minute)))}, "b"},

		{"rebooted since", migratedVM{moves: old(StatusError), actions: ran("reboot", "a", "Success", later)}, ""},
		{"rebooted before",
			migratedVM{moves: old(StatusError), actions: ran("reboot", "a", "Success", long.Add(-time.Hour))}, "b"},
		{"its reboot has failed", migratedVM{moves: old(StatusError), actions: ran("reboot", "a", "Error", later)}, "b"},
		{"its reboot is queued", migratedVM{moves: old(StatusError), actions: did("reboot", later)}, "b"},
		{"stopped since", migratedVM{moves: old(StatusError), actions: ran("stop", "a", "Success", later)}, "b"},
		{"rebooted after this very failure", migratedVM{moves: []Migration{live(StatusError, "b", died)},
			actions: ran("reboot", "a", "Success", died.Add(time.Hour))}, "b"},
		{"rebooted beside the moved guest",
			migratedVM{moves: old(StatusCompleted), actions: ran("reboot", "a", "Success", later)}, "b"},
		{"unshelved here", migratedVM{moves: old(StatusCompleted), actions: ran("unshelve", "a", "Success", later)}, ""},

		{"it has moved back", migratedVM{moves: old(StatusCompleted,
			Migration{Instance: "vm", Source: "b", Dest: "a", Status: "confirmed"})}, ""},
		{"a later attempt has failed", migratedVM{moves: old(StatusCompleted, live(StatusError, "c", later)),
			actions: did("live-migration", later, conductor("Error", later))}, "b"},
		{"its evacuation has failed", migratedVM{moves: old(StatusError,
			Migration{Instance: "vm", Source: "a", Dest: "b", Status: StatusFailed})}, "b"},
		{"the newest counts", migratedVM{moves: old(StatusError, live(StatusRunning, "c", died))}, "c"},
		{"it has left since it was listed", migratedVM{moves: old(StatusCompleted), allocated: b, nowOn: "b"}, ""},
		{"it is still here", migratedVM{moves: old(StatusCompleted), allocated: b, nowOn: "a"}, "b"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for n := range c.vm.moves {
				c.vm.moves[n].ID = n + 1
			}
			drained := Migration{ID: 99, Instance: "gone", Live: true, Source: "a", Dest: "b", Status: StatusCompleted}
			found, err := c.vm.search(died).Run(t.Context(), []Server{{ID: "vm"}}, append(c.vm.moves, drained))
			if err != nil || found["vm"].Dest != c.want || len(found) != min(len(c.want), 1) {
				t.Errorf("%+v, %v; want the guest on %q", found, err, c.want)
			}
		})
	}
}

// A host has been drained and refilled every month for years. Half of its instances have come with the last refill, and
// the others were created since.
func TestLiveMigrationsReadsOnePageOfALongHistory(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	for _, count := range []int{2, 40, 400} {
		var servers []Server
		var records []map[string]any // newest first
		for n := range count {
			servers = append(servers, Server{ID: fmt.Sprint("vm-", n), Created: now.AddDate(-5*(n%2), 0, 0)})
		}
		for month := range 60 {
			for _, hosts := range [][2]string{{"b", "a"}, {"a", "b"}} {
				for n := 1; n < count; n += 2 {
					records = append(records, map[string]any{
						"id": 1e6 - len(records), "instance_uuid": servers[n].ID, "migration_type": "live-migration",
						"source_compute": hosts[0], "dest_compute": hosts[1], "status": "completed",
						"created_at": now.AddDate(0, -month, -1).Format("2006-01-02T15:04:05.000000"),
					})
				}
			}
		}
		c := newCloud(t, func(w http.ResponseWriter, r *http.Request) {
			limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
			_ = json.NewEncoder(w).Encode(map[string]any{"migrations": records[:min(limit, len(records))],
				"migrations_links": []map[string]string{{"rel": "next", "href": "/os-migrations?marker=next"}}})
		})
		found, err := c.client().LiveMigrations(t.Context(), "a", servers, now)
		sent := slices.DeleteFunc(c.sent(), func(s seen) bool { return strings.HasSuffix(s.path, "/") })
		if err != nil || len(found) > 0 || len(sent) != 1 {
			t.Errorf("%d instances: %v, %v, after the requests %v", count, found, err, sent)
		}
	}
}
