package monitor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/pkg/util/mounts"
	"github.com/nova-evac/nova-evac/pkg/util/procstat"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// This file finds nova-compute among the processes. Any user can give a process that name, and the monitor runs a child
// as the process dictates. So it follows only a process that has the rights of that child already.

const (
	computeProgram, computeUser = "nova-compute", "nova"
	// clockTick is the unit of the times in proc_pid_stat(5).
	clockTick = 10 * time.Millisecond
	// forkedWithoutExec is the kernel's flag PF_FORKNOEXEC, among the flags in that file.
	forkedWithoutExec = 0x40
)

var (
	// python matches the names of Python's executable, also after an upgrade has deleted the file.
	python = regexp.MustCompile(`^(platform-)?python[\d.]*( \(deleted\))?$`)
	// pythonFlags matches the interpreter's options that have no argument, as in the first line of a script.
	pythonFlags = regexp.MustCompile(`^-[BEIOPRSbqsu]+$`)
)

// process is a nova-compute. The caller closes it.
type process struct {
	id processID
	// interpreter is the command line before the script's name, and arguments is the rest after it.
	interpreter, arguments []string
	environment            []string
	hostName               string
	user                   syscall.Credential
	// root is its root directory, through which its own mounts are reached. It is nil if that is the monitor's.
	root   *os.File
	mounts mounts.Table
}

// processID tells a process from a later one with the same PID.
type processID struct {
	pid       string
	sinceBoot time.Duration
}

// started returns the start of the process, by today's clock.
func (id processID) started() time.Time {
	var uptime unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime) // it cannot fail for this clock
	return time.Now().Add(id.sinceBoot - time.Duration(uptime.Nano()))
}

// runs reports whether a proc file system still has the process.
func (id processID) runs(proc string) bool {
	r := &procReader{dir: filepath.Join(proc, id.pid)}
	sinceBoot, _ := r.origin()
	return r.err == nil && sinceBoot == id.sinceBoot
}

func (p process) close() {
	if p.root != nil {
		p.root.Close()
	}
}

// errOtherProgram means that a process does not even look like nova-compute.
var errOtherProgram = errors.New("it is another program")

// findProcesses returns each nova-compute in a proc file system. If there is none, the error says why.
func findProcesses(proc string) ([]process, error) {
	entries, err := os.ReadDir(proc)
	if err != nil {
		return nil, err
	}
	var found []process
	whyNone := errors.New("nova-compute does not run")
	for _, entry := range entries {
		dir := filepath.Join(proc, entry.Name())
		if _, err := strconv.Atoi(entry.Name()); err != nil || !runsPython(dir) {
			continue
		}
		p, err := readProcess(dir)
		hasEnded := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH)
		switch {
		case err == nil:
			found = append(found, p)
		case !hasEnded && !errors.Is(err, errOtherProgram):
			whyNone = fmt.Errorf("process %s is not taken for nova-compute: %w", entry.Name(), err)
		}
	}
	if len(found) == 0 {
		return nil, whyNone
	}
	return found, nil
}

// runsPython reports whether a process may be Python. Unlike its command line, the process cannot forge that, and it
// can be read while the process hangs on its storage.
func runsPython(dir string) bool {
	executable, err := os.Readlink(dir + "/exe")
	if errors.Is(err, fs.ErrPermission) { // readProcess is to report that
		name, _ := os.ReadFile(dir + "/comm")
		return string(name) == computeProgram+"\n"
	}
	return python.MatchString(filepath.Base(executable))
}

// readProcess reads a process's directory, and fails unless the process is a nova-compute that the monitor may follow.
func readProcess(dir string) (process, error) {
	// An open directory stays with its process, so a reused PID cannot mix up two.
	held, err := os.Open(dir)
	if err != nil {
		return process{}, err
	}
	defer held.Close()
	r := &procReader{dir: descriptorPath(held)}

	// The rights come first: a process that has them cannot turn into a stranger's program without losing them.
	rights := r.rights()
	sinceBoot, isFork := r.origin()
	if isFork { // it has nova-compute's command line, serves no request, and may have outlived its parent
		return process{}, errOtherProgram
	}
	p := process{id: processID{filepath.Base(dir), sinceBoot}}
	var isCompute bool
	p.interpreter, p.arguments, isCompute = splitCommand(r.list("cmdline"))
	if r.err == nil && !isCompute {
		return process{}, errOtherProgram
	}
	if !python.MatchString(filepath.Base(r.link("exe"))) && r.err == nil {
		return process{}, errOtherProgram
	}
	if err := r.checkRights(rights, ownRights()); err != nil {
		return process{}, err
	}
	p.user, p.environment, p.mounts = rights.credential(), r.list("environ"), mounts.ParseTable(r.text("mountinfo"))
	p.hostName, p.root = r.hostName(p.mounts), r.otherRoot()
	if r.rights() != rights {
		r.fail(errors.New("its user has just changed"))
	}
	if r.err != nil {
		p.close()
		return process{}, r.err
	}
	return p, nil
}

