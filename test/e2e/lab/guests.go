package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Where the disks of real guests are: see [Options]. Ceph comes with the real Cinder.
const (
	LocalDisks  = "local"
	SharedDisks = "shared"
	Ceph        = "ceph"
)

// Hypervisors are the compute hosts of a lab with real guests.
var Hypervisors = []string{"compute-1", "compute-2", "compute-3"}

// AnyHost lets the scheduler choose, in [Lab.BootGuests].
const AnyHost = "any"

// Guest is an instance with a real guest.
type Guest struct {
	ID, Name      string
	Volume        string // the id of the volume from which it boots, if any
	Address, Port string // in a lab with OVN
}

// Disk is what a guest has written to its disk.
type Disk struct {
	ID    string // of the instance, or of its volume
	Store string // a pool of Ceph, "shared", or the host that has it
	Boots []Boot // oldest first
	// TwoWriters reports whether a guest wrote to the disk after a later one had begun to.
	TwoWriters bool `json:"two_writers"`
}

// Boot is one run of a guest. The guest's clock is up to two seconds behind.
type Boot struct {
	Host        string
	First, Last UnixTime // its first and its latest write
	Errors      int      // writes that failed before the latest one
}

// UnixTime is a time that JSON has as seconds since 1970.
type UnixTime struct{ time.Time }

// UnmarshalJSON implements [json.Unmarshaler].
func (t *UnixTime) UnmarshalJSON(data []byte) error {
	seconds, err := strconv.ParseInt(string(data), 10, 64)
	t.Time = time.Unix(seconds, 0)
	return err
}

// upGuests replaces the fake hypervisors of a lab that has just come up.
func (l *Lab) upGuests(ctx context.Context, o Options) error {
	args := []string{o.Guests}
	if o.OVN {
		args = append(args, "ovn")
	}
	_, err := l.run(ctx, upTimeout, unix.SIGTERM, "guests/up.sh", args...)
	return err
}

// BootGuests boots real guests on a host, and waits until Nova has them ACTIVE. A guest whose name
// begins with "volume" boots from a volume.
func (l *Lab) BootGuests(ctx context.Context, host string, names ...string) ([]Guest, error) {
	return guestsJSON[Guest](ctx, l, append([]string{"boot", host}, names...)...)
}

// GuestDisks reads all disks from outside, without a lock, and without asking Nova or a hypervisor.
func (l *Lab) GuestDisks(ctx context.Context) ([]Disk, error) {
	return guestsJSON[Disk](ctx, l, "disks")
}

func guestsJSON[T any](ctx context.Context, l *Lab, args ...string) (all []T, err error) {
	out, err := l.guests(ctx, "guest.sh", args...)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(out), &all); err != nil {
		return nil, fmt.Errorf("guest.sh %s printed %q: %w", args[0], out, err)
	}
	return all, nil
}

// Ping sends one ping to a guest, and fails if no answer comes within a second.
func (l *Lab) Ping(ctx context.Context, g Guest) error {
	_, err := l.Operator(ctx, "ping", "-q", "-c1", "-W1", g.Address)
	return err
}

// Operator runs a command beside the cloud, where openstack and nova-manage work as the administrator.
func (l *Lab) Operator(ctx context.Context, args ...string) (string, error) {
	return l.guests(ctx, "guest.sh", append([]string{"run"}, args...)...)
}

// OnHypervisor runs a command, such as virsh or nova-manage, on a host with real guests.
func (l *Lab) OnHypervisor(ctx context.Context, host string, args ...string) (string, error) {
	return l.guests(ctx, "host.sh", append([]string{"exec", host}, args...)...)
}

// Unmount takes the directory of [SharedDisks] from a host, which goes on with one of its own, also after a boot.
func (l *Lab) Unmount(ctx context.Context, host string) error {
	_, err := l.guests(ctx, "host.sh", "unmount", host)
	return err
}

// Mount undoes [Lab.Unmount].
func (l *Lab) Mount(ctx context.Context, host string) error {
	_, err := l.guests(ctx, "host.sh", "mount", host)
	return err
}

// Running lists the instances whose guests libvirt runs on a host.
func (l *Lab) Running(ctx context.Context, host string) ([]string, error) {
	out, err := l.OnHypervisor(ctx, host, "virsh", "list", "--uuid")
	return strings.Fields(out), err
}

// Image has Glance "delete" or "restore" the image of the real guests.
func (l *Lab) Image(ctx context.Context, action string) error {
	_, err := l.guests(ctx, "guest.sh", "image", action)
	return err
}

// CinderVolume has the real Cinder's only cinder-volume "kill"ed, or "start" again.
func (l *Lab) CinderVolume(ctx context.Context, action string) error {
	_, err := l.guests(ctx, "cinder.sh", action)
	return err
}

// Ceph runs guests/ceph.sh, which describes the arguments.
func (l *Lab) Ceph(ctx context.Context, args ...string) (string, error) {
	return l.guests(ctx, "ceph.sh", args...)
}

func (l *Lab) guests(ctx context.Context, script string, args ...string) (string, error) {
	return l.run(ctx, longTimeout, unix.SIGTERM, "guests/"+script, args...)
}
