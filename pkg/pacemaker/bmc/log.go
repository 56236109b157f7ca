package bmc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

const (
	// MaxCrashAge is how long a fatal entry proves a crash. Later the host may have booted, and be silent for another cause.
	MaxCrashAge = time.Minute
	// maxEntries limits a reading, because each entry takes a request.
	maxEntries = 32
)

// ErrNoLog is returned for a node whose configuration has no BMC with a log that can be read.
var ErrNoLog = errors.New("no event log can be read")

// Log is the end of a BMC's system event log (SEL).
type Log struct {
	// Entries has the newest first, and 32 at most. It ends early at a gap in the BMC's numbers.
	Entries []Entry
	// IsFull is true if the BMC has dropped events for lack of space.
	IsFull bool
}

// Crash returns the fatal entry that proves a crash within MaxCrashAge before the reading. All later entries must be
// that recent too: otherwise the BMC's clock was set, and the fatal entry may be of any age.
func (l Log) Crash() (Entry, bool) {
	n := slices.IndexFunc(l.Entries, endsSearch)
	if l.IsFull || n < 0 || !l.Entries[n].isRecent() {
		return Entry{}, false
	}
	return l.Entries[n], true
}

func (e Entry) isRecent() bool { return e.HasAge && e.Age <= MaxCrashAge }

// endsSearch reports whether the entries before e do not matter to Log.Crash.
func endsSearch(e Entry) bool { return e.IsFatal() || e.isTimed() && !e.isRecent() }

// ReadLog reads the end of the log of a node's BMC, in one session of at most cluster.UsualDeviceTime. Its errors quote
// neither a secret nor the BMC. It returns ErrNoLog without a query if the node has no IPMI device of its own.
func ReadLog(ctx context.Context, c cib.Config, node string) (Log, error) {
	return readLog(ctx, c, node, func(Entry) bool { return false })
}

// HasCrashed reports whether a node's BMC proves that it has just crashed. It is false after any error, and without a
// query if WhyNoCrashProof has a reason. It reads only the entries that matter, which is usually one.
func HasCrashed(ctx context.Context, c cib.Config, node string) bool {
	if WhyNoCrashProof(c, node) != "" {
		return false
	}
	log, err := readLog(ctx, c, node, endsSearch)
	_, hasCrashed := log.Crash()
	return err == nil && hasCrashed
}

// WhyNoCrashProof returns why the configuration keeps a node's log from shortening its wait, as a clause about the node.
// It returns "" if nothing does.
func WhyNoCrashProof(c cib.Config, node string) string {
	if c.AwaitsDump(node) {
		return "it has a kdump level, and its crash kernel needs the time"
	}
	_, whyNone := ipmiDevice(c, node)
	return whyNone
}

// ipmiDevice returns the first of a node's power devices that ipmitool can ask directly, or why there is none.
func ipmiDevice(c cib.Config, node string) (device cib.Primitive, whyNone string) {
	devices, _ := c.PowerDevices(node)
	n := slices.IndexFunc(devices, func(d cib.Primitive) bool { return access{agent: d.Type}.isIPMI() })
	switch {
	case n < 0:
		return device, "it has no IPMI fence device"
	case cib.IsTrue(devices[n].Parameters["port_as_ip"]):
		return device, "its IPMI fence device uses port_as_ip"
	case !c.SharedPower()[node].IsZero():
		return device, "its fence device switches the same machine as another node's"
	}
	return devices[n], ""
}

func readLog(ctx context.Context, c cib.Config, node string, isLast func(Entry) bool) (Log, error) {
	device, whyNone := ipmiDevice(c, node)
	if whyNone != "" {
		return Log{}, fmt.Errorf("%w: %s", ErrNoLog, whyNone)
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.UsualDeviceTime)
	defer cancel()
	a, err := connect(ctx, c, device)
	if err != nil {
		return Log{}, err
	}
	s, err := a.openSession(ctx)
	if err != nil {
		return Log{}, err
	}
	defer s.close()
	return readBackwards(s.askStorage, isLast)
}

// The commands of IPMI's storage function that are sent. None of them changes anything.
const getSELInfo, getSELEntry, getSELTime = 0x40, 0x43, 0x48

// newestID asks for the newest entry, and is also that entry's link to the next one.
const newestID = 0xffff

// storage sends a command with its data. The answer is empty if the BMC refuses it, or is silent.
type storage func(request ...byte) (answer []byte, err error)

// readBackwards reads from the newest entry to the first one for which isLast holds. 'ipmitool sel list last' would walk
// the whole log, which takes a real BMC half a minute.
func readBackwards(ask storage, isLast func(Entry) bool) (Log, error) {
	const infoSize, overflowFlag = 14, 0x80
	info, err := ask(getSELInfo)
	if err != nil || len(info) < infoSize {
		return Log{}, unanswered("Get SEL Info", err)
	}
	log := Log{IsFull: info[infoSize-1]&overflowFlag != 0}
	if count := binary.LittleEndian.Uint16(info[1:]); count == 0 {
		return log, nil
	}
	record, isFound, err := ask.record(newestID, newestID)
	if !isFound {
		return Log{}, unanswered("Get SEL Entry", err)
	}
	clock, err := ask(getSELTime) // after the newest entry, which so cannot be later
	if err != nil || len(clock) != 4 {
		return Log{}, unanswered("Get SEL Time", err)
	}
	for isFound {
		entry := newEntry(record, binary.LittleEndian.Uint32(clock))
		log.Entries = append(log.Entries, entry)
		if isLast(entry) || len(log.Entries) == maxEntries || entry.ID() <= 1 { // 0 would ask for the oldest entry
			break
		}
		// An entry has no link to the one before it. So that one's ID is a guess, which its own link confirms.
		record, isFound, err = ask.record(entry.ID()-1, entry.ID())
	}
	return log, err
}

// record returns the record with an ID, provided that the BMC has it, and that the record after it is next.
func (ask storage) record(id, next uint16) (record [16]byte, isFound bool, err error) {
	const wholeRecord = 0xff // needs no reservation, which would cancel that of another reader
	answer, err := ask(getSELEntry, 0, 0, byte(id), byte(id>>8), 0, wholeRecord)
	if err != nil || len(answer) != 2+len(record) || binary.LittleEndian.Uint16(answer) != next {
		return record, false, err
	}
	record = [16]byte(answer[2:])
	return record, id == newestID || id == Entry{Record: record}.ID(), nil
}

func unanswered(command string, err error) error {
	if err != nil {
		return err
	}
	return fmt.Errorf("the BMC gives no valid answer to %s", command)
}
