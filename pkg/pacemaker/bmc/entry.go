package bmc

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"
)

// Entry is a record of a BMC's system event log (SEL), as in section 32 of IPMI 2.0.
type Entry struct {
	// Record has the bytes as the BMC has sent them. They are untrusted, and may contain text.
	Record [16]byte
	// Age is how long before the reading the entry was written, in whole seconds by the BMC's own clock. So neither that
	// clock's time zone nor its error matters, unless it was set in between.
	Age time.Duration
	// HasAge is false if the entry has no time, was written before the clock was set, or lies in the future.
	HasAge bool
}

const (
	// The types of records. Those from firstVendorRecord on are a vendor's own.
	systemEvent, firstVendorRecord, firstUntimedRecord = 0x02, 0xc0, 0xe0
	// The types of events, and the bit that marks the end of a condition.
	thresholdEvent, sensorSpecificEvent, deassertion = 0x01, 0x6f, 0x80
	// A time up to lastPreInitTime counts from the BMC's start, and not from 1970.
	lastPreInitTime, unspecifiedTime = 0x20000000, 0xffffffff
)

// newEntry returns the entry of a record that was read when the BMC's clock showed now.
func newEntry(record [16]byte, now uint32) Entry {
	e := Entry{Record: record}
	written := binary.LittleEndian.Uint32(record[3:])
	if e.isTimed() && lastPreInitTime < written && written <= now && now != unspecifiedTime {
		e.Age, e.HasAge = time.Duration(now-written)*time.Second, true
	}
	return e
}

// ID returns the BMC's number for the entry, which 'ipmitool sel get' takes. A BMC may reuse it.
func (e Entry) ID() uint16 { return binary.LittleEndian.Uint16(e.Record[:]) }

func (e Entry) recordType() byte { return e.Record[2] }
func (e Entry) isTimed() bool    { return e.recordType() < firstUntimedRecord }
func (e Entry) eventType() byte  { return e.Record[12] &^ deassertion }
func (e Entry) hasEnded() bool   { return e.Record[12]&deassertion != 0 }
func (e Entry) event() event     { return event{e.Record[10], e.Record[13] & 0x0f} }

// IsFatal reports whether the entry is of a kind that no running host causes: an OS critical stop, or a processor's IERR.
// Hosts survive errors of memory and of PCI, even those that are called fatal.
func (e Entry) IsFatal() bool {
	isAssertion := e.recordType() == systemEvent && e.eventType() == sensorSpecificEvent && !e.hasEnded()
	return isAssertion && (e.event() == criticalStop || e.event() == processorIERR)
}

// String describes what has happened, without the time. It has only this package's words, and numbers.
func (e Entry) String() string {
	switch {
	case e.recordType() >= firstVendorRecord:
		return fmt.Sprintf("vendor's record of type 0x%02x", e.recordType())
	case e.recordType() != systemEvent:
		return fmt.Sprintf("unknown record of type 0x%02x", e.recordType())
	}
	event := e.event()
	sensor := cmp.Or(sensorTypes[event.sensorType], fmt.Sprintf("sensor type 0x%02x", event.sensorType))
	what := fmt.Sprintf("event 0x%02x, offset %d", e.eventType(), event.offset)
	switch e.eventType() {
	case sensorSpecificEvent:
		what = cmp.Or(events[event], what)
	case thresholdEvent:
		what = "beyond a threshold"
	}
	if e.hasEnded() {
		what += ", no longer"
	}
	if event.sensorType == criticalStop.sensorType { // Linux puts a letter of its message in place of the sensor
		return sensor + ": " + what
	}
	return fmt.Sprintf("%s: %s (sensor 0x%02x)", sensor, what, e.Record[11])
}

// event is a row of table 42-3 of IPMI 2.0.
type event struct{ sensorType, offset byte }

var criticalStop, processorIERR = event{0x20, 1}, event{0x07, 0}

var sensorTypes = map[byte]string{
	0x01: "temperature", 0x02: "voltage", 0x03: "current", 0x04: "fan", 0x07: "processor", 0x08: "power supply",
	0x09: "power unit", 0x0c: "memory", 0x0d: "drive", 0x0f: "firmware", 0x10: "event log", 0x12: "system",
	0x13: "critical interrupt", 0x14: "button", 0x1d: "boot", 0x1f: "OS boot", 0x20: "operating system",
	0x22: "power state", 0x23: "watchdog",
}

// events has those that help to explain a failure.
var events = map[event]string{
	processorIERR: "internal error (IERR)",
	{0x07, 1}:     "overheated",
	{0x07, 8}:     "disabled",
	{0x07, 10}:    "throttled",
	{0x07, 11}:    "uncorrectable machine check",
	{0x07, 12}:    "corrected machine check",

	{0x08, 0}: "present",
	{0x08, 1}: "failed",
	{0x08, 2}: "about to fail",
	{0x08, 3}: "input lost",
	{0x08, 4}: "input lost or out of range",
	{0x08, 5}: "input out of range",

	{0x09, 0}: "powered off",
	{0x09, 1}: "power cycled",
	{0x09, 4}: "input lost",
	{0x09, 6}: "failed",

	{0x0c, 0}:  "corrected error",
	{0x0c, 1}:  "uncorrectable error",
	{0x0c, 2}:  "parity error",
	{0x0c, 4}:  "module disabled",
	{0x0c, 5}:  "too many corrected errors to log",
	{0x0c, 10}: "overheated",

	{0x0d, 1}: "failed",
	{0x0f, 0}: "error",
	{0x0f, 1}: "hung",
	{0x10, 2}: "cleared",
	{0x10, 4}: "full",
	{0x12, 1}: "booted",
	{0x12, 2}: "unknown hardware failure",
	{0x12, 5}: "clock set",

	{0x13, 0}:  "diagnostic NMI",
	{0x13, 3}:  "NMI from software",
	{0x13, 4}:  "PCI parity error",
	{0x13, 5}:  "PCI system error",
	{0x13, 7}:  "corrected bus error",
	{0x13, 8}:  "uncorrectable bus error",
	{0x13, 9}:  "fatal NMI",
	{0x13, 10}: "fatal bus error",

	{0x14, 0}: "power pressed",
	{0x14, 2}: "reset pressed",

	{0x1d, 0}: "after a power-on",
	{0x1d, 1}: "after a hard reset",
	{0x1d, 2}: "after a warm reset",
	{0x1d, 7}: "restart",
	{0x1f, 1}: "completed from a disk",
	{0x1f, 2}: "completed from the network",
	{0x1f, 6}: "completed",

	{0x20, 0}:    "critical stop during its start",
	criticalStop: "critical stop (kernel panic)",
	{0x20, 2}:    "orderly stop",
	{0x20, 3}:    "orderly shutdown",

	{0x22, 0}: "on",
	{0x22, 5}: "off",

	{0x23, 0}: "expired",
	{0x23, 1}: "expired, and reset the machine",
	{0x23, 2}: "expired, and powered the machine off",
	{0x23, 3}: "expired, and cycled the power",
	{0x23, 8}: "about to expire",
}
