package supervisor

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/golden"
	"github.com/nova-evac/nova-evac/test/wording"
)

// messages returns all that messages.go and remaining_messages.go can say, with the names of its functions.
func messages() []struct {
	name string
	says blocker
} {
	silent := nova.Service{Host: "compute-1.old", ID: "6f0c8a52", Updated: t0.Add(-time.Hour)}
	several := hostname.Match{Name: "compute-1", Service: silent, Candidates: []nova.Service{silent, {Host: "compute-1.new"}}}
	refused := &nova.Error{Op: "enable", Kind: nova.ErrRefused, Message: "Service is not up."}
	web := nova.Server{ID: "6f0c8a52", Name: "web-1", Host: "compute-1", Fault: "The key of its vTPM is not available."}
	busy := web
	busy.TaskState = "shelving"
	bmc := errors.New("the BMC does not answer")
	burnt := record.Record{Host: "compute-1", Phase: record.Returning, Counts: record.Counts{Skipped: 2}}
	window := record.Disarmed{Host: "compute-1", At: t0, Until: t0.Add(2 * time.Hour), By: "ctl1", Reason: "new PSU"}
	return []struct {
		name string
		says blocker
	}{
		{"inMaintenance", resumable(inMaintenance(), "compute-1")},
		{"tooLargeShare", resumable(tooLargeShare(outage{hosts: []string{"compute-1", "compute-2", "compute-3"}, all: 5}, 50), "compute-1")},
		{"tooManyHosts", resumable(tooManyHosts(outage{hosts: []string{"compute-1"}, unnamed: 2, all: 50}, 2), "compute-1")},
		{"stormCooldown", resumable(stormCooldown(5*time.Minute), "compute-1")},
		{"duringMaintenance", resumable(duringMaintenance(window), "compute-1")},
		{"duringMaintenance", resumable(duringMaintenance(record.Disarmed{Reason: "new PSU"}), "compute-1")},
		{"OperatorHoldMessage", record.OperatorHoldMessage("compute-1", "")},
		{"OperatorHoldMessage", record.OperatorHoldMessage("compute-1", "the disks are looked at")},
		{"serviceMissing", resumable(serviceMissing([]string{"nova-conductor", "nova-scheduler"}), "compute-1")},
		{"hostUnknown", hostUnknown("blade-17", nil)},
		{"hostUnknown", hostUnknown("blade-17", []string{"compute-1"})},
		{"hostUnknown", hostUnknown("blade-17", []string{"compute-1", "compute-2"})},
		{"ambiguous", ambiguous(several)},
		{"stale", stale(several)},
		{"hostEmpty", hostEmpty(several)},
		{"sameHost", sameHost("compute-1", "compute-1.example.org")},
		{"manualPowerOn", manualPowerOn("compute-1", "compute-1")},
		{"powerInMaintenance", powerInMaintenance()},
		{"rebuildQueuedOnHost", rebuildQueuedOnHost("web-1", "compute-2", "compute-1")},
		{"migrationToHost", migrationToHost("web-1", "compute-2", "compute-1")},
		{"queuedUserRequest", queuedUserRequest("compute-1", "compute-1", "web-1", "stop")},
		{"notListed", notListed("compute-1")},
		{"cellDown", cellDown("compute-1")},
		{"notMember", notMember("compute-1")},
		{"notStarted", notStarted("compute-1")},
		{"evacuationsOpen", evacuationsOpen("compute-1", record.PowerOn, []string{"a", "b", "c"})},
		{"evacuationsOpen", evacuationsOpen("compute-1", record.ComputeRunning, []string{"a", "b", "c", "d"})},
		{"evacuationsRepeated", evacuationsRepeated("compute-1", []string{"a", "b"})},
		{"evacuationTargetsHost", evacuationTargetsHost("web-1", "compute-2")},
		{"stalledEvacuationTargetsHost", stalledEvacuationTargetsHost("web-1", "compute-2", "compute-1")},
		{"queryFailed", queryFailed("list evacuations", "HTTP 503")},
		{"outboundEvacuations", outboundEvacuations(2, "compute-1")},
		{"instancesOff", instancesOff("compute-1", []downInstance{{web, byOperator, offAgain(web)}})},
		{"instancesOff", instancesOff("compute-1", []downInstance{{web, byOperator, offAgain(web)}, {Server: nova.Server{Name: "web-2"}}})},
		{"instancesOff", instancesOff("compute-1", []downInstance{{web, byOperator, misplaced(web, nova.StaleBindings{Ports: make([]string, 20)}, false)}})},
		{"beingStarted", beingStarted(web)},
		{"inTask", inTask(busy, false)},
		{"inTask, stopped", inTask(busy, true)},
		{"suspended", suspended(web)},
		{"interrupted", interrupted(web, "paused")},
		{"interrupted", interrupted(web, "rescued")},
		{"interrupted", interrupted(web, "resized")},
		{"inError", inError(web, false)},
		{"inError", inError(busy, true)},
		{"neverArrived", neverArrived(web, false)},
		{"mayRunOn", mayRunOn(web, "compute-2", false)},
		{"mayHaveMigrated", mayHaveMigrated(web, "compute-2", "compute-1")},
		{"requestInTransit", requestInTransit(busy, "shelve", "compute-1")},
		{"beingRepaired", beingRepaired(busy, "shelve", serverCommand(busy, hardReboot))},
		{"requestLost", requestLost(busy, "unrescue")},
		{"requestLost", requestLost(busy, "rebuild")},
		{"confirmationLost", confirmationLost(web, nova.Migration{ID: 17})},
		{"revertLost", revertLost(web, nova.Migration{ID: 17})},
		{"offAgain", offAgain(web)},
		{"startRefused", startRefused(web, refused)},
		{"notInspected", notInspected(web, refused)},
		{"bindingsUnknown", bindingsUnknown(web, errors.New("HTTP 503"), false)},
		{"bindingsUnknown, stopped", bindingsUnknown(web, errors.New("HTTP 503"), true)},
		{"misplaced", misplaced(web, nova.StaleBindings{Ports: []string{"b189f4af"}}, false)},
		{"misplaced", misplaced(web, nova.StaleBindings{Ports: []string{"b189f4af", "5e0c77d1"}, SRIOV: []string{"5e0c77d1"}}, false)},
		{"misplaced", misplaced(web, nova.StaleBindings{Volumes: []string{"d83c82c9"}}, true)},
		{"misplaced", misplaced(web, nova.StaleBindings{Ports: []string{"b189f4af"}, Volumes: []string{"d83c82c9"}}, false)},
		{"manualAdmit", manualAdmit("compute-1")},
		{"flaps", flaps("compute-1", 3, 24*time.Hour)},
		{"healthyDelayPending", healthyDelayPending("compute-1", 5*time.Minute)},
		{"delayed", delayed(90 * time.Second)},
		{"otherHostsUnreachable", otherHostsUnreachable(undetectedFailures{}, t0)},
		{"otherHostsUnreachable", otherHostsUnreachable(undetectedFailures{unreachable: 4, storm: true}, t0.Add(time.Minute))},
		{"otherHostsUnreachable", otherHostsUnreachable(undetectedFailures{unreachable: 2}, t0.Add(time.Minute))},
		{"commandRuns", commandRuns("before_evacuation")},
		{"commandFails", commandFails("before_evacuation", errors.New("exit status 1"))},
		{"ownerUnsure", ownerUnsure("compute-1", "ctl1", cluster.OwnerNodeUnfenced)},
		{"ownerUnsure", ownerUnsure("compute-1", "ctl1", cluster.OwnerNodeUnsure)},
		{"ownerUnsure", ownerUnsure("compute-1", "ctl1", cluster.OwnerNodeUnknown)},
		{"notRefenced", notRefenced("compute-1", bmc)},
		{"neverOff", neverOff("compute-1")},
		{"wasShutDown", wasShutDown(record.Record{Host: "compute-1"})},
		{"wasShutDown", wasShutDown(burnt)},
		{"fencedAtColdStart", fencedAtColdStart("compute-1")},
		{"notPoweredOn", notPoweredOn(burnt, "it is in standby")},
		{"awaitsCompute", awaitsCompute("compute-1")},
		{"wasPoweredOn", wasPoweredOn("compute-1")},
		{"powerOnError", powerOnError("compute-1", bmc)},
		{"instancesWait", instancesWait(burnt)},
		{"awaitsBoot", awaitsBoot(burnt)},
		{"fencingForNoBoot", fencingForNoBoot("compute-1")},
		{"notFencedForNoBoot", notFencedForNoBoot(burnt, "the supervisors run different versions", "Finish the upgrade.")},
		{"noBootFencingFailed", noBootFencingFailed(burnt, bmc)},
		{"staysOff", staysOff(burnt)},
		{"notAdmitted", notAdmitted("compute-1", refused)},
	}
}

// Each message tells an operator what is wrong, what happens next, and what to do.
func TestEachMessageSaysWhatToDo(t *testing.T) {
	var all strings.Builder
	said := map[string]bool{"resumable": true, "tooManyDown": true}
	for _, m := range messages() {
		said[m.name] = true
		t.Run(m.name, func(t *testing.T) { wording.CheckMessage(t, m.says) })
		fmt.Fprintf(&all, "%s: %s\n", m.name, m.says)
	}
	golden.Compare(t, "testdata/messages.golden", all.String())

	var declarations []ast.Decl
	for _, name := range []string{"messages.go", "no_boot_messages.go", "remaining_messages.go"} {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		declarations = append(declarations, file.Decls...)
	}
	for _, d := range declarations {
		f, is := d.(*ast.FuncDecl)
		if !is || f.Type.Results == nil {
			continue
		}
		if of, is := f.Type.Results.List[0].Type.(*ast.Ident); is && of.Name == "blocker" && !said[f.Name.Name] {
			t.Errorf("%s is not among the messages that this test looks at", f.Name.Name)
		}
	}
}
