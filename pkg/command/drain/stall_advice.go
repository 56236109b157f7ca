package drain

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file words the progress of a migration, why it would not end, and what an operator can do.

// ForceHazard says what it means for a guest that Nova forces the completion of its migration.
const ForceHazard = "pauses the guest, or starts post-copy, in which a network failure loses the guest"

const mebibyte, gibibyte = 1 << 20, 1 << 30

func (s Stall) describe() string {
	if s == Silent {
		return "sends nothing"
	}
	return "does not converge"
}

// shownStall is the stall that explains the instance's state: that of its migration, or else that of its first try.
func (v verdict) shownStall() Stall {
	if v.force.wasSent() {
		return NotConverging
	}
	return cmp.Or(v.abortedFor, v.stall(), v.stallAtAbort(), v.firstTry.stall)
}

// stallAtAbort is the stall with which a migration was last seen before it was aborted.
func (v verdict) stallAtAbort() Stall {
	if v.cause != Aborted {
		return ""
	}
	return v.gauge.stall()
}

func (v verdict) describeMigration() string {
	text := string(cmp.Or(v.migration.Status, "requested"))
	if v.migration.Dest != "" {
		text = "to " + v.migration.Dest + ", " + text
	}
	if !v.migration.Copying() {
		return text
	}
	if v.isPostponed() {
		text += "; this is its second try"
	}
	if stall := cmp.Or(v.abortedFor, v.stall()); stall != "" {
		text += "; it " + stall.describe()
	}
	if v.progressErr != nil {
		text += "; its bytes are unknown (" + nova.MessageOf(v.progressErr) + ")"
	}
	switch {
	case v.hasForceAction, v.force.wasAccepted():
		text += "; Nova was asked to force its completion, which " + ForceHazard
	case v.force.err != nil:
		text += "; the request to force its completion has failed (" + nova.MessageOf(v.force.err) + ")"
	}
	switch {
	case v.abort.err != nil:
		text += "; the request to abort it has failed (" + nova.MessageOf(v.abort.err) + ")"
	case v.abort.wasSent():
		text += "; Nova was asked to abort it"
	}
	return text
}

func (v verdict) describePostponement() string {
	return fmt.Sprintf("its migration to %s was aborted, because it %s. %sIt gets a second try after the other guests",
		v.firstTry.dest, v.firstTry.stall.describe(), v.describeReset())
}

// describeReset returns a sentence and a space if the drain has reset the instance since its latest migration.
func (v verdict) describeReset() string {
	if !v.reset.wasAccepted() {
		return ""
	}
	return "Nova then put it in error while its guest ran on, so its state was reset. "
}

// describeProgress returns the figures of a migration that copies.
func (v verdict) describeProgress(now time.Time) string {
	elapsed, bytes := now.Sub(v.statusAt).Round(time.Second), v.gauge.bytes
	if !v.progress.HasBytes || v.migration.Status != nova.StatusRunning || bytes.Total == 0 {
		return fmt.Sprintf(" (%d%% of its memory, %v)", v.Progress, elapsed)
	}
	part := "disks"
	if v.gauge.isOfMemory {
		part = "memory"
	}
	return fmt.Sprintf(" (%s sent for %s of %s, %s left, %v)",
		size(bytes.Sent), size(bytes.Total), part, size(bytes.Remaining), elapsed)
}

func size(bytes int64) string {
	if bytes < gibibyte {
		return fmt.Sprintf("%d MiB", bytes/mebibyte)
	}
	return fmt.Sprintf("%.1f GiB", float64(bytes)/gibibyte)
}

