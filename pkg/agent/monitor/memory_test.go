package monitor

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// restarted returns the machine with a new monitor.
func (m machine) restarted() machine {
	m.compute = new(*m.compute)
	m.memory = openMemory(m.memory.directory, m.memory.log)
	return m
}

func TestARestartedMonitorKnowsTheSettingsThatNovaHasRead(t *testing.T) {
	t.Parallel()
	m, edited := newMachine(t), t.TempDir()
	stop := m.startCompute("compute-1", "instances_path = "+m.dir)
	m.mustLook(lookRequest{})
	m.configure("compute-1", "instances_path = "+edited)
	for _, monitor := range []machine{m, m.restarted()} {
		if got := monitor.mustLook(lookRequest{}).Name; got != m.dir {
			t.Errorf("after the edit: got %s, want %s", got, m.dir)
		}
	}

	stop()
	m.startCompute("compute-1", "instances_path = "+edited)
	m = m.restarted()
	if got := m.mustLook(lookRequest{}).Name; got != edited {
		t.Errorf("after nova-compute's restart: got %s, want %s", got, edited)
	}
	if got := len(m.restarted().memory.settings); got != 1 {
		t.Errorf("stored processes: got %d, want 1", got)
	}
}

func TestTheMemoryReadsOnlyASoundFileOfItsOwn(t *testing.T) {
	const stored = `[{"pid":"10","started_ns":20000000,"settings":{"host":"compute-1","kind":"ceph","name":"vms",` +
		`"is_libvirt":true,"ceph_user":"nova","ceph_conf":"/etc/ceph/ceph.conf"},"later":1}]`
	sound := settings{Storage: protocol.Storage{Host: "compute-1", Kind: protocol.Ceph, Name: "vms"},
		IsLibvirt: true, CephUser: "nova", CephConf: "/etc/ceph/ceph.conf"}
	for name, c := range map[string]struct {
		text    string
		mode    os.FileMode
		want    settings
		warning string
	}{
		"the first format":    {stored, 0o600, sound, ""},
		"a truncated one":     {stored[:50], 0o600, settings{}, "unexpected end"},
		"an unknown storage":  {strings.Replace(stored, `"ceph"`, `"tape"`, 1), 0o600, settings{}, "unknown kind"},
		"writable by anybody": {stored, 0o666, settings{}, "only you can write"},
	} {
		m := newMachine(t)
		path, err := m.memory.path()
		must(t, err)
		write(t, path, c.text)
		must(t, os.Chmod(path, c.mode))
		if got, _ := m.restarted().memory.settingsOf(processID{"10", 20 * time.Millisecond}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
		m.expectWarning(c.warning)
	}
}

func TestAMemoryWithoutItsDirectoryServesThisMonitor(t *testing.T) {
	m, id := newMachine(t), processID{pid: "10"}
	write(t, m.memory.directory, "a file")
	m.memory.remember(id, settings{})
	if _, isKnown := m.memory.settingsOf(id); !isKnown {
		t.Error("the process is not known")
	}
	m.expectWarning("for the monitor's next start")
}

// expectWarning requires a line of the log, or an empty log for "".
func (m machine) expectWarning(want string) {
	m.t.Helper()
	var logged error
	if last := m.logged.LastEntry(); last != nil {
		logged = fmt.Errorf("the log has: %s", last.Message)
	}
	expectError(m.t, logged, want)
}
