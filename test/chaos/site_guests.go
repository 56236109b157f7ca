package chaos

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- what keeps a site's guests from running after a boot: see site.go

// suspendedName is the name of instances that stay suspended, and must keep no record alive.
const suspendedName = "suspended"

// addGuestTroubles lets starts take their time at some sites, and gives the hosts of others a suspended instance.
func (s *site) addGuestTroubles(cfg *novasim.Config) {
	cfg.RebootTime = time.Duration(max(0, s.chance("start time")-0.5) * float64(30*time.Second))
	s.resumes = cfg.ResumeGuests
	if s.chance("suspended") >= 0.3 {
		return
	}
	for _, host := range cfg.Hosts {
		cfg.Instances = append(cfg.Instances, novasim.Batch{Host: host, Name: suspendedName, VMState: "suspended"})
	}
}

// delayStorage has no guest start for a while after some boots.
func (s *site) delayStorage(about string, hosts ...*siteHost) {
	if s.chance("storage "+about) >= 0.3 {
		return
	}
	s.locked(func() { s.faults["the storage is late"]++ })
	setFault := func(fault string) {
		for _, h := range hosts {
			_ = s.cloud.ChangeHost(h.name, novasim.HostChange{StartFault: &fault})
		}
	}
	s.log("the storage is away")
	setFault("The storage is unreachable.")
	s.pause("storage is back "+about, 2*time.Minute, 12*time.Minute)
	s.log("the storage is back")
	setFault("")
}

// rebootAgain reboots some hosts a second time: while their guests are being started, or soon after.
func (s *site) rebootAgain(about string, h *siteHost) {
	if s.chance("again "+about) >= 0.4 {
		return
	}
	runs := func(i novasim.InstanceState) bool { return slices.Contains(i.GuestsOn, h.name) }
	for n := 0; n < 600 && !slices.ContainsFunc(s.cloud.State().Instances, runs); n++ {
		time.Sleep(time.Second + 59*time.Nanosecond)
	}
	longest := time.Second + time.Duration(s.chance("soon "+about)*float64(3*time.Minute))
	s.pause("before again "+about, time.Second, longest)
	if s.rebootOnce("again "+about, h) {
		s.log("FAULT: %s reboots again", h.name)
		s.locked(func() { s.faults["a host reboots again"]++ })
	}
}

// crashAfterBoot has a host fail before its boot can be recorded: its nova-compute stops the guests and dies, and the
// machine follows 40 to 120 s later. That delay avoids a known problem: a crash before the supervisors have seen the
// host back counts as a shutdown (docs/reference/known-problems.md).
func (s *site) crashAfterBoot(about string, h *siteHost) {
	_ = s.cloud.ChangeHost(h.name, novasim.HostChange{SyncDelay: "1ms"})
	isStopped := func(i novasim.InstanceState) bool { return i.Host == h.name && i.CrashStopped }
	for range 600 {
		time.Sleep(time.Second + 67*time.Nanosecond)
		if slices.ContainsFunc(s.cloud.State().Instances, isStopped) {
			s.log("FAULT: %s fails after its boot", h.name)
			s.locked(func() { s.faults["a host fails after its boot"]++ })
			_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Compute: "kill"})
			s.pause("crash "+about, 40*time.Second, 2*time.Minute)
			s.crash(about, h)
			return
		}
	}
}

// hasFailedToStart reports whether an instance is in error after a reboot that has ended.
func (s *site) hasFailedToStart(i novasim.InstanceState) bool {
	actions, _ := novasim.Direct{Cloud: s.cloud}.Actions(context.Background(), i.ID)
	return i.VMState == "error" && i.TaskState == "" && len(actions) > 0 && actions[0].Name == "reboot"
}

// haltGuests has a guest shut itself down on each host that is in service with a record, and checks that it stays off.
// Its user then starts it again. Sites at which Nova resumes guests are left out: see self-stop-after-boot in
// docs/reference/known-problems.md.
func (s *site) haltGuests() {
	halted := map[string]string{}
	for _, i := range s.cloud.State().Instances {
		inService := s.recordOfHost(i.Host).Failed > 0 && len(i.GuestsOn) > 0
		if inService && !s.resumes && halted[i.Host] == "" && s.cloud.ShutDown(i.ID) == nil {
			halted[i.Host] = i.ID
			s.halted.Store(i.ID, true)
		}
	}
	if len(halted) == 0 {
		return
	}
	s.locked(func() { s.faults["a guest shuts itself down"]++ })
	time.Sleep(3 * time.Minute)
	for _, h := range s.computes {
		if id := halted[h.name]; id != "" {
			_ = s.cloud.Start(id, "req-user-"+id)
			s.halted.Delete(id)
		}
	}
}

// startNamedInstances has an operator start the instances of a host for which status gives that command.
func (s *site) startNamedInstances(p *siteProcess, host string) {
	response := p.supervisor.Handle(context.Background(), control.Request{Op: control.OpStatus, Instances: true})
	for _, h := range status.Named(response.Hosts, host) {
		for _, i := range h.Instances {
			if !h.NeedsOperator(p.supervisor.Now()) || !strings.Contains(i.Why, "reboot --hard "+i.ID) {
				continue
			}
			if strings.Contains(i.Why, "set --state active "+i.ID) {
				_ = s.cloud.ResetState(i.ID, "active", "")
			}
			s.log("an operator starts %.8s: %v", i.ID, s.cloud.Reboot(i.ID, "req-operator-"+i.ID))
		}
	}
}
