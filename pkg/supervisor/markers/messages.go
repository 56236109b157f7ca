package markers

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// fencingUnproven is the status of a record that was restored from a marker which its host may have outlived.
func fencingUnproven(host string, since time.Time) record.Message {
	return record.Message{Reason: record.ReasonOperatorHold,
		Problem: "The host is forced down, and its disabled_reason has a note of a fencing at " +
			record.FormatTime(since) + ". It may have run since.",
		Next: "Nothing is evacuated until an operator decides.",
		Action: record.Steps(
			"If you have taken it down yourself: nova-evac forget "+host,
			"If it is running: nova-evac admit "+host,
			"If it is off, and its instances are to move: nova-evac resume "+host)}
}
