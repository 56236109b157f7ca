package monitor

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// ample is a limit that no test means to reach.
const ample = time.Minute

func instance(n int) string { return fmt.Sprintf("0a1b2c3d-0000-4000-8000-%012d", n) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t testing.TB, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("error: got %v, want %q", err, want)
	}
}

// interpreter is Python itself, and no script that wraps it.
var interpreter = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("python3", "-c", "import sys; print(sys.executable, end='')").Output()
})

// machine has a /proc with only the processes that the test has started.
type machine struct {
	*compute
	t      *testing.T
	dir    string
	logged *logtest.Hook
	// environment is added to that of the processes.
	environment []string
}

func newMachine(t *testing.T) machine {
	logger, logged := logtest.NewNullLogger()
	log := logrus.NewEntry(logger)
	c := &compute{proc: t.TempDir(), memory: openMemory(t.TempDir()+"/memory", log), log: log}
	m := machine{compute: c, t: t, dir: t.TempDir(), logged: logged}
	m.hasBuilt()
	return m
}

// start runs a Python script that only waits, and returns a function that ends it.
func (m machine) start(script string, arguments ...string) (stop func()) {
	return m.startAfter("", script, arguments...)
}

// startAfter is start for a script that first runs some statements. They may set pid to another process to be listed.
func (m machine) startAfter(statements, script string, arguments ...string) (stop func()) {
	python, err := interpreter()
	must(m.t, err)
	modules, err := filepath.Abs("testdata/python")
	must(m.t, err)
	write(m.t, m.dir+"/"+script,
		"import os, sys\npid = os.getpid()\n"+statements+"\nprint(pid, flush=True)\nsys.stdin.read()\n")
	daemon := exec.Command(string(python), append([]string{"-S", m.dir + "/" + script}, arguments...)...)
	daemon.Env = append([]string{"PYTHONPATH=" + modules, "WHOSE=nova"}, m.environment...)
	stdin, _ := daemon.StdinPipe()
	stdout, _ := daemon.StdoutPipe()
	must(m.t, daemon.Start())
	stop = sync.OnceFunc(func() { must(m.t, errors.Join(stdin.Close(), daemon.Wait())) })
	m.t.Cleanup(stop)
	var pid string
	_, err = fmt.Fscanln(stdout, &pid)
	must(m.t, err)
	must(m.t, os.Symlink("/proc/"+pid, m.proc+"/"+pid))
	return stop
}

func (m machine) configure(host, rest string) (path string) {
	path = m.dir + "/" + host + ".conf"
	write(m.t, path, "[DEFAULT]\ncompute_driver = libvirt.LibvirtDriver\nhost = "+host+"\n"+rest+"\n")
	return path
}

func (m machine) startCompute(host, rest string) (stop func()) {
	return m.start(computeProgram, "--log-file", "nova.log", "--config-file="+m.configure(host, rest))
}

func (m machine) mustLook(request lookRequest) view {
	m.t.Helper()
	v, err := m.look(m.t.Context(), ample, request)
	must(m.t, err)
	return v
}

func (m machine) expectError(want string) {
	m.t.Helper()
	_, err := m.look(m.t.Context(), ample, lookRequest{})
	expectError(m.t, err, want)
}

