package main

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// host is the host that fails in every story.
const host = "compute-1"

// stories are played at the same time, each on a site of its own. A release that stores something new needs a step
// that makes it do so.
var stories = []struct {
	name string
	play func(*site)
}{
	{"evacuation", evacuation}, {"takeover", takeover}, {"storm", storm}, {"requests", requests},
	{"refusals", refusals}, {"reasons", disabledHosts}, {"cib", recordsInCIB}, {"setup", setup},
	{"return", returnWithGuest}, {"reserve", reserve}, {"outage", outage}, {"broker", purge},
	{"again", fencedAgain}, {"morning", morning}, {"declared", declaredOff},
}

// evacuation holds a host, evacuates and verifies its instances, and returns it to service.
func evacuation(s *site) {
	s.add(novasim.Batch{Host: host}, novasim.Batch{Host: host, Name: "no port", Defect: novasim.PortUnbound},
		novasim.Batch{Host: host, Name: "disk", FromImage: true, VMState: "stopped"})
	s.power("off", host)
	s.run("hold", "--reason", `Zoë's "rack 7" is 100% <wet>`, host)
	s.supervise("ctl1", "--local-disks=leave")
	if s.offers("report", "") {
		s.await("ctl1/journal.jsonl", "fenced")
	}
	s.run("resume", host)
	s.await(records, "phase=evacuated")
	if s.offers("supervise", "--verify-timeout") {
		s.await(verifications, "needs_look")
		s.await(verifications, "working")
	}
	s.power("on", host)
	s.await(records, `\A\z`)
	if s.offers("report", "") {
		s.await("ctl1/journal.jsonl", `"gone"`)
	}
	s.keepJournal("ctl1")
}

// takeover kills an owner whose rebuild hangs, and powers the host on before its other instance has left.
func takeover(s *site) {
	s.add(novasim.Batch{Host: host, Count: 2})
	for _, destination := range []string{"compute-2", "compute-3", "compute-4", "compute-5"} {
		s.change(destination, novasim.HostChange{Hang: new(true)})
	}
	s.power("off", host, "nodename=node-1")
	s.supervise("ctl1", "--max-in-flight=1")
	s.await(records, "owner=ctl1 .* total=2")
	s.await(reasons, "claim=")
	s.kill()
	s.supervise("ctl2", "--max-in-flight=1")
	s.await(records, "owner=ctl2")
	s.power("on", host, "nodename=node-1")
	s.await(records, "hold=source")
	s.power("off", host, "nodename=node-1")
	s.await(records, "gen=2 .*owner=")
	s.keepJournal("ctl2")
}

// declaredOff has an operator declare a host off, without the hook.
func declaredOff(s *site) {
	const statement = "--i-have-powered-it-off"
	if !s.offers("host", statement) {
		return
	}
	s.add(novasim.Batch{Host: host})
	s.change(host, novasim.HostChange{Power: "off"})
	s.start("host", statement, host)
	s.await(records, host+" phase=evacuated")
}

// storm fences too many hosts, and one that Nova does not know.
func storm(s *site) {
	s.add(novasim.Batch{Host: host}, novasim.Batch{Host: "compute-2"})
	s.power("off", host)
	s.power("off", "compute-2")
	s.hook("off", "stranger")
	s.supervise("ctl1", "--storm-hosts=1")
	s.await(records, "hold=guard")
	s.await(records, "stranger .*waiting_for=.*stranger")
	s.run("resume", host)
	s.await(records, host+" phase=evacuated")
}

// requests has an operator give up disks, admit a host and forget one, and disarm.
func requests(s *site) {
	s.add(novasim.Batch{Host: host, Name: "disk", FromImage: true}, novasim.Batch{Host: "compute-2"})
	s.power("off", host)
	s.power("off", "compute-2")
	s.run("hold", "compute-2")
	if s.offers("resume", "--give-up-disks") {
		s.run("resume", "--give-up-disks", host)
	}
	s.supervise("ctl1", "--local-disks=leave")
	s.await(records, host+" phase=evacuated")
	if s.offers("resume", "--give-up-disks") {
		s.await(verifications, "disk,")
	}
	s.run("forget", "--yes", host)
	s.start("admit", "--yes", "compute-2")
	s.await(records, "compute-2 .*(wish=admit|phase=returning)")
	s.disarm()
	if s.offers("disarm", "") {
		s.power("off", "compute-3")
		s.await(records, "compute-3 .*hold=")
	}
}

func (s *site) disarm() {
	if s.offers("disarm", "") {
		s.run("disarm", "--until", "2h", "--reason", "new fans & 100% <more> air", "compute-3")
		s.run("disarm", "--until", "1h", "--reason", "Zoë's upgrade")
	}
}

