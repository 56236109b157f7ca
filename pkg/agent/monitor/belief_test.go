package monitor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

const needsRestart = "compute-1.conf has changed since nova-compute started"

// outlastStart is Python that returns when a write no longer passes for one before the start of its process.
var outlastStart = fmt.Sprintf("import time\ntime.sleep(%f)\n", (startPrecision + 2*clockTick).Seconds())

// startBeforeEdit starts a nova-compute whose file gets these settings afterwards.
func (m machine) startBeforeEdit(edited string) {
	m.startAfter(outlastStart, computeProgram, "--config-file", m.configure("compute-1", ""))
	m.configure("compute-1", edited)
}

func (m machine) hasBuilt(disks ...guestDisk) {
	m.disksBuiltBy = func(context.Context, processID) ([]guestDisk, error) {
		return append([]guestDisk{}, disks...),
			nil
	}
}

func TestWhichChangesPrecedeNovasReading(t *testing.T) {
	started := time.Unix(1000, 0)
	at := func(seconds int64) int64 { return started.UnixNano() + seconds*int64(time.Second) }
	kolla := func(changed, written, copied int64) change {
		return change{At: changed, WrittenAt: written, IsUnderKolla: true, KollaCopiedAt: copied}
	}
	for name, c := range map[string]struct {
		change
		want bool
	}{
		"an older file":                    {change{At: at(-1), WrittenAt: at(-1)}, true},
		"an edit in the first second":      {change{At: at(1), WrittenAt: at(1)}, false},
		"an older file that is put there":  {change{At: at(20), WrittenAt: at(-99)}, false},
		"Kolla's copy":                     {kolla(at(3), at(3), at(4)), true},
		"Kolla's permissions":              {kolla(at(60), at(3), at(4)), true},
		"Kolla's only copy, long ago":      {kolla(at(-99), at(-99), at(-98)), true},
		"a Kolla that leaves no sign":      {kolla(at(3), at(3), 0), true},
		"an edit of Kolla's copy":          {kolla(at(20), at(20), at(4)), false},
		"Kolla's copy, run again later on": {kolla(at(61), at(61), at(62)), false},
	} {
		if got := c.precedesNova(started); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestKollasCopyAfterTheStartOfItsScriptIsBelieved(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.environment = []string{"KOLLA_CONFIG_STRATEGY=COPY_ALWAYS"}
	m.startBeforeEdit("instances_path = " + m.dir)
	m.expectError("")
}

func TestALinkThatNowLeadsToAnOlderFileIsAChange(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	older, link := m.configure("older", "instances_path = "+m.dir), m.dir+"/compute-1.conf"
	m.startAfter(outlastStart, computeProgram, "--config-file", link)
	must(t, os.Symlink(older, link))
	m.expectError(needsRestart)
}

func TestANewerFileIsBelievedOnceAGuestHasADiskInItsDirectory(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.startBeforeEdit("instances_path = " + m.dir + "/")
	m.disksBuiltBy = func(context.Context, processID) ([]guestDisk, error) { return nil, errors.New("no socket") }
	m.expectError(needsRestart)
	m.hasBuilt(guestDisk{kind: protocol.Files, place: m.dir + "/local"}, guestDisk{kind: protocol.LVM, place: m.dir})
	m.expectError(needsRestart)
	if _, err := os.Stat(m.memory.directory); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("settings that are refused have been stored: %v", err)
	}
	m.hasBuilt(guestDisk{kind: protocol.Files, place: m.dir})
	m.expectError("")
	m.hasBuilt()
	m.restarted().expectError("")
}

func TestAPoolOfTheSameNameInAnotherClusterConfirmsNothing(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	must(t, os.Mkdir(m.dir+"/vms", 0o700))
	m.startBeforeEdit("[libvirt]\nimages_type = rbd\nimages_rbd_pool = vms\nrbd_user = nova\n" +
		"images_rbd_ceph_conf = " + m.dir)
	m.hasBuilt(guestDisk{protocol.Ceph, "vms", []string{"192.0.2.9:6789"}})
	m.expectError(needsRestart)
	m.hasBuilt(guestDisk{protocol.Ceph, "vms", []string{"192.0.2.9:6789", "[2001:db8::2]:6789"}})
	m.expectError("")
}

func TestOnlyAGuestThatThisNovaComputeHasDefinedAndBootedCounts(t *testing.T) {
	const boots = "qemu-system-x86_64\x00-uuid\x00a\x00"
	nova := processID{sinceBoot: time.Hour}
	for name, c := range map[string]struct {
		command          string
		defined, started time.Duration // after nova-compute's start
		want             bool
	}{
		"built by it":                     {boots, time.Minute, 2 * time.Minute, true},
		"built by an earlier one":         {boots, -2 * time.Minute, -time.Minute, false},
		"started by virsh":                {boots, -time.Minute, time.Minute, false},
		"started by virsh, then a port":   {boots, 2 * time.Minute, time.Minute, false},
		"built elsewhere, and moved here": {boots + "-incoming\x00defer\x00", time.Minute, 2 * time.Minute, false},
		"another process with that PID":   {"sshd\x00", time.Minute, 2 * time.Minute, false},
	} {
		proc := t.TempDir()
		write(t, proc+"/guest.pid", "10")
		write(t, proc+"/10/cmdline", c.command)
		write(t, proc+"/10/stat", fmt.Sprintf("10 (qemu) S%s %d%s", strings.Repeat(" 1", 18),
			(nova.sinceBoot+c.started)/clockTick, strings.Repeat(" 1", 30)))
		guest, err := readQEMU(proc, proc+"/guest.pid")
		must(t, err)
		definition := `<domain><metadata><n:instance xmlns:n="` + novaNamespace + `1.1"><n:creationTime>` +
			nova.started().Add(c.defined).UTC().Format(time.DateTime) +
			`</n:creationTime></n:instance></metadata></domain>`
		if got := guest.hasBootedAfter(nova) && guest.isDefinedBy(nova, definition); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyNovasOwnDisksShowItsStorage(t *testing.T) {
	for source, want := range map[string][]guestDisk{
		`<source file='/srv//nova/ID/disk'/>`:     {{kind: protocol.Files, place: "/srv/nova"}},
		`<source file='/srv/nova/ID/disk.eph0'/>`: {{kind: protocol.Files, place: "/srv/nova"}},
		`<source dev='/dev/nova-vg/ID_disk'/>`:    {{kind: protocol.LVM, place: "nova-vg"}},
		`<source protocol='rbd' name='vms/ID_disk'><host name='2001:db8::2' port='6789'/></source>`: {
			{protocol.Ceph, "vms", []string{"[2001:db8::2]:6789"}}},

		`<source file='/srv/nova/ID/disk.config'/>`:                       nil,
		`<source file='/srv/nova/other/disk'/>`:                           nil,
		`<source protocol='rbd' name='vms/volume-1'/>`:                    nil,
		`<backingStore><source file='/srv/nova/ID/disk'/></backingStore>`: nil,
	} {
		definition := "<domain><devices><disk>" + strings.ReplaceAll(source, "ID",
			instance(1)) + "</disk></devices></domain>"
		if got := disksOf(instance(1), definition); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", source, got, want)
		}
	}
}
