package stored

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// droppedKeys are the keys of a record that today's program may write otherwise, or not at all, and why.
var droppedKeys = map[string]string{
	"for_older": "with the false owner and hold after it, it only kept be46dcd away from a host",
	"served":    "it dated a cold start, which judged does now",
	"broker":    "0.3.0 has deleted the queue there, which is no purge",
	"doubt":     "its number counted requests for old supervisors; meaning.txt shows whether there are any",
}

// fields splits a record's value into its pairs. It omits the false ones that follow for_older.
func fields(value string) []string {
	head, text, hasText := strings.Cut(value, " waiting_for=")
	all := strings.Fields(head)
	if at := slices.Index(all, "for_older=yes"); at >= 0 {
		all = all[:at+1]
	}
	if hasText {
		all = append(all, "waiting_for="+text)
	}
	return all
}

// checkRecord fails unless each stored key has reached a typed field, from which it is written again unchanged.
func checkRecord(t *testing.T, r record.Stored) {
	t.Helper()
	if r.Err != nil || r.Extra != "" {
		t.Errorf("%s\nerror: %v; unknown keys: %q", r.Raw(), r.Err, r.Extra)
	}
	written := fields(r.Encode())
	for _, field := range fields(r.Raw()) {
		key, _, _ := strings.Cut(field, "=")
		// On a host that is on, this hold once overrode every sign of life. It must not any more: see record.Resumed.
		isRevoked := field == "hold=resumed" && r.Power != record.PowerOff
		if droppedKeys[key] == "" && !isRevoked && !slices.Contains(written, field) {
			t.Errorf("%s is lost:\n stored: %s\nwritten: %s", key, r.Raw(), r.Encode())
		}
	}
}

// checkWindow fails unless the typed fields of a maintenance window alone give the stored value.
func checkWindow(t *testing.T, d record.Disarmed, stored string) {
	t.Helper()
	typed := record.Disarmed{At: d.At, Until: d.Until, By: d.By, Reason: d.Reason, Parks: d.Parks}
	if got := typed.Encode(); got != stored {
		t.Errorf("window of %s:\n got %s\nwant %s", d.Host, got, stored)
	}
}

func TestRecordsInAFileOpenWhole(t *testing.T) {
	inEach(t, "records", func(t *testing.T, path string) {
		all, err := store.File{Path: path}.Query(t.Context())
		must(t, err)
		if want := len(lines(t, path)); len(all) != want {
			t.Errorf("records: got %d, want %d", len(all), want)
		}
		for _, r := range all {
			checkRecord(t, r)
		}
	})
}

func TestWindowsInAFileOpenWhole(t *testing.T) {
	inEach(t, "records.disarmed", func(t *testing.T, path string) {
		all, err := store.File{Path: strings.TrimSuffix(path, ".disarmed")}.Disarmed(t.Context())
		must(t, err)
		for _, line := range lines(t, path) {
			host, value, _ := strings.Cut(line, " ")
			at := slices.IndexFunc(all, func(d record.Disarmed) bool { return d.Host == host })
			if at < 0 {
				t.Fatalf("the window of %s is missing", host)
			}
			checkWindow(t, all[at], value)
		}
	})
}

func TestVerificationsOpenWhole(t *testing.T) {
	inEach(t, "records.verifications", func(t *testing.T, path string) {
		values, err := store.File{Path: strings.TrimSuffix(path, ".verifications")}.VerificationValues(t.Context())
		must(t, err)
		for _, line := range lines(t, path) {
			key, value, _ := strings.Cut(line, " ")
			if values[key] == "" {
				t.Errorf("the store lacks the key %s", key)
			}
			v, err := verify.Parse(key, value)
			must(t, err)
			got, want := strings.Fields(v.Encode()), strings.Fields(value)
			slices.Sort(got)
			slices.Sort(want)
			if v.Key() != key || !slices.Equal(got, want) {
				t.Errorf("verification:\n got %s %s\nwant %s", v.Key(), v.Encode(), line)
			}
		}
	})
}

// markerFields returns the pairs of the marker in a disabled_reason.
func markerFields(reason string) []string {
	_, marker, found := strings.Cut(reason, "nova-evac gen=")
	if !found {
		return nil
	}
	marker, _, _ = strings.Cut(strings.TrimSuffix(marker, "]"), ": ")
	return strings.Fields("gen=" + marker)
}

func TestMarkersOpenWhole(t *testing.T) {
	inEach(t, "disabled_reasons", func(t *testing.T, path string) {
		for _, line := range lines(t, path) {
			_, reason, _ := strings.Cut(line, " ")
			marker, _ := record.ParseMarker(reason)
			written := markerFields(marker.DisabledReason())
			for _, field := range markerFields(reason) {
				if !slices.Contains(written, field) {
					t.Errorf("%s is lost:\n stored: %s\nwritten: %s", field, reason, marker.DisabledReason())
				}
			}
		}
	})
}

// fact is something that a reader concludes.
type fact struct {
	name  string
	holds bool
}

func names(facts []fact) (all string) {
	for _, f := range facts {
		if f.holds {
			all += " " + f.name
		}
	}
	return all
}

// A round trip does not show what a reader infers, such as the urgency of a text that has none stored.
func TestRecordsAndReasonsKeepTheirMeaning(t *testing.T) {
	inEach(t, "", func(t *testing.T, dir string) {
		var text strings.Builder
		for n, line := range lines(t, filepath.Join(dir, "records")) {
			host, value, _ := strings.Cut(line, " ")
			r := record.ParseStored(host, value)
			fmt.Fprintf(&text, "records:%d %s%s\n", n+1, r.Phase, names([]fact{
				{"owner=" + r.Owner, r.Owner != ""}, {"hold=" + string(r.Hold), r.Hold != ""},
				{fmt.Sprint(r.Status.Reason, "/", r.Status.Urgency), !r.Status.IsZero()},
				{r.Status.Timeout.String(), r.Status.Timeout > 0}, {"unconfirmed", r.Unconfirmed},
				{"purge-due", r.PurgeDue}, {"purged", r.QueuePurged()}, {"unreleased", r.Unreleased},
			}))
		}
		for n, line := range lines(t, filepath.Join(dir, "disabled_reasons")) {
			_, reason, _ := strings.Cut(line, " ")
			s := nova.Service{DisabledReason: reason}
			fmt.Fprintf(&text, "disabled_reasons:%d%s\n", n+1, names([]fact{
				{"marked", s.Marked()}, {"ours", s.DisabledByUs()}, {"nova's", s.WhyDisabled() == nova.ByNova},
				{"operator's", s.DisabledByOperator()}, {"maintenance", s.WhyDisabled() == nova.ForMaintenance},
				{"drain", s.WhyDisabled() == nova.ForDrain}, {"network", s.WhyDisabled() == nova.ForNetwork},
				{"forgotten", reason == nova.DisownedReason}, {"reserve", reason == nova.ReserveReason},
			}))
		}
		golden.Compare(t, filepath.Join(dir, "meaning.txt"), text.String())
	})
}
