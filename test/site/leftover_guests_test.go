package site

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestRemovalsUnderThePackagedUnit sends requests to the instance monitor of one machine, which has Debian's libvirtd
// and no cluster. Its guests are real, but have no operating system, and so ignore the power button.
func TestRemovalsUnderThePackagedUnit(t *testing.T) {
	runStepsAt(bootImage(t, lab.Options{Deploy: true, Controllers: 1, Remotes: 1}), []step{
		{"a host with a monitor", installLoneMonitor, nil},
		{"a late or misdirected removal is refused", refuseWrongRemovals, nil},
		{"a repeated removal ends one guest", repeatRemoval, nil},
		{"the next monitor finishes a removal", interruptRemoval, nil},
		{"a guest with a block device is left to the manual", keepBlockDevice, nil},
		{"a guest that hangs is kept", keepHungGuest, nil},
		{"a socket that asks for a password", protectSocket, nil},
		{"the playbook forbids removals", forbidRemovals, nil},
	})
}

const (
	guestHost = "compute-1"
	// loneKey stands in for Pacemaker's key.
	loneKey = "the key of a cluster that does not exist"
)

func installLoneMonitor(s *site) {
	s.buildPackages()
	s.novaHosts = []string{guestHost}
	startCloud(s)
	s.run(guestHost, `printf %s '`+loneKey+`' | install -D -m 0400 /dev/stdin /etc/pacemaker/authkey
		# A machine of the lab has no devices, control groups or limits to give away.
		printf '%s\n' 'namespaces = []' 'cgroup_controllers = []' 'remember_owner = 0' 'security_driver = "none"' \
			'max_core = 0' >>/etc/libvirt/qemu.conf
		`+noHang+`apt install --no-install-recommends `+gatePackages+`
		virsh domcapabilities --virttype qemu >/dev/null`)
	s.awaitMonitor()
}

// askGuests sends a request to the monitor of guestHost.
func (s *site) askGuests(request instancemonitor.GuestRequest) (map[string]instancemonitor.Guest, error) {
	s.Helper()
	client := &instancemonitor.Client{KeyFile: filepath.Join(s.TempDir(), "authkey")}
	s.must(os.WriteFile(client.KeyFile, []byte(loneKey), 0o600))
	address, err := s.Forward(s.Context(), net.JoinHostPort(s.Network()+".101", instancemonitor.Port))
	s.must(err)
	return client.AskGuests(s.Context(), address, request)
}

// awaitMonitor waits until the monitor knows its host's name, and reaches libvirt.
func (s *site) awaitMonitor() {
	s.Helper()
	s.await("the monitor to answer", func() error {
		_, err := s.askGuests(instancemonitor.GuestRequest{Host: guestHost})
		return err
	})
}

// realGuest is a domain on guestHost.
type realGuest struct {
	id      string
	created time.Time
}

func (g realGuest) disk() string { return "/var/lib/libvirt/images/" + g.id }

// startGuest defines and starts a guest of the nth instance, as Nova would have so long ago.
func (s *site) startGuest(n int, age time.Duration) realGuest {
	s.Helper()
	g := realGuest{fmt.Sprintf("0a1b2c3d-0000-4000-8000-%012d", n), time.Now().Add(-age).UTC().Truncate(time.Second)}
	s.run(guestHost, fmt.Sprintf(`test -e %[3]s || truncate --size 1M %[3]s
		virsh define /dev/stdin <<<'<domain type="qemu">
			<name>instance-%[4]d</name><uuid>%[1]s</uuid><memory unit="MiB">32</memory>
			<metadata><nova:instance xmlns:nova="http://openstack.org/xmlns/libvirt/nova/1.1">
				<nova:creationTime>%[2]s</nova:creationTime>
			</nova:instance></metadata>
			<os><type>hvm</type></os><features><acpi/></features>
			<devices><disk type="file"><source file="%[3]s"/><target dev="vda"/></disk></devices>
		</domain>'
		virsh start %[1]s`, g.id, g.created.Format(time.DateTime), g.disk(), n))
	return g
}

