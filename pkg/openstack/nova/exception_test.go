package nova

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
)

var (
	mayHaveStarted = Exception{Guest: MayHaveStartedGuest}
	guestExists    = Exception{Guest: FoundGuest}
	diskMissing    = Exception{DiskMissing, FoundNoGuest}
)

// The conformance suite's case about tracebacks has produced these on Nova 26.2. No message is in English.
func TestReadExceptionOfRecordedTracebacks(t *testing.T) {
	raw, err := os.ReadFile("testdata/tracebacks.json")
	if err != nil {
		t.Fatal(err)
	}
	var recorded map[string]struct {
		Message      string
		Event, Fault []string
	}
	if err := json.Unmarshal(raw, &recorded); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]struct{ event, fault Exception }{
		"a refusal":                        {diskMissing, diskMissing},
		"a refusal that the cleanup hides": {mayHaveStarted, Exception{DiskMissing, MayHaveStartedGuest}},
		"an error of the driver":           {beforeSpawn, beforeSpawn},
		"a guest that the cleanup hides":   {mayHaveStarted, mayHaveStarted},
		"an error of the claim":            {},
		"a guest that exists":              {guestExists, guestExists},
	} {
		r, isRecorded := recorded[name]
		if !isRecorded {
			t.Fatalf("%s is not recorded", name)
		}
		for _, message := range []string{r.Message, ""} {
			if got := ReadException(message, strings.Join(r.Event, "\n")); got != want.event {
				t.Errorf("%s, its event with the message %q: got %+v, want %+v", name, message, got, want.event)
			}
		}
		if got := ReadException(r.Message, strings.Join(r.Fault, "\n")); got != want.fault {
			t.Errorf("%s, its fault: got %+v, want %+v", name, got, want.fault)
		}
	}
}

// frames returns a traceback of nova-compute. Each call is a function, optionally followed by a colon and its statement.
func frames(calls ...string) (traceback string) {
	for _, call := range calls {
		function, statement, _ := strings.Cut(call, ":")
		traceback += fmt.Sprintf("  File \"/nova/compute/manager.py\", line 7, in %s\n    %s\n", function, statement)
	}
	return traceback
}

