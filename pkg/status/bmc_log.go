package status

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// MaxBMCEntries is how many entries of a BMC's log are kept for one failure.
const MaxBMCEntries = 8

// maxBMCEntriesInLine is how many of them `status` shows as text.
const maxBMCEntriesInLine = 3

// BMCLog is what a failed host's BMC has logged around the failure. Its JSON is stored in the journal, so keys are
// never renamed.
type BMCLog struct {
	// State is the result of the last attempt to read the log. Error explains any but BMCRead.
	State BMCLogState `json:"state"`
	Error string      `json:"error,omitempty"`
	// ReadAt is when the log was last read, or zero if it never was. Later entries are missing.
	ReadAt time.Time `json:"read_at,omitzero"`
	// IsFull is true if the BMC has dropped events for lack of space.
	IsFull bool `json:"full,omitempty"`
	// Entries are those of all readings, in the order of the log.
	Entries []BMCEntry `json:"entries,omitempty"`
}

// BMCLogState is the result of an attempt to read a BMC's log.
type BMCLogState string

// The results. Their values are stable.
const (
	BMCRead       BMCLogState = "read"
	BMCUnreadable BMCLogState = "unreadable"
	// BMCUnsupported: the host has no IPMI fence device of its own, so nothing was asked.
	BMCUnsupported BMCLogState = "unsupported"
)

// BMCEntry is one entry of a BMC's log.
type BMCEntry struct {
	// Record has the entry's 16 bytes in hexadecimal, and identifies it.
	Record string `json:"record"`
	// Time is by the controller's clock, and follows from the entry's age by the BMC's. It is zero if that is unknown.
	Time time.Time `json:"time,omitzero"`
	// Text describes the entry in nova-evac's own words, and numbers. It never quotes the BMC.
	Text string `json:"text"`
	// IsFatal is true for an entry that a running host never causes.
	IsFatal bool `json:"fatal,omitempty"`
}

// HostBMCEntries are the entries of the BMC's log for a host's last failure.
type HostBMCEntries struct {
	// Host is the name in Nova. Node and Since are those of the failure's record.
	Host    string     `json:"host"`
	Node    string     `json:"node"`
	Since   time.Time  `json:"since"`
	Entries []BMCEntry `json:"entries"`
}

// ListBMCEntries returns a sentence that lists at most limit entries, the fatal ones first.
func ListBMCEntries(entries []BMCEntry, limit int) string {
	var fatal, others []string
	for _, e := range entries {
		text := e.Text + " at an unknown time"
		if !e.Time.IsZero() {
			text = e.Text + e.Time.UTC().Format(" at 15:04:05 UTC")
		}
		if e.IsFatal {
			fatal = append(fatal, text)
		} else {
			others = append(others, text)
		}
	}
	return hostname.Abridged(slices.Concat(fatal, others), limit) + "."
}

// bmcEntries adds the entries of the BMC's log to the record of their failure.
func (s Sources) bmcEntries(hosts []Host) []Host {
	for _, logged := range s.Warnings.BMCEntries {
		for n, h := range hosts {
			isNamed := h.Host == logged.Node || h.Node == logged.Node
			if isNamed && h.HasRecord() && h.Since.Equal(logged.Since) {
				hosts[n].BMCEntries = logged.Entries
			}
		}
	}
	return hosts
}

// bmcLines returns the line about the log of the host's BMC, if that has entries.
func (h Host) bmcLines() []string {
	if len(h.BMCEntries) == 0 {
		return nil
	}
	return []string{"Its BMC has logged " + ListBMCEntries(h.BMCEntries, maxBMCEntriesInLine)}
}

// withBMCEntries adds a line to a text for each of the failures that has entries in its BMC's log.
func (w Warnings) withBMCEntries(text string, failures []Failure) string {
	for _, logged := range w.BMCEntries {
		if slices.ContainsFunc(failures, func(f Failure) bool { return f.Host == logged.Host }) {
			text = record.Steps(text,
				"The BMC of "+logged.Host+" has logged "+ListBMCEntries(logged.Entries, maxBMCEntriesInLine))
		}
	}
	return text
}
