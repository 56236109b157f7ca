package monitor

import (
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/pkg/util/mounts"
)

// This file finds the host name that nova-compute has, and that Nova uses unless nova.conf sets another. A container
// keeps the name that the machine had at its creation, and a child of the monitor would see the machine's present one.

// hostNameFile is mounted into each container by Docker and by Podman.
const hostNameFile = "/etc/hostname"

// hostName returns the process's host name. table has its mounts.
func (r *procReader) hostName(table mounts.Table) string {
	if !r.sharesNamespace("uts") {
		if name, err := hostNameIn(r.dir + "/ns/uts"); err == nil {
			return name
		}
		if _, isOfEngine := table.At(hostNameFile); isOfEngine { // an image's own file has the name of its builder
			return strings.TrimSpace(r.text("root" + hostNameFile))
		}
	}
	name, err := os.Hostname()
	r.fail(err)
	return name
}

// hostNameIn asks the kernel for the host name in a UTS namespace. That takes CAP_SYS_ADMIN, which the packaged unit
// withholds.
func hostNameIn(namespace string) (name string, err error) {
	own, err := os.Open("/proc/thread-self/ns/uts")
	if err != nil {
		return "", err
	}
	defer own.Close()
	other, err := os.Open(namespace)
	if err != nil {
		return "", err
	}
	defer other.Close()

	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // unless the thread gets back to its own namespace, it ends with this goroutine
		if err = unix.Setns(int(other.Fd()), unix.CLONE_NEWUTS); err != nil {
			runtime.UnlockOSThread()
			return
		}
		name, err = os.Hostname()
		if unix.Setns(int(own.Fd()), unix.CLONE_NEWUTS) == nil {
			runtime.UnlockOSThread()
		}
	}()
	<-done
	return name, err
}