func TestReadExceptionByItsPlaceInTheRebuild(t *testing.T) {
	const translated = "无效"
	inRebuild := frames("decorated_function", rebuildFunction)
	inWork := inRebuild + frames(claimFunction, workFunction)
	inSave := func(task string) string {
		return inRebuild + frames(claimFunction, workFunction+":instance.save(expected_task_state=[task_states."+task+"])") +
			"  File \"/oslo_messaging/_drivers/amqpdriver.py\", line 7, in _send\n    raise result\n"
	}
	for name, c := range map[string]struct {
		message, traceback string
		want               Exception
	}{
		"placement, before the claim": {"ConnectFailure",
			inRebuild + frames("wrapper", "get_allocations_for_consumer"), Exception{}},
		"placement, in the claim": {"Failed to get resource provider 6f0c",
			inRebuild + frames(claimFunction, "inner", "rebuild_claim"), Exception{}},
		"no room": {translated,
			inRebuild + frames("__exit__", "_error_out_instance_on_exception:raise error.inner_exception"), Exception{}},
		"the server group": {translated, inWork + frames("_validate_instance_group_policy"), Exception{}},
		"libvirt, in the look for a guest": {"libvirtError",
			inWork + frames(checkFunction, "instance_exists"), Exception{}},
		"a driver without evacuations": {translated,
			inRebuild + frames(claimFunction, workFunction+":raise exception.InstanceEvacuateNotSupported"),
			Exception{Kind: Permanent}},
		"a guest, after an update of the source": {translated, inWork + frames(checkFunction+":# a comment"), guestExists},
		"the first write":                        {translated, inSave("REBUILDING"), beforeSpawn},
		"the same, without a message":            {"", inSave("REBUILDING"), writeFailed},
		"Neutron, which reads like placement": {"ConnectFailure",
			inWork + frames("setup_instance_network_on_host"), beforeSpawn},
		"a deleted image": {translated,
			inWork + frames("_rebuild_default_impl", "download:raise exception.ImageNotFound(image_id=id)"), permanent},
		"something else exists": {"Instance disk /a already exists.",
			inWork + frames("_rebuild_default_impl"), beforeSpawn},
		"a write of the driver": {"MessagingTimeout", inWork + frames("_rebuild_default_impl", "spawn"), writeFailed},
		"libvirt, while the guest boots": {"libvirtError",
			inWork + frames("_rebuild_default_impl", "spawn", "_wait_for_boot"), mayHaveStarted},
		"libvirt, after the spawn": {"libvirtError",
			inWork + frames("_update_instance_after_spawn", "_get_power_state"), mayHaveStarted},
		"the last write":                 {translated, inSave("REBUILD_SPAWNING"), mayHaveStarted},
		"the stop of a stopped instance": {translated, inWork + frames("wrapped", "stop_instance"), mayHaveStarted},
		"a call of a later Nova":         {translated, inWork + frames("_something_new"), mayHaveStarted},
		"the arrival":                    {translated, inRebuild + frames("inner", "finish_evacuation"), mayHaveStarted},
		"the removal of the allocation": {translated,
			inRebuild + frames("delete_allocation_for_evacuated_instance"), mayHaveStarted},
		"the conductor's traceback follows": {translated,
			inSave("REBUILD_SPAWNING") + "nova.exception_Remote.UnexpectedTaskStateError_Remote: 无效\n" +
				"Traceback (most recent call last):\n\n" + frames("_instance_update") + "nova.exception.NoValidHost: x\n",
			mayHaveStarted},
		"the scheduler": {translated,
			frames("select_destinations") + "nova.exception_Remote.NoValidHost_Remote: 无效\n", Exception{Kind: NoValidHost}},
		"another class, with a known text": {"Instance type a already exists.",
			frames("create") + "nova.exception.FlavorExists: Instance type a already exists.\n", Exception{}},
		"a lock, far from the end of QEMU's output": {"libvirtError",
			inWork + frames("_rebuild_default_impl") + "libvirt.libvirtError: qemu\nFailed to get \"write\" lock\n" +
				strings.Repeat("-device x ", 99), diskLocked},
	} {
		if got := ReadException(c.message, c.traceback); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestReadExceptionWithoutATraceback(t *testing.T) {
	for message, want := range map[string]Exception{
		"":                      {},
		"libvirtError":          {},
		"InternalServerError":   {},
		"ProcessExecutionError": {},
		"实例 instance-0000002a 已经存在。":                              {},
		"Build of instance a aborted: No resource provider fits.": {},

		"Instance instance-0000002a already exists.": guestExists,
		DiskRefusal:                 diskMissing,
		"No valid host was found. ": {Kind: NoValidHost},
		"MessagingTimeout":          writeFailed,
		"KeyError_Remote":           writeFailed,
		"更新实例 a 时发生冲突。{'task_state': ['rebuild_spawning']}":                                    mayHaveStarted,
		"Expected: {'task_state': ['rebuilding']}. Actual: {'task_state': 'rebuild_spawning'}": beforeSpawn,

		"ConnectFailure":                 mayHaveStarted,
		"Unable to connect to Placement": mayHaveStarted,
		"Failed to retrieve allocations for resource provider 6f0c: 504": mayHaveStarted,

		"Image 6f0c could not be found.":  permanent,
		"Volume 3d1e could not be found.": permanent,
		"Invalid input received: Invalid volume: Volume attachments can not be created if the volume is in an error state.": permanent,
		"Invalid input received: Invalid volume: duplicate connectors detected on volume 3d1e (HTTP 400)":                   permanent,
		"Port update failed for port 9a2b: Unable to correlate PCI slot 0000:81:00.2":                                       permanent,

		"Volume attachment 77c1 could not be found.":                                    beforeSpawn,
		"Binding failed for port 9a2b, please check neutron logs for more information.": beforeSpawn,
		"Invalid input received: Invalid volume: Volume 3d1e status must be available":  beforeSpawn,
	} {
		if got := ReadException(message, ""); got != want {
			t.Errorf("%q: got %+v, want %+v", message, got, want)
		}
	}
}

func FuzzReadException(f *testing.F) {
	f.Add("libvirtError", "libvirtError: x\n    y\n"+frames(rebuildFunction)+"\n")
	f.Add("", frames(workFunction)+"a.b\n  File \"\", in x")
	f.Fuzz(func(_ *testing.T, message, traceback string) { ReadException(message, traceback) })
}