func (g realGuest) removal() instancemonitor.GuestRequest {
	return instancemonitor.GuestRequest{Host: guestHost, Instances: []string{g.id},
		Remove: map[string]time.Time{g.id: g.created}}
}

// expectRemoval requests a removal, and compares the answer.
func (s *site) expectRemoval(g realGuest, isAccepted bool, refusal instancemonitor.Refusal) {
	s.Helper()
	guests, err := s.askGuests(g.removal())
	s.must(err)
	if got, exists := guests[g.id]; !exists || got.IsBeingRemoved != isAccepted || got.Refusal != refusal {
		s.Fatalf("got %+v, want IsBeingRemoved %v and the refusal %q", guests, isAccepted, refusal)
	}
}

// awaitRemoved waits until libvirt lacks a guest, and requires its disk.
func (s *site) awaitRemoved(g realGuest) {
	s.Helper()
	s.awaitScript("the domain to be gone", guestHost, `all=$(virsh list --all --uuid); [[ $all != *`+g.id+`* ]]`)
	s.run(guestHost, "test -s "+g.disk())
}

func (s *site) expectRunning(guests ...realGuest) {
	s.Helper()
	for _, g := range guests {
		s.run(guestHost, "virsh list --persistent --state-running --uuid | grep "+g.id)
	}
}

// awaitMonitorLog waits until the monitor has logged a pattern so many times.
func (s *site) awaitMonitorLog(pattern string, want int) {
	s.Helper()
	s.awaitScript(fmt.Sprintf("%d lines with %q", want, pattern), guestHost,
		fmt.Sprintf(`journalctl --unit %s | grep -c %q | grep -x %d`, monitorUnit, pattern, want))
}

func refuseWrongRemovals(s *site) {
	young, old := s.startGuest(1, 0), s.startGuest(2, instancemonitor.MaxGuestAge)
	s.expectRemoval(old, false, instancemonitor.TooOld)
	s.expectRemoval(realGuest{young.id, young.created.Add(-time.Second)}, false, "")
	misdirected := young.removal()
	misdirected.Host = "compute-2"
	if _, err := s.askGuests(misdirected); err == nil || !strings.Contains(err.Error(), "the monitor of compute-1") {
		s.Errorf("a request for another host: %v", err)
	}
	s.awaitMonitorLog("refused .*to remove", 3)
	s.awaitMonitorLog("removing a leftover guest", 0)
	s.expectRunning(young, old)
}

func repeatRemoval(s *site) {
	leftover, neighbour := s.startGuest(3, time.Minute), s.startGuest(4, time.Minute)
	s.expectRemoval(leftover, true, "")
	s.expectRemoval(leftover, true, "")
	s.awaitRemoved(leftover)
	rebuilt := s.startGuest(3, 0)
	s.expectRemoval(leftover, false, "")
	s.awaitMonitorLog("removed the guest", 1)
	s.awaitMonitorLog("removing a leftover guest", 1)
	s.awaitMonitorLog("failed to remove", 0)
	s.expectRunning(rebuilt, neighbour)
}

func interruptRemoval(s *site) {
	leftover := s.startGuest(5, 0)
	s.expectRemoval(leftover, true, "")
	s.run(guestHost, "systemctl stop "+monitorUnit)
	s.expectRunning(leftover)
	s.run(guestHost, "virsh destroy "+leftover.id+"; systemctl start "+monitorUnit) // as if it had obeyed meanwhile
	s.awaitMonitor()
	s.expectRemoval(leftover, true, "")
	s.awaitRemoved(leftover)
}

