package nova

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTheEventsNameTheHostThatHasFailed(t *testing.T) {
	const unshared = "a is not on shared storage: and so on"
	failed := func(name, host, details string) ActionEvent {
		return ActionEvent{Name: name, Host: host, Result: "Error", Details: details}
	}
	for name, c := range map[string]struct {
		events []ActionEvent // newest first
		want   MigrationFailure
	}{
		"no host": {[]ActionEvent{failed("conductor_live_migrate_instance", "ctl", "No valid host")},
			MigrationFailure{Message: "No valid host"}},
		"the second host's result is in the first one's event": {
			[]ActionEvent{{Name: destinationCheck, Host: "c"}, failed(destinationCheck, "b", "OSError")},
			MigrationFailure{Checked: []string{"b", "c"}, Host: "c", Reason: "OSError"}},
		"the source fails": {[]ActionEvent{failed(sourceCheck, "a", "OSError"), failed(destinationCheck, "b", "OSError")},
			MigrationFailure{Checked: []string{"b"}, Host: "b", Reason: "OSError", IsInSourceCheck: true}},
		"the destination lacks the disk": {
			[]ActionEvent{failed(sourceCheck, "a", unshared), failed(destinationCheck, "b", unshared)},
			MigrationFailure{Checked: []string{"b"}, Host: "b", Reason: unshared, IsInSourceCheck: true, IsDiskUnshared: true}},
		"the source does not answer": {[]ActionEvent{failed(destinationCheck, "b", "MessagingTimeout")},
			MigrationFailure{Checked: []string{"b"}, Host: "b", Reason: "MessagingTimeout", IsInSourceCheck: true}},
		"the rollback fails too": {[]ActionEvent{failed("compute_rollback_live_migration_at_destination", "b", "later"),
			failed("compute_pre_live_migration", "b", "first")}, MigrationFailure{Host: "b", Reason: "first"}},
	} {
		log := ActionLog{[]Action{{Name: "live-migration"}}, func(int) ([]ActionEvent, error) { return c.events, nil }}
		got, err := log.migrationFailure(Migration{Live: true})
		if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
			t.Errorf("%s: %v\n%s", name, err, diff)
		}
	}
}