func TestHostsFindTheDisksAndMarksOfTheStorageThatTheyShare(t *testing.T) {
	for kind, storage := range map[protocol.StorageKind]struct {
		conf, disk string
		damaged    []string
	}{
		protocol.Files: {"state_path = %s", "instances/%s/%s",
			[]string{"instances/.nova-evac-marks/compute-8@soon", "instances/.nova-evac-marks/a b@5"}},
		protocol.Ceph: {
			"[libvirt]\nimages_type = rbd\nimages_rbd_pool = vms\nrbd_user = nova\nimages_rbd_ceph_conf = %s",
			"vms/rbd_directory/name_%s_%s", []string{"vms/nova-evac.marks/compute-0"}},
	} {
		t.Run(string(kind), func(t *testing.T) {
			shared, other := t.TempDir(), t.TempDir()
			var all []string
			for n, disk := range []string{"disk", "disk.eph0", "disk.local", "disk.swap", "disk.config"} {
				write(t, shared+"/"+fmt.Sprintf(storage.disk, instance(n), disk), "")
				all = append(all, instance(n))
			}
			write(t, other+"/"+fmt.Sprintf(storage.disk, instance(9), "disk"), "")
			for _, path := range storage.damaged {
				write(t, shared+"/"+path, "\xff")
			}
			source, peer, stranger := newMachine(t), newMachine(t), newMachine(t)
			source.startCompute("compute-1", fmt.Sprintf(storage.conf, shared))
			peer.startCompute("compute-2", fmt.Sprintf(storage.conf, shared))
			stranger.startCompute("compute-3", fmt.Sprintf(storage.conf, other))
			source.mustLook(lookRequest{Write: 2000})
			source.mustLook(lookRequest{Write: 1000}) // its clock was set back

			q := protocol.DiskQuestion{Source: "compute-1", Instances: append(all, instance(7))}
			got := peer.mustLook(lookRequest{Instances: q.Instances, Write: 3000})
			want := protocol.DiskAnswer{Storage: protocol.Storage{Host: "compute-2", Kind: kind, Name: got.Name},
				Mark:  time.Unix(1000, 0).UTC(),
				Found: all[:3]}
			if !reflect.DeepEqual(got.answer(q), want) || len(got.marks) != 2 {
				t.Errorf("the peer: got %+v with the marks %v, want %+v", got.answer(q), got.marks, want)
			}
			if got := stranger.mustLook(lookRequest{Instances: all}).answer(q); !got.Mark.IsZero() || got.Found != nil {
				t.Errorf("a host with another storage: got %+v", got)
			}
			for n, isSilent := range []bool{true, true, false, true} {
				written := time.Unix(int64(1001+n), 0).UTC()
				source.mustLook(lookRequest{Write: written.Unix(), InSilence: isSilent})
				got := peer.mustLook(lookRequest{})
				if answer := got.answer(q); answer.MarkInSilence != isSilent || answer.Mark != written || len(got.marks) != 2 {
					t.Errorf("a mark with InSilence=%t: got %+v with the marks %v", isSilent, answer, got.marks)
				}
			}
			retired := []string{"compute-1", "compute-2", "compute-9"}
			left := peer.mustLook(lookRequest{Write: 4000, Retired: retired}).marks
			if !maps.Equal(left, map[string]time.Time{"compute-2": time.Unix(4000, 0).UTC()}) {
				t.Errorf("marks after a retirement: got %v, want only the writer's", left)
			}
			if left, _ := filepath.Glob(shared + "/*/*marks/.silent.*"); left != nil {
				t.Errorf("a retirement has left %v", left)
			}
		})
	}
}

func TestADirectoryThatCannotBeReadIsNeitherYesNorNo(t *testing.T) {
	m, q := newMachine(t), protocol.DiskQuestion{Instances: []string{instance(1), instance(2)}}
	write(t, m.dir+"/"+instance(1)+"/disk", "")
	must(t, os.Symlink(instance(2), m.dir+"/"+instance(2))) // unlike a mode, a loop also stops root
	m.startCompute("compute-1", "instances_path = "+m.dir)
	got := m.mustLook(lookRequest{Instances: q.Instances}).answer(q)
	if !slices.Equal(got.Found, q.Instances[:1]) || !slices.Equal(got.Unknown, q.Instances[1:]) {
		t.Errorf("got %+v", got)
	}
}

func TestLVMIsNeverShared(t *testing.T) {
	m := newMachine(t)
	write(t, m.dir+"/"+instance(1)+"/disk", "")
	m.startCompute("compute-1", "instances_path = "+m.dir+"\n[libvirt]\nimages_type = lvm\nimages_volume_group = vg")
	got := m.mustLook(lookRequest{Instances: []string{instance(1)}, Write: 1000})
	if got.Storage != (protocol.Storage{Host: "compute-1", Kind: protocol.LVM, Name: "vg"}) ||
		len(got.isFound)+len(got.marks) > 0 {
		t.Errorf("got %+v, the disks %v and the marks %v", got.Storage, got.isFound, got.marks)
	}
}

