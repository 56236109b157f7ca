package nova

import (
	"cmp"
	"slices"
	"strings"
)

// This file decides what a fault means. nova-compute translates its messages by the machine's LANG, so the class and the
// frames come first. The English text counts only where Nova shows neither.

// Exception is the meaning of an instance's fault, or of an event's error. Decisions rest on it, and never on the
// message. The zero value stands for no fault, and for one that shows nothing.
type Exception struct {
	Kind ExceptionKind
	// Guest is what the exception shows about the guests on the host that has raised it.
	Guest GuestEvidence
}

// ExceptionKind is the cause of a fault.
type ExceptionKind int

// The causes that nova-evac tells apart.
const (
	// OtherException is any other cause. It counts as temporary, because a fault does not say whether a service is down.
	OtherException ExceptionKind = iota
	// NoValidHost: the scheduler or the conductor has found no destination.
	NoValidHost
	// DiskMissing: the destination has refused a request of Client.EvacuateWithDisk, because it does not see the disk.
	DiskMissing
	// DiskLocked: another process holds the lock of a disk file. That is the dead host's guest, or a second one. Only an
	// instance's fault shows this, and no event.
	DiskLocked
	// Permanent: the fault recurs on every host until somebody intervenes.
	Permanent
	// WriteFailed: nova-compute could not write to the database through the broker and the conductor.
	WriteFailed
)

// GuestEvidence is what a failed rebuild shows about the guests of its instance on its host.
type GuestEvidence int

// The kinds of evidence.
const (
	// NoEvidence: the rebuild is not known to have started a guest, nor to have looked for an earlier one.
	NoEvidence GuestEvidence = iota
	// FoundNoGuest: the hypervisor had no guest, and the rebuild failed before it had started one.
	FoundNoGuest
	// MayHaveStartedGuest: the rebuild may have failed after its guest had started. Nova does not destroy that guest.
	MayHaveStartedGuest
	// FoundGuest: the hypervisor has refused the rebuild, because it has a domain of the instance.
	FoundGuest
)

// MayLeaveGuest reports whether the host may have a guest after the rebuild: an earlier one, or the rebuild's own.
func (e Exception) MayLeaveGuest() bool {
	return e.Guest == MayHaveStartedGuest || e.Guest == FoundGuest
}

// knownException is how to recognize one exception.
type knownException struct {
	// Exception has the evidence that holds even without a traceback.
	Exception
	// classes are without their modules.
	classes []string
	// english are parts of the message, in order.
	english []string
}

// DiskRefusal is the English message of the exception DiskMissing.
const DiskRefusal = "Invalid state of instance files on shared storage"

func named(classes ...string) []string { return classes }
func saying(parts ...string) []string  { return parts }

// The meanings that several exceptions share.
var (
	beforeSpawn = Exception{Guest: FoundNoGuest}
	permanent   = Exception{Permanent, FoundNoGuest}
	diskLocked  = Exception{DiskLocked, FoundNoGuest}
	// Without a traceback, an error of placement may be that of the cleanup: see evidenceOfFrames.
	ofPlacement = Exception{Guest: MayHaveStartedGuest}
	// The write may have been the last one, after the guest had started (seen on Nova 26.2).
	writeFailed = Exception{WriteFailed, MayHaveStartedGuest}
)