// refusals has an instance whose rebuilds fail, and a request that waits in the queue of the fenced host.
func refusals(s *site) {
	s.add(novasim.Batch{Host: host, Name: "broken", RebuildFault: "libvirtError: no space left"})
	s.failWithQueuedRequest("compute-2")
	s.power("off", host)
	s.supervise("ctl1")
	s.await(records, host+" .*failed=1")
	s.await(records, "compute-2 phase=evacuated")
	s.keepJournal("ctl1")
	s.supervise("ctl1")
	if s.offers("admit", "--all") { // earlier releases ask for the purge only in a cluster
		s.await(records, "compute-2 .*purge_queue")
		args := []string{"--yes", "compute-2"}
		if statement := "--i-have-purged-its-queues"; s.offers("admit", statement) {
			args = append(args, statement)
		}
		s.start("admit", args...)
		s.await(records, "compute-2 .*purged=")
	}
}

// failWithQueuedRequest fences a host after a user has asked for the reboot of its instance, too late.
func (s *site) failWithQueuedRequest(host string) {
	queued, err := s.cloud.AddInstances(novasim.Batch{Host: host, Name: "queued"})
	s.check(err)
	s.change(host, novasim.HostChange{Power: "off"})
	for _, id := range queued {
		s.check(s.cloud.Reboot(id, "req-reboot"))
	}
	s.hook("off", host)
}

// disabledHosts fences hosts that were disabled before, and drains one.
func disabledHosts(s *site) {
	s.add(novasim.Batch{Host: host}, novasim.Batch{Host: "compute-2"}, novasim.Batch{Host: "compute-3"})
	s.check(s.cloud.SetService(host, nova.Disabled("ticket 4711: bad DIMM")))
	s.check(s.cloud.SetService("compute-2", nova.Disabled(nova.AutoPrefix+"Connection to libvirt lost")))
	if s.offers("maintenance", "--migrate") {
		s.start("maintenance", "--migrate", "--drain-only", "compute-3")
		s.await(reasons, "compute-3 ")
		s.kill()
		s.power("off", "compute-3")
	}
	s.power("off", host)
	s.power("off", "compute-2")
	s.supervise("ctl1", "--storm-share=100")
	s.await(records, host+" phase=evacuated")
	s.await(records, "compute-2 phase=evacuated")
}

// returnWithGuest returns a host to service whose guest has stayed and is broken, and whose network agent is dead.
func returnWithGuest(s *site) {
	if !s.offers("resume", "--give-up-disks") { // earlier releases store nothing about either
		return
	}
	// The defect shows only after an evacuation, so one brings the instance to the host.
	ids, err := s.cloud.AddInstances(novasim.Batch{
		Host: "compute-2", FromImage: true, DataVolume: true, Defect: novasim.VolumeDetached,
	})
	s.check(err)
	s.change("compute-2", novasim.HostChange{Power: "off"})
	s.check(s.cloud.SetService("compute-2", nova.Down("")))
	for _, id := range ids {
		s.check(s.cloud.Evacuate(id, host, true, "req-evacuate"))
	}
	for s.err == nil && s.cloud.Report().Evacuated == 0 {
		time.Sleep(sampling)
	}
	s.change(host, novasim.HostChange{NetworkAgent: new(false)})
	s.power("off", host)
	s.supervise("ctl1", "--local-disks=leave", "--verify-timeout=20")
	s.await(records, "phase=evacuated")
	for slices.Contains(s.cloud.NetworkAgents(), nova.NetworkAgent{Host: host, Alive: true}) {
		time.Sleep(time.Second)
	}
	s.power("on", host)
	s.await(reasons, "network")
	s.await(verifications, "restarts_on_.*needs_look")
	s.keepJournal("ctl1")
}

// fencedAgain fences a host that is back, while its record waits for a guest that does not start.
func fencedAgain(s *site) {
	if !s.offers("admit", "--all") { // earlier releases keep no such record
		return
	}
	s.add(novasim.Batch{Host: host, Name: "disk", FromImage: true, RebootFault: "libvirtError: no storage"})
	s.power("off", host)
	s.supervise("ctl1", "--local-disks=leave")
	s.await(records, "phase=evacuated")
	s.power("on", host)
	s.await(records, "reason=instances_down")
	s.power("off", host)
}

