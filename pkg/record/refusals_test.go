package record

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// refusing returns a record with Nova's reasons, as another controller reads it.
func refusing(t *testing.T, reasons map[string]string) Record {
	t.Helper()
	r := Record{Host: "h", Phase: Evacuating, Gen: 2, Since: t0, Updated: t0}.WithRefusals(reasons)
	r.Status = AwaitingOwner.WithRefused(slices.Sorted(maps.Keys(reasons)))
	read, err := Parse("h", r.Encode())
	if err != nil || read.Refusals != r.Refusals {
		t.Fatalf("got %q, %v; want %q", read.Refusals, err, r.Refusals)
	}
	return read
}

func TestARecordHasNovasReasonForEachRefusal(t *testing.T) {
	r := refusing(t, map[string]string{
		"aaaaaaaa-1": "Instance aaaaaaaa-1 is locked",
		"bbbbbbbb-2": "Instance bbbbbbbb-2 is locked",
		"cccccccc-3": "a \"vTPM\";\nfür 100%: a+b, waiting_for=x",
	})
	finished, retried, next := r, r, r
	finished.Phase, finished.Status = Evacuated, Status{}
	retried.Status = AwaitingOwner
	next.Gen, next.Phase, next.Status = r.Gen+1, Evacuated, Status{}
	for name, c := range map[string]struct {
		record   Record
		id, want string
	}{
		"a shared reason":           {r, "bbbbbbbb-2", "Instance ID is locked"},
		"any text":                  {r, "cccccccc-3", "a 'vTPM'; für 100%: a+b, waiting_for=x"},
		"another instance":          {r, "dddddddd-4", ""},
		"after the evacuation":      {finished, "aaaaaaaa-1", "Instance ID is locked"},
		"after an accepted request": {retried, "aaaaaaaa-1", ""},
		"in the next generation":    {next, "aaaaaaaa-1", ""},
	} {
		if got, isRefused := c.record.RefusalOf(c.id); got != c.want || isRefused != (c.want != "") {
			t.Errorf("%s: got %q, %t; want %q", name, got, isRefused, c.want)
		}
	}
	if got := r.WithRefusals(nil).Encode(); strings.Contains(got, refusalsKey) {
		t.Errorf("a record without refusals is %s", got)
	}
}

func TestARecordHasRoomForFewReasons(t *testing.T) {
	reasons := map[string]string{}
	for n := range maxReasons + 1 {
		reasons[fmt.Sprint("vm-", n)] = fmt.Sprint(n, strings.Repeat("x", 1000))
	}
	r := refusing(t, reasons)
	if reason, _ := r.RefusalOf("vm-0"); len(reason) != maxReasonLength {
		t.Errorf("length of the first reason: got %d, want %d", len(reason), maxReasonLength)
	}
	if reason, isRefused := r.RefusalOf(fmt.Sprint("vm-", maxReasons)); reason != "" || !isRefused {
		t.Errorf("the last instance: got %q, %t; want a refusal without its reason", reason, isRefused)
	}
}