// choicesWhileWaiting returns what ends a migration that has stalled and that the drain leaves to run, and the choices.
// It returns "" for any other migration.
func (v verdict) choicesWhileWaiting() string {
	isEnding := v.mayBeForced() || v.abort.mayHaveEffect()
	// Until the bytes have a total, the limit is unknown.
	isSettingUp := v.gauge.bytes.Total == 0 && v.stall() == ""
	if isEnding || isSettingUp || !v.isInPreCopy() || v.shownStall() == "" {
		return ""
	}
	// Nova counts at least 2 GiB (nova/virt/libvirt/driver.py, _live_migration_data_gb).
	gibibytes := max(2, float64(v.progress.Memory.Total)/gibibyte)
	limit := fmt.Sprintf("Nova's live_migration_completion_timeout, by default after about %.0f minutes",
		gibibytes*timing.LiveMigrationPerGiB.Minutes())
	if v.progress.Disks.Total > 0 {
		limit += " and further time for its disks"
	}
	if v.limits.Timeout > 0 && !v.abort.wasRefused() {
		limit = fmt.Sprintf("--migration-timeout after %v, or by %s", v.limits.Timeout, limit)
	}
	return fmt.Sprintf("%sUnless it completes, it is ended by %s. %s To give it up: "+
		"openstack server migration abort %s %d", v.whyLeftToRun(), limit, v.stallChoices(), v.ID, v.migration.ID)
}

// whyLeftToRun says why the drain does not abort a first try that has stalled. It is empty for any other migration.
func (v verdict) whyLeftToRun() string {
	switch {
	case v.isPostponed(), v.abort.wasSent():
		return ""
	case v.holdsUpOthers && v.mayStayInError():
		return fmt.Sprintf("It is not aborted: this Nova may then put it in error, and its reset needs the instance "+
			"monitors of %s and %s. ", v.source, v.migration.Dest)
	}
	return "It is not aborted, because no other guest waits for it. "
}

// stallChoices returns the remedies for shownStall, the harmless ones first.
func (v verdict) stallChoices() string {
	const calm = "Have its user reduce the guest's load"
	switch v.shownStall() {
	case Silent:
		dest := v.firstTry.dest
		if v.gauge.stall() == Silent {
			dest = v.migration.Dest
		}
		return fmt.Sprintf("Check the network between %s and %s, and libvirt on both.", v.source, dest)
	case DisksNotConverging:
		return calm + ": it writes to its disks as fast as they are copied."
	}
	choices := calm + ", or turn Nova's live_migration_permit_auto_converge on, if it is off."
	if !v.limits.ForcesCompletion {
		choices += " Or repeat the command with --force-complete, which " + ForceHazard + "."
	}
	return choices
}

// explainAbort explains Aborted.
func (v verdict) explainAbort() (why, choices string) {
	why, choices = "Nova or an operator has aborted its migration", "Check Nova's live_migration_completion_timeout."
	if v.abort.wasSent() && v.abortedFor == "" {
		why = fmt.Sprintf("its migration took longer than %v, and Nova has aborted it", v.limits.Timeout)
		choices = "Raise --migration-timeout, or wait until its guest is less busy."
	} else if v.stallAtAbort() != "" {
		choices = v.stallChoices()
	}
	if v.isPostponed() {
		why += ". That was its second try: the first was aborted because it " + v.firstTry.stall.describe()
		choices = v.stallChoices()
	}
	return strings.TrimSuffix(why+". "+v.describeReset(), ". "), choices
}

const errorAfterAbort = "Nova has put it in error after the abort of its migration"

// explainErrorAfterAbort explains Aborted for an instance that the drain does not reset.
func (v verdict) explainErrorAfterAbort() (why, choices string) {
	why, reset := errorAfterAbort+", as Nova 32.2 to 34 do. ", "openstack server set --state active "+v.ID
	switch {
	case !v.isOwnAbort:
		why += "Nova or an operator has aborted it, so the drain does not reset it"
	case v.reset.err != nil:
		why += "The request to reset it has failed (" + nova.MessageOf(v.reset.err) + ")"
	default:
		why += "It is not reset, because the instance monitors do not show that its guest runs on " +
			v.source + " alone"
	}
	return why, fmt.Sprintf("If 'virsh domstate %s' finds its guest running on %s, and none on %s, run: %s",
		v.ID, v.source, v.latest.Dest, reset)
}
