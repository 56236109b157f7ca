package novasim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file turns the English message of a failure into what Nova shows of it: a message in the host's language, and the
// tracebacks of the event and of the instance's fault. The frames are a selection of the real ones.

// fault is an instance's fault as Nova shows it.
type fault struct {
	// failure is the English message of the first error, by which the rest of the cloud knows it.
	failure            string
	message, traceback string
	meaning            nova.Exception
}

// exception is a Python exception in a rebuild.
type exception struct {
	// class has its module.
	class string
	// hasOwnCode is true if its code is not 500. Nova then stores no traceback with the fault.
	hasOwnCode bool
	// frames are those below rebuild_instance's.
	frames string
}

func frame(file, function, statement string) string {
	return fmt.Sprintf("  File \"/usr/lib/python3/dist-packages/%s\", line 1, in %s\n    %s\n", file, function, statement)
}

func inManager(function, statement string) string {
	return frame("nova/compute/manager.py", function, statement)
}

// inWork returns the frames of an error in a statement of _do_rebuild_instance.
func inWork(statement string, below ...string) string {
	return inManager("_do_rebuild_instance_with_claim", "self._do_rebuild_instance(") +
		inManager("_do_rebuild_instance", statement) + strings.Join(below, "")
}

// The frames of the places at which a rebuild fails.
var (
	inRebuild = inManager("rebuild_instance", "self._do_rebuild_instance_with_claim(")
	inRPC     = frame("oslo_messaging/_drivers/amqpdriver.py", "_send", "raise result")
	inClaim   = inManager("_do_rebuild_instance_with_claim", "claim_context = rebuild_claim(") +
		frame("nova/compute/resource_tracker.py", "_move_claim", "self._update(elevated, cn)")
	inCheck = inWork("self._check_instance_exists(instance)",
		inManager("_check_instance_exists", "raise exception.InstanceExists(name=instance.name)"))
	inNeutron = inWork("self.network_api.setup_instance_network_on_host(",
		frame("nova/network/neutron.py", "setup_instance_network_on_host", "self._update_port_binding_for_instance("))
	inSpawn     = inWork("self._rebuild_default_impl(**kwargs)", inManager("_rebuild_default_impl", "self.driver.spawn("))
	inLastWrite = inWork("instance.save(expected_task_state=[task_states.REBUILD_SPAWNING])", inRPC)
	inCleanup   = inManager("_do_rebuild_instance_with_claim", "with claim_context:") +
		frame("nova/compute/claims.py", "__exit__", "self.abort()") +
		frame("nova/compute/claims.py", "abort", "self.tracker.drop_move_claim(") +
		frame("nova/scheduler/client/report.py", "get_allocations_for_resource_provider",
			"raise exception.ResourceProviderAllocationRetrievalFailed(")
)

// ClaimFailure is a value for HostChange.Fail, without a FailCount. The claim precedes the look for an earlier guest, so
// a rebuild fails with it even where there is one.
const ClaimFailure = "ProcessExecutionError"

// cleanupFailure is the error of placement that HostChange.CleanupFails causes.
const cleanupFailure = "Failed to retrieve allocations for resource provider: 504 Gateway Time-out"

// exceptions are by a part of their English message. The first match wins. Any other failure is the driver's.
var exceptions = []struct {
	part string
	exception
}{
	{"already exists", exception{"nova.exception.InstanceExists", false, inCheck}},
	{nova.DiskRefusal, exception{"nova.exception.InvalidSharedStorage", false, inWork("raise exception.InvalidSharedStorage(")}},
	{"RemoteError", exception{"oslo_messaging.rpc.client.RemoteError", false, inLastWrite}},
	{"['rebuild_spawning']", exception{"nova.exception_Remote.UnexpectedTaskStateError_Remote", false, inLastWrite}},
	{"['powering-off']", exception{"nova.exception_Remote.UnexpectedTaskStateError_Remote", false,
		inWork("self.stop_instance(context, instance, False)", inManager("stop_instance", "do_stop_instance()"), inRPC)}},
	{"Conflict updating", exception{"nova.exception_Remote.UnexpectedTaskStateError_Remote", false,
		inWork("instance.save(expected_task_state=[task_states.REBUILDING])", inRPC)}},
	{ClaimFailure, exception{"oslo_concurrency.processutils.ProcessExecutionError", false, inClaim}},
	{"InternalServerError", exception{"neutronclient.common.exceptions.InternalServerError", false, inNeutron}},
	{"Binding failed", exception{"nova.exception.PortBindingFailed", true, inNeutron}},
	{"could not be found", exception{"nova.exception.NotFound", true, inSpawn}},
	{"Invalid input", exception{"nova.exception.InvalidInput", true, inSpawn}},
}

func exceptionOf(failure string) exception {
	for _, known := range exceptions {
		if strings.Contains(failure, known.part) {
			return known.exception
		}
	}
	if isClass(failure) {
		return exception{class: failure, frames: inSpawn}
	}
	return exception{class: "nova.exception.NovaException", frames: inSpawn}
}

// isClass reports whether a message is only the class of an exception, which then is not Nova's own.
func isClass(message string) bool { return !strings.Contains(message, " ") }

// translate returns a message in the host's language. No English word survives that, and Python's own values do.
func (h *host) translate(message string) string {
	if !h.translates || isClass(message) {
		return message
	}
	words, values, _ := strings.Cut(message, "{")
	translation := strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' {
			return 'а' + r - 'a' // Cyrillic
		}
		return r
	}, words)
	if values != "" {
		translation += "{" + values
	}
	return translation
}

// chained returns the exception as a part of a fault's traceback.
func (e exception) chained(message string) string {
	return "Traceback (most recent call last):\n" + inRebuild + e.frames + e.class + ": " + message + "\n"
}

// raise writes the failure of a step into e, the event that takes its result.
func (c *Cloud) raise(a *action, step, e *nova.ActionEvent, failure string) {
	h := c.host(step.Host)
	if step.Name != "compute_rebuild_instance" || h == nil {
		e.Details, e.Exception = failure, nova.ReadException(failure, "")
		return
	}
	first := failure
	if h.fail == ClaimFailure {
		first = ClaimFailure
	}
	last, message := exceptionOf(first), h.translate(first)
	if first == lostWrite && a.lostAt != 0 {
		last = a.lostAt.exception()
	}
	chain := last.chained(message)
	if h.cleanupFails {
		last = exception{class: "nova.exception.ResourceProviderAllocationRetrievalFailed", frames: inCleanup}
		message = h.translate(cleanupFailure)
		chain += "\nDuring handling of the above exception, another exception occurred:\n\n" + last.chained(message)
	}
	if last.hasOwnCode {
		chain = ""
	}
	if a.Tracebacks == nil {
		a.Tracebacks = map[string]string{}
	}
	a.Tracebacks[e.Name] = inRebuild + last.frames
	e.Details, e.Exception = message, nova.ReadException(message, a.Tracebacks[e.Name])
	a.fault = fault{failure, message, chain, nova.ReadException(message, chain)}
}

// shownFault returns the instance's fault. That of a rebuild is the exception which has ended its event.
func (i *instance) shownFault() fault {
	for _, a := range slices.Backward(i.actions) {
		if a.fault.failure == i.fault {
			return a.fault
		}
	}
	return fault{failure: i.fault, message: i.fault, meaning: nova.ReadException(i.fault, "")}
}
