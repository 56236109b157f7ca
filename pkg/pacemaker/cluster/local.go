package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// SupervisorPresence is the name of the Presence that a supervisor holds in its state_dir.
const SupervisorPresence = "supervisor"

// Presence is a named file lock that a process holds for its lifetime; the kernel releases it however the process
// exits. It guarantees that at most one supervisor runs under a node's name.
type Presence struct{ file *os.File }

// ErrPresent means that another running process holds the presence of that name.
var ErrPresent = errors.New("another nova-evac is running under this name")

// lockSuffix is the suffix of a presence's lock file.
const lockSuffix = ".alive"

// Announce acquires the presence called name in dir, which must exist. It returns ErrPresent if another process
// holds it, even if that process's lock file was deleted.
func Announce(dir, name string) (*Presence, error) {
	path := filepath.Join(dir, name+lockSuffix)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, fmt.Errorf("announce %s: %w", name, err)
	}
	// Held and Local.View lock the file briefly to test it, so retry before concluding that another process holds
	// the presence.
	for range 50 {
		if err = unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil {
			break
		}
		time.Sleep(5 * time.Millisecond)
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("announce %s: %w (%s is locked)", name, ErrPresent, path)
	}
	holders, err := Holders(dir, name)
	if err == nil {
		for _, pid := range holders {
			if pid != os.Getpid() {
				err = fmt.Errorf("%w (process %d holds %s, which was deleted)", ErrPresent, pid, path)
			}
		}
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("announce %s: %w", name, err)
	}
	return &Presence{file}, nil
}

// Holders returns the IDs of the processes that hold the presence called name in dir, even if the lock file or its
// directory was deleted. Only this user's processes count: another user's lock on a file of their own is not a
// presence.
func Holders(dir, name string) ([]int, error) {
	// A lock file is identified by path and file system, since in another container the same path may be on a
	// different file system. A deleted directory was on its parent's file system.
	path, device, err := resolveDir(dir)
	if err != nil {
		return nil, fmt.Errorf("find the process that holds the lock of %s: %w", name, err)
	}
	path = filepath.Join(path, name+lockSuffix)
	processes, err := os.ReadDir("/proc")
	if err != nil {
		return nil, fmt.Errorf("find the process that holds the lock of %s: %w", name, err)
	}
	var pids []int
	for _, process := range processes {
		if pid, err := strconv.Atoi(process.Name()); err == nil && runsAsUs(pid) && holds(pid, path, device) {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

func runsAsUs(pid int) bool {
	var stat unix.Stat_t
	return unix.Stat(fmt.Sprintf("/proc/%d", pid), &stat) == nil && int(stat.Uid) == os.Geteuid()
}

// resolveDir returns the absolute path of dir with symbolic links resolved, and the device of its file system. If
// dir does not exist, both are derived from its nearest existing ancestor.
func resolveDir(dir string) (path string, device uint64, err error) {
	if path, err = filepath.Abs(dir); err != nil {
		return "", 0, err
	}
	rest := ""
	for {
		resolved, err := filepath.EvalSymlinks(path)
		var stat unix.Stat_t
		if err == nil {
			if err = unix.Stat(resolved, &stat); err == nil {
				return filepath.Join(resolved, rest), stat.Dev, nil
			}
		}
		if !errors.Is(err, fs.ErrNotExist) || path == "/" {
			return "", 0, err
		}
		rest = filepath.Join(filepath.Base(path), rest)
		path = filepath.Dir(path)
	}
}

// holds reports whether a process has locked a file, even a deleted one. It avoids /proc/locks, which the kernel
// produces in chunks: if a lock is released between two chunks, another lock can be missed.
func holds(pid int, path string, device uint64) bool {
	links, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil {
		return false
	}
	for _, link := range links {
		target, err := os.Readlink(link)
		if err != nil || strings.TrimSuffix(target, " (deleted)") != path {
			continue
		}
		var stat unix.Stat_t
		info, err := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%s", pid, filepath.Base(link)))
		if err == nil && unix.Stat(link, &stat) == nil && stat.Dev == device && locks(string(info), pid) {
			return true
		}
	}
	return false
}

// locks reports whether a file's proc_pid_fdinfo(5) shows a lock of the process pid:
//
//	lock:	1: FLOCK  ADVISORY  WRITE 4711 fd:00:131 0 EOF
//
// A child that has inherited the file shows its parent's lock, with the parent's pid.
func locks(info string, pid int) bool {
	for line := range strings.Lines(info) {
		if f := strings.Fields(line); len(f) > 5 && f[0] == "lock:" && f[2] == "FLOCK" && f[4] == "WRITE" &&
			f[5] == strconv.Itoa(pid) {
			return true
		}
	}
	return false
}

// Held reports whether a process holds the presence called name in dir. Unlike Holders, it only tests the lock file.
func Held(dir, name string) (bool, error) {
	held, err := locked(filepath.Join(dir, name+lockSuffix))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return held, err
}

// Withdraw releases the presence.
func (p *Presence) Withdraw() error { return p.file.Close() }

// Local stands in for Pacemaker when records are stored in a file. Its members are the running processes on this
// machine that hold a Presence in Dir.
type Local struct{ Dir string }

// View returns the members by testing every lock. A process that has exited appears as an offline, clean node.
func (l Local) View(context.Context) (View, error) {
	// No filepath.Glob: the directory's own name may look like a pattern.
	entries, err := os.ReadDir(l.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return View{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	v := View{Quorum: true, Nodes: map[string]Node{}, Supervisors: map[string]bool{}}
	for _, entry := range entries {
		name, lock := strings.CutSuffix(entry.Name(), lockSuffix)
		if !lock {
			continue
		}
		alive, err := locked(filepath.Join(l.Dir, entry.Name()))
		if err != nil {
			return View{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		v.Nodes[name] = Node{Online: alive}
		v.Supervisors[name] = alive
	}
	return v, nil
}

// Quorum always returns true: the processes of one machine cannot be partitioned.
func (Local) Quorum(context.Context) (bool, error) { return true, nil }

// locked reports whether a process holds an exclusive lock on the file, by trying to take a shared lock.
func locked(path string) (bool, error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	err = unix.Flock(int(file.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return true, nil
	}
	return false, err
}