// morning has a supervisor journal the projects and both ends of the downtimes: of an instance whose port is repaired,
// and of one that waits for its host.
func morning(s *site) {
	if !s.offers("report", "--since") { // earlier releases journal neither
		return
	}
	broken, err := s.cloud.AddInstances(novasim.Batch{Host: host, Project: "shop", Defect: novasim.PortUnbound})
	s.check(err)
	s.add(novasim.Batch{Host: host, Name: "disk", FromImage: true})
	s.supervise("ctl1", "--local-disks=leave", "--verify-timeout=20")
	s.power("off", "compute-5") // it is empty; its evacuation shows that the supervisor has listed the heartbeats
	s.await(records, "compute-5 phase=evacuated")
	s.power("off", host)
	s.await(verifications, "needs_look")
	for _, id := range broken {
		s.check(s.cloud.SetDefect(id, ""))
	}
	s.power("on", host)
	s.await("ctl1/journal.jsonl", `"event":"working".*"restarted":true`)
	s.await("ctl1/journal.jsonl", `"event":"working".*"down_at"`)
	s.keepJournal("ctl1")
}

// reserve has a supervisor disable a reserved host.
func reserve(s *site) {
	if !s.offers("supervise", "--reserve") {
		return
	}
	s.cloud.SetAggregate(nova.Aggregate{Name: "spare", Hosts: []string{"compute-5"}})
	s.supervise("ctl1", "--reserve=spare")
	s.await(reasons, "compute-5 ")
}

// outage has Nova refuse an evacuation, and then fail altogether.
func outage(s *site) {
	s.add(novasim.Batch{Host: host})
	_, err := s.api.AddFault(api.Fault{Match: api.Match{Kind: "evacuate"}, Status: http.StatusConflict})
	s.check(err)
	s.power("off", host)
	s.supervise("ctl1")
	s.await(records, "failed=1")
	_, err = s.api.AddFault(api.Fault{Status: http.StatusServiceUnavailable})
	s.check(err)
	s.await(records, "503|trouble=")
}

// standIns replace the tools that need a running cluster. They say that ctl1 unparks, and that nothing is fenced.
var standIns = map[string]string{
	"attrd_updater": `case "$*" in *nova-evac-unparks*) echo 'name="nova-evac-unparks" host="ctl1" value="yes"' ;; esac`,
	"stonith_admin": `echo '<pacemaker-result><list name="fence_history" count="0"/><status code="0" message="OK"/></pacemaker-result>'`,
}

// showSupervisor makes the cluster look as if a supervisor ran on ctl1, without which no maintenance begins.
func (s *site) showSupervisor() {
	const resource = `id="nova-evacuate" class="ocf" provider="openstack" type="nova-evacuate"`
	const started = `<lrm id="1"><lrm_resources><lrm_resource ` + resource + `><lrm_rsc_op id="nova-evacuate_last_0" ` +
		`operation="start" call-id="1" rc-code="0" op-status="0" interval="0"/></lrm_resource></lrm_resources></lrm>`
	text := strings.Replace(s.read("cib.xml"), "<resources>", "<resources><primitive "+resource+"/>", 1)
	text = strings.Replace(text, `expected="member"/>`, `expected="member">`+started+"</node_state>", 1)
	s.check(os.WriteFile(s.path("cib.xml"), []byte(text), 0o600))
	for tool, script := range standIns {
		s.check(os.WriteFile(s.path(tool), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}
}

var propertySet = regexp.MustCompile(`(?s)<cluster_property_set id="nova-evac".*?</cluster_property_set>`)

// recordsInCIB has the hook and the commands write to the CIB.
func recordsInCIB(s *site) {
	s.usesCIB = true
	s.power("off", host)
	s.run("hold", "--reason", `Zoë's "rack 7" is 100% <wet>`, host)
	s.power("off", "compute-4")
	s.power("on", "compute-4")
	s.disarm()
	if s.offers("maintenance", "") {
		s.showSupervisor()
		s.start("maintenance", "--reason", "new disks", "compute-2") // it waits for a cluster that does nothing
		s.await("cib.xml", "park=yes")
		s.await(reasons, "compute-2 ")
	}
	s.kept["property_set.xml"] = propertySet.FindString(s.read("cib.xml")) + "\n"
}

// setup configures the cluster, and keeps the CIB before and after with the undo file.
func setup(s *site) {
	s.usesCIB = true
	if !s.offers("setup", "--save") {
		return
	}
	before := s.read("cib.xml")
	s.check(os.WriteFile(s.path("password"), []byte(password), 0o600))
	s.run("setup", "--apply", "--yes", "--password-file", s.path("password"), "--save", s.path("undo.xml"))
	if undo := s.read("undo.xml"); strings.TrimSpace(undo) != "" {
		s.kept["setup/before.xml"], s.kept["setup/after.xml"], s.kept["setup/undo.xml"] = before, s.read("cib.xml"), undo
	}
}