// knownExceptions are those of nova/exception.py, unless a comment names another source. The first match wins.
var knownExceptions = []knownException{
	{Exception{Guest: FoundGuest}, named("InstanceExists"), saying("Instance ", " already exists")},
	{Exception{DiskMissing, FoundNoGuest}, named("InvalidSharedStorage"), saying(DiskRefusal)},
	{Exception{Kind: NoValidHost}, named("NoValidHost"), saying("No valid host")},
	{writeFailed, named("RemoteError", "MessagingTimeout", "MessageDeliveryFailure", "MessageUndeliverable",
		"MessagingException"), nil}, // oslo.messaging

	// UnexpectedTaskStateError: something else has changed the task, such as a queued message. The task that Nova has
	// expected tells which write has failed, and is the same in every language.
	{Exception{Guest: MayHaveStartedGuest}, nil, saying("{'task_state': ['rebuild_spawning']}")},
	{beforeSpawn, nil, saying("{'task_state': ['rebuilding']}")},
	{beforeSpawn, nil, saying("{'task_state': ['rebuild_block_device_mapping']}")},

	{diskLocked, nil, saying(`"write" lock`)},                       // QEMU, block/file-posix.c
	{diskLocked, nil, saying("Is another process using the image")}, // the same
	{diskLocked, nil, saying("Lockspace resource")},                 // libvirt, virtlockd

	// This one reads like VolumeNotFound, but the volume exists.
	{beforeSpawn, named("VolumeAttachmentNotFound"), saying("Volume attachment ", "could not be found")},
	{permanent, named("VolumeNotFound"), saying("Volume ", "could not be found")},
	{permanent, named("ImageNotFound"), saying("Image ", "could not be found")},
	{permanent, named("ImageNotActive"), saying("Image ", "is not active")},
	{permanent, named("ImageUnacceptable"), saying("Image ", "is unacceptable")},
	{permanent, nil, saying("Unable to correlate PCI slot")},       // one of the reasons of PortUpdateFailed
	{permanent, nil, saying("if the volume is in an error state")}, // cinder/volume/api.py, attachment_create
	{permanent, nil, saying("duplicate connectors detected")},      // cinder/volume/api.py, attachment_update
	{Exception{Kind: Permanent}, named("InstanceEvacuateNotSupported"), saying("Instance evacuate is not supported")},

	{beforeSpawn, named("PortBindingFailed"), saying("Binding failed for port ")},
	{beforeSpawn, named("VirtualInterfaceCreateException"), saying("Virtual Interface creation failed")},
	{beforeSpawn, named("CinderConnectionFailed"), saying("Connection to cinder host failed")},
	{beforeSpawn, named("InvalidVolume"), saying("Invalid volume: ")},

	// Its reason may name placement.
	{Exception{}, named("BuildAbortException"), saying("Build of instance ", "aborted")},
	{ofPlacement, nil, saying("esource provider")},
	{ofPlacement, nil, saying("placement")},
	{ofPlacement, nil, saying("Placement")},
	// keystoneauth does not name the service that it cannot reach.
	{ofPlacement, named("ConnectFailure", "ConnectTimeout", "UnknownConnectionError", "DiscoveryFailure",
		"ServiceUnavailable", "BadGateway", "GatewayTimeout"), nil},
}

// ReadException returns the meaning of a fault, or of an event's error. Either argument may be empty: Nova hides
// an event's message below microversion 2.84, and tracebacks from other roles than the administrator's.
func ReadException(message, traceback string) Exception {
	chain := parseTraceback(traceback)
	last := reported(chain)
	e := recognize(message, last)
	evidence, isRebuild := evidenceOfFrames(last)
	// A driver may write to the database too, after it has started the guest.
	if isRebuild && e.Kind != WriteFailed {
		e.Guest = evidence
	}
	isRefusal := func(t trace) bool { return t.class == "InvalidSharedStorage" }
	if slices.ContainsFunc(chain, isRefusal) { // an error of the cleanup has replaced it
		e.Kind = DiskMissing
	}
	return e
}

// remoteSuffix marks the class of an exception that another service has raised (oslo_messaging/_drivers/common.py).
const remoteSuffix = "_Remote"

// recognize returns the meaning of an exception's class or text.
func recognize(message string, t trace) Exception {
	// For an exception that is not Nova's own, the message is the class (nova/compute/utils.py, exception_to_dict).
	class := strings.TrimSuffix(cmp.Or(t.class, message), remoteSuffix)
	for _, known := range knownExceptions {
		if slices.Contains(known.classes, class) || t.class == "" && slices.Contains(known.classes, t.raised()) {
			return known.Exception
		}
	}
	isConductorsError := classLine.MatchString(message) && strings.HasSuffix(message, remoteSuffix)
	mayBeUnanswered := message == "" && strings.Contains(t.innermost().file, "oslo_messaging/")
	if isConductorsError || mayBeUnanswered {
		return writeFailed
	}
	hasOtherClass := t.class != "" && t.class != "NovaException" // the base class only passes a text on
	for _, known := range knownExceptions {
		text := message
		if known.Kind == DiskLocked {
			text += t.text
		}
		isRuledOut := hasOtherClass && known.classes != nil
		if !isRuledOut && hasParts(text, known.english) {
			return known.Exception
		}
	}
	return Exception{}
}