// keepBlockDevice has a guest that is off, because a machine of the lab has no device to give away.
func keepBlockDevice(s *site) {
	withDevice, without := s.startGuest(20, 0), s.startGuest(21, 0)
	s.run(guestHost, fmt.Sprintf(`virsh destroy %s
		virsh attach-device --config %[1]s /dev/stdin \
			<<<'<disk type="block"><source dev="/dev/dm-7"/><target dev="vdb"/></disk>'`, withDevice.id))
	s.expectRemoval(withDevice, false, instancemonitor.BlockDevice)

	page, err := os.ReadFile("../../docs/recovery.md")
	s.must(err)
	loop := regexp.MustCompile(`(?s)while read -r on id; do .*?; done`).Find(page)
	printed := s.run(guestHost, fmt.Sprintf(`ssh() { sh -c "$3"; }
		printf 'there %%s\n' %s %s | %s`, withDevice.id, without.id, loop))
	if !regexp.MustCompile(`there ` + withDevice.id + `: *block .* /dev/dm-7`).MatchString(printed) {
		s.Errorf("the manual's command does not print the device: %s", printed)
	}
	s.awaitRemoved(without)
	s.run(guestHost, "virsh undefine "+withDevice.id) // fails if the manual's command has come first
}

func keepHungGuest(s *site) {
	hung, other := s.startGuest(6, 0), s.startGuest(7, 0)
	const qemu = "$(cat /run/libvirt/qemu/instance-6.pid)"
	s.run(guestHost, "kill -STOP "+qemu+"; systemd-run virsh qemu-monitor-command "+hung.id+" --hmp info status")
	s.await("the monitor to tell the two guests apart", func() error {
		both := instancemonitor.GuestRequest{Host: guestHost, Instances: []string{hung.id, other.id}}
		guests, err := s.askGuests(both)
		isToldApart := guests[hung.id].Refusal == instancemonitor.Busy && guests[other.id].Created.Equal(other.created)
		if err == nil && !isToldApart {
			err = fmt.Errorf("it answers %+v", guests)
		}
		return err
	})
	s.expectRemoval(hung, false, instancemonitor.Busy)
	s.run(guestHost, "kill -CONT "+qemu)
}

func protectSocket(s *site) {
	leftover := s.startGuest(8, 0)
	s.run(guestHost, `echo 'auth_unix_rw = "sasl"' >>/etc/libvirt/libvirtd.conf; systemctl restart libvirtd`)
	s.awaitMonitor()
	s.expectRemoval(leftover, false, instancemonitor.NoAccess)
	s.run(guestHost, `sed -i '$d' /etc/libvirt/libvirtd.conf; systemctl restart libvirtd`)
	s.expectRunning(leftover)
}

// forbidRemovals runs only the monitor's tasks of the playbook install, whose others need a cluster.
func forbidRemovals(s *site) {
	s.run(guestHost, `ansible-galaxy collection install --force nova_evac-ha-*.tar.gz
		echo '[{hosts: localhost, gather_facts: false, tasks: [
			{import_role: {name: nova_evac.ha.site, tasks_from: debs}, when: false},
			{import_role: {name: nova_evac.ha.install, tasks_from: instance_monitor}}]}]' |
			tr -d '\t' >/root/monitor.yml`)
	play := func(options string) (hasRestarted bool) {
		before := s.monitorPID(guestHost)
		s.run(guestHost, "LC_ALL=C.UTF-8 ansible-playbook /root/monitor.yml "+options+" </dev/null 2>&1 | cat\n"+
			"exit ${PIPESTATUS[0]}")
		s.awaitMonitor()
		return s.monitorPID(guestHost) != before
	}
	const forbid = "--extra-vars nova_evac_keep_leftover_guests=yes"
	leftover := s.startGuest(9, 0)
	play(forbid)
	s.expectRemoval(leftover, false, instancemonitor.KeepsGuests)
	if play(forbid) {
		s.Error("a second run has restarted the monitor")
	}
	play("")
	s.expectRemoval(leftover, true, "")
}
