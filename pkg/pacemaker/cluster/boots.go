package cluster

import (
	"context"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// This file lets a gate ask the supervisors for the record of its host's boot. The gate needs no write access to the CIB.

const (
	// BootAttribute identifies the boot of a compute host, while its gate waits for that boot's record.
	BootAttribute Attribute = "nova-evac-boot"
	// AnsweredBoots has the values of BootAttribute whose gates need not wait any longer: the boot has its record, or
	// needs none.
	AnsweredBoots NodeList = "nova-evac-boots-answered"
	// RecordsBootsAttribute is set for each controller whose supervisor answers.
	RecordsBootsAttribute Attribute = "nova-evac-records-boots"
)

// BootProgress is how far the supervisors are with a boot that a gate has reported.
type BootProgress int

const (
	// NoSupervisorYet means that none runs, but that the cluster is configured to start one.
	NoSupervisorYet BootProgress = iota
	// BootPending means that a supervisor runs, and has not answered.
	BootPending
	// BootSettled means that a supervisor has answered, or that the gate must not wait for one.
	BootSettled
)

// ReportBoot sets BootAttribute on this node, unless no answer is to be awaited.
func ReportBoot(ctx context.Context, boot string, view View) (BootProgress, error) {
	text, err := ReadCIB(ctx)
	if err != nil {
		return NoSupervisorYet, err
	}
	c, err := cib.Parse(text)
	if err != nil {
		return NoSupervisorYet, err
	}
	able, err := RecordsBootsAttribute.Values(ctx)
	if err != nil {
		return NoSupervisorYet, err
	}
	progress := prospectOfBootRecord(c, view, able)
	if progress == BootSettled {
		return progress, nil
	}
	if err := BootAttribute.setHere(ctx, boot); err != nil {
		return NoSupervisorYet, err
	}
	lists, err := Recovery{}.Published(ctx, AnsweredBoots)
	if IsListed(lists, boot) {
		return BootSettled, nil
	}
	return progress, err
}

// WithdrawBoot deletes BootAttribute on this node.
func WithdrawBoot(ctx context.Context) error { return BootAttribute.setHere(ctx, "") }

// prospectOfBootRecord returns the progress of a boot that nobody has answered. able has the values of
// RecordsBootsAttribute.
func prospectOfBootRecord(c cib.Config, view View, able map[string]string) BootProgress {
	isEnabled := func(p cib.Primitive) bool { return !c.IsStopped(p) }
	progress := NoSupervisorYet
	for controller := range view.Supervisors {
		if able[controller] != "" {
			progress = BootPending
		}
	}
	switch {
	case slices.ContainsFunc(c.Primitives, isComputeService): // Pacemaker would take the wait for a failed start
		return BootSettled
	case len(view.Supervisors) == 0 && !slices.ContainsFunc(c.OfType("nova-evacuate"), isEnabled):
		return BootSettled
	}
	return progress
}

// isComputeService reports whether a resource is the system service of nova-compute, as the packages and Kolla name it.
func isComputeService(p cib.Primitive) bool {
	return p.Class != "ocf" && strings.Contains(strings.ReplaceAll(p.Type, "_", "-"), "nova-compute")
}

// IsListed reports whether any controller's list has an entry.
func IsListed(lists map[string][]string, entry string) bool {
	for _, list := range lists {
		if slices.Contains(list, entry) {
			return true
		}
	}
	return false
}
