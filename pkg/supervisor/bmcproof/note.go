package bmcproof

import (
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
)

// note is the content of cluster.BMCNote, by node. Spaces separate its entries, and commas the fields of one:
//
//	NODE,MATCHED_UUID[,FAULT,FINGERPRINT[,OTHER_NODE]]
//
// A reader skips further fields, and the faults that it does not know.
type note map[string]entry

type entry struct {
	// matched is the last machine for which the node's BMC has matched, or zero.
	matched bmc.UUID
	// Finding is a critical one, or zero. It counts while the node's devices have the fingerprint.
	Finding
	fingerprint string
}

func parseNote(value string) note {
	n := note{}
	for text := range strings.FieldsSeq(value) {
		fields := strings.Split(text+",,,,", ",")
		var e entry
		e.matched, _ = bmc.ParseUUID(fields[1]) // it may be empty
		if fault := Fault(fields[2]); fault.IsCritical() {
			e.Finding, e.fingerprint = Finding{fault, fields[4]}, fields[3]
		}
		n[fields[0]] = e
	}
	return n
}

func (n note) encode() string {
	var entries []string
	for _, node := range slices.Sorted(maps.Keys(n)) {
		e, matched := n[node], ""
		if e.matched != (bmc.UUID{}) {
			matched = e.matched.String()
		}
		fields := []string{node, matched, string(e.Fault), e.fingerprint, e.Other}
		entries = append(entries, strings.TrimRight(strings.Join(fields, ","), ","))
	}
	return strings.Join(entries, " ")
}