// hasParts reports whether there are parts, and text has them in their order.
func hasParts(text string, parts []string) bool {
	for _, part := range parts {
		_, rest, found := strings.Cut(text, part)
		if !found {
			return false
		}
		text = rest
	}
	return len(parts) > 0
}

// The functions of a rebuild, each of which calls the next (nova/compute/manager.py).
const (
	rebuildFunction = "rebuild_instance"
	claimFunction   = "_do_rebuild_instance_with_claim"
	workFunction    = "_do_rebuild_instance"
	// checkFunction asks the hypervisor for an earlier guest, and raises an exception of its own only if there is one.
	checkFunction = "_check_instance_exists"
)

// The calls of a rebuild, by their place in it. They are the same from Nova 26 to 34.
var (
	// callsBeforeClaim are those of rebuildFunction.
	callsBeforeClaim = []string{"from_image_ref", "image_meta", "_get_compute_info", "get_allocations_for_consumer"}
	// The others are those of workFunction.
	callsUpToCheck  = []string{"_get_scheduler_hints", "_validate_instance_group_policy", checkFunction}
	callsAfterSpawn = []string{"_update_instance_after_spawn", "stop_instance", "_wait_for_boot"}
	callsUpToSpawn  = []string{"instance_on_disk", "_check_trusted_certs", "generate_image_url", "notify_usage_exists",
		"_get_power_state", "setup_networks_on_host", "setup_instance_network_on_host", "get_instance_nw_info",
		"_get_instance_block_device_info", "_decode_files", "rebuild", "_rebuild_default_impl"}
)

// evidenceOfFrames returns the evidence of the place at which a rebuild has failed. isRebuild is false if the frames are
// not those of a rebuild. A place that is not known to precede the guest's start may follow it.
//
// After an error, Nova gives its claim back, marks the record as failed, and removes the allocation. These steps ask
// placement and the database, and an error of theirs replaces the first one (seen on Nova 26.2).
func evidenceOfFrames(t trace) (_ GuestEvidence, isRebuild bool) {
	rebuild, claim, work := t.from(rebuildFunction), t.from(claimFunction), t.from(workFunction)
	isRollback := strings.HasSuffix(t.innermost().statement, ".inner_exception") || t.class == "BuildAbortException"
	switch {
	case len(work) > 0:
		return evidenceOfWork(t, work), true
	case len(claim) > 0 && calls(claim, "abort"):
		return MayHaveStartedGuest, true
	case len(claim) > 0:
		return NoEvidence, true
	case len(rebuild) == 0:
		return NoEvidence, false
	case slices.Contains(callsBeforeClaim, callee(rebuild)), isRollback:
		return NoEvidence, true
	}
	return MayHaveStartedGuest, true
}

// evidenceOfWork is evidenceOfFrames for an exception in workFunction, whose frames begin with that function's.
func evidenceOfWork(t trace, work []frame) GuestEvidence {
	raised := cmp.Or(t.class, t.raised())
	isFirstWrite := strings.Contains(work[0].statement, "task_states.REBUILDING]")
	switch {
	case t.innermost().function == checkFunction:
		return FoundGuest
	case calls(work, callsUpToCheck...), strings.HasPrefix(raised, "InstanceEvacuateNotSupported"):
		return NoEvidence
	case calls(work, callsAfterSpawn...):
		return MayHaveStartedGuest
	case calls(work, callsUpToSpawn...), isFirstWrite, raised == "InvalidSharedStorage":
		return FoundNoGuest
	}
	return MayHaveStartedGuest
}