// descriptorPath returns a path to an open file. A child can use it until it calls exec.
func descriptorPath(file *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", file.Fd()) }

// splitCommand splits a command line of the form "PYTHON [FLAGS] DIRECTORY/nova-compute [ARGUMENTS]".
func splitCommand(words []string) (interpreter, arguments []string, isCompute bool) {
	script := 1
	for script < len(words) && pythonFlags.MatchString(words[script]) {
		script++
	}
	if script >= len(words) || filepath.Base(words[script]) != computeProgram {
		return nil, nil, false
	}
	return words[:script], words[script+1:], true
}

// rights are the fields of proc_pid_status(5) that say who a process is.
type rights struct{ uids, gids, groups, capabilities string }

// ownRights returns the monitor's. If they are unreadable, no process has their capabilities.
func ownRights() rights { return (&procReader{dir: "/proc/self"}).rights() }

func (r rights) credential() syscall.Credential {
	return syscall.Credential{Uid: numbers(r.uids)[0], Gid: numbers(r.gids)[0], Groups: numbers(r.groups)}
}

// hasOneUser reports whether the real, effective, saved and file system IDs agree, unlike those of a setuid program.
func (r rights) hasOneUser() bool {
	return len(slices.Compact(numbers(r.uids))) == 1 && len(slices.Compact(numbers(r.gids))) == 1
}

func (r rights) hasCapabilitiesOf(other rights) bool {
	own, ownErr := strconv.ParseUint(r.capabilities, 16, 64)
	others, othersErr := strconv.ParseUint(other.capabilities, 16, 64)
	return ownErr == nil && othersErr == nil && others&^own == 0
}

func numbers(text string) (all []uint32) {
	for word := range strings.FieldsSeq(text) {
		if n, err := strconv.ParseUint(word, 10, 32); err == nil {
			all = append(all, uint32(n))
		}
	}
	return all
}

// procReader reads the files of a process, and keeps the first error.
type procReader struct {
	dir string
	err error
}

func (r *procReader) fail(err error) {
	if ofPath, ok := errors.AsType[*fs.PathError](err); ok { // its path is that of a descriptor
		err = fmt.Errorf("read its %s: %w", filepath.Base(ofPath.Path), ofPath.Err)
	}
	if r.err == nil {
		r.err = err
	}
}

func (r *procReader) text(name string) string {
	text, err := os.ReadFile(r.dir + "/" + name)
	r.fail(err)
	return string(text)
}

func (r *procReader) link(name string) string {
	target, err := os.Readlink(r.dir + "/" + name)
	r.fail(err)
	return target
}

func (r *procReader) list(name string) []string {
	return strings.FieldsFunc(r.text(name), func(c rune) bool { return c == 0 })
}

func (r *procReader) rights() rights {
	fields := map[string]string{}
	for line := range strings.Lines(r.text("status")) {
		key, value, _ := strings.Cut(line, ":")
		fields[key] = strings.TrimSpace(value)
	}
	return rights{fields["Uid"], fields["Gid"], fields["Groups"], fields["CapPrm"]}
}

// origin returns when the process has started, and whether it is a fork that has not called exec.
func (r *procReader) origin() (sinceBoot time.Duration, isFork bool) {
	stat, err := procstat.Read(r.dir)
	r.fail(err)
	return time.Duration(stat.Starttime) * clockTick, stat.Flags&forkedWithoutExec != 0
}

func (r *procReader) sharesNamespace(kind string) bool {
	own, err := os.Readlink("/proc/self/ns/" + kind)
	return errors.Is(err, fs.ErrNotExist) || r.link("ns/"+kind) == own // a kernel may lack that kind
}

// checkRights returns why a child with the process's user and root directory might have more rights than the process.
func (r *procReader) checkRights(theirs, ours rights) error {
	// In a user namespace, anybody can have a root directory with an /etc/passwd of their own.
	isBesideMonitor := r.sharesNamespace("user") && r.sharesNamespace("net")
	switch {
	case r.err != nil:
		return r.err
	case !isBesideMonitor:
		return errors.New("it has another user namespace or network than the monitor")
	case !theirs.hasOneUser():
		return errors.New("it has more than one user or group ID")
	}
	uid := theirs.credential().Uid
	switch {
	case uid == 0 && !theirs.hasCapabilitiesOf(ours): // a child of root keeps those
		return errors.New("it runs as root, with fewer capabilities than the monitor")
	case uid != 0 && int(uid) != os.Geteuid() && !r.isComputeUser(uid):
		return fmt.Errorf("its user %d is neither root, nor %s in its /etc/passwd", uid, computeUser)
	}
	return nil
}

// isComputeUser reports whether a user is Nova's in the process's root directory. A container has its own users.
func (r *procReader) isComputeUser(uid uint32) bool {
	users, _ := safefile.Read(r.dir + "/root/etc/passwd") // without it, nobody is
	for line := range strings.Lines(string(users)) {
		if fields := strings.Split(line, ":"); len(fields) > 2 && fields[0] == computeUser {
			return fields[2] == fmt.Sprint(uid)
		}
	}
	return false
}

// otherRoot opens the process's root directory, unless the monitor has the same one with the same mounts.
func (r *procReader) otherRoot() *os.File {
	if r.sharesNamespace("mnt") && r.link("root") == "/" {
		return nil
	}
	root, err := os.OpenFile(r.dir+"/root", unix.O_PATH|unix.O_DIRECTORY, 0)
	r.fail(err)
	return root
}