func TestOnlyASingleNovaComputeForLibvirtIsFollowed(t *testing.T) {
	m := newMachine(t)
	m.start("tail", computeProgram)
	m.expectError("nova-compute does not run")
	write(t, m.dir+"/ironic/nova.conf", "[DEFAULT]\ncompute_driver = ironic.IronicDriver\n")
	m.start(computeProgram, "--config-dir", m.dir+"/ironic")
	m.expectError("no nova-compute with libvirt's driver runs")
	stop := m.startCompute("compute-1", "instances_path = "+m.dir)
	m.expectError("")
	m.startCompute("compute-2", "instances_path = "+m.dir)
	m.expectError("2 processes")
	stop()
	if got := m.mustLook(lookRequest{}).Host; got != "compute-2" {
		t.Errorf("the host: got %s, want compute-2", got)
	}
}

func TestAForkIsNoNovaComputeEvenWithoutItsParent(t *testing.T) {
	m := newMachine(t)
	m.startAfter("if os.fork(): os._exit(0)\npid = os.getpid()", computeProgram,
		"--config-file", m.configure("old", "instances_path = "+m.dir))
	m.expectError("nova-compute does not run")
	m.startCompute("compute-1", "instances_path = "+m.dir)
	if got := m.mustLook(lookRequest{}).Host; got != "compute-1" {
		t.Errorf("the host: got %s, want compute-1", got)
	}
}

func TestEachNovaComputeIsNewOnce(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	got := []bool{m.hasNewProcess()}
	stop := m.startCompute("compute-1", "")
	got = append(got, m.hasNewProcess(), m.hasNewProcess())
	stop()
	m.startCompute("compute-1", "")
	got = append(got, m.hasNewProcess(), m.hasNewProcess())
	if want := []bool{false, true, false, true, false}; !slices.Equal(got, want) {
		t.Errorf("before a start, after it, and after a restart: got %v, want %v", got, want)
	}
}

func TestAConfigurationThatCannotBeFollowedGivesNoAnswer(t *testing.T) {
	for conf, want := range map[string]string{
		"instances_path = /no/such/directory": "look at /no/such/directory: No such file or directory",
		"instances_path = tmp":                "relative path",
		"[libvirt]\nimages_type = rbd":        "permission denied",
		"password hunter2":                    "compute-1.conf is malformed",
	} {
		m := newMachine(t)
		m.startCompute("compute-1", conf)
		m.expectError(want)
	}
	m := newMachine(t)
	stop := m.start(computeProgram, "--config-file", "etc/nova/nova.conf")
	m.expectError("relative path")
	stop()
	m.startCompute("-compute", "instances_path = "+m.dir)
	m.expectError("no host name")
}

func (m machine) onlyProcess() process {
	m.startCompute("compute-1", "")
	all, err := findProcesses(m.proc)
	must(m.t, err)
	return all[0]
}

func TestAChildHasNovasEnvironmentAndCanGainNothing(t *testing.T) {
	t.Setenv("OF_THE_MONITOR", "yes")
	p := newMachine(t).onlyProcess()
	const script = `import json, os
json.dump({"has Nova's variables": os.environ["WHOSE"] == "nova", "lacks ours": "OF_THE_MONITOR" not in os.environ,
    "has Nova's flags": sys.flags.no_site == 1, "ignores the working directory": "" not in sys.path,
    "has no_new_privs": "NoNewPrivs:\t1" in open("/proc/self/status").read()}, sys.stdout)`
	var facts map[string]bool
	must(t, p.run(t.Context(), script, ample, nil, &facts))
	for fact, holds := range facts {
		if !holds {
			t.Errorf("it is false that the child %s", fact)
		}
	}
	if age := time.Since(p.id.started()); age < 0 || age > ample {
		t.Errorf("the process has started %v ago", age)
	}
}

// The monitor cannot kill a child of another user.
func TestAChildEndsItself(t *testing.T) {
	p := newMachine(t).onlyProcess()
	var seconds int
	must(t, p.run(t.Context(), "print(signal.alarm(0))", ample, nil, &seconds))
	if seconds == 0 {
		t.Error("the child has set no alarm")
	}
	if err := p.run(t.Context(), "signal.raise_signal(signal.SIGALRM)", ample, nil, nil); err != errTimeout {
		t.Errorf("after the alarm: got %v, want %v", err, errTimeout)
	}
}
