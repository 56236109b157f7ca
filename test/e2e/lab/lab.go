// Package lab drives the lab under test/lab from Go tests: a real Pacemaker cluster
// of three controllers and three remote nodes in network namespaces, and a cloud that
// it can reach, simulated (novasim) or a real Nova, on fake hypervisors or with real guests.
//
// It needs root and the packages that test/lab/install.sh installs. As for the
// scripts, NOVA_EVAC_LAB names the lab and NOVA_EVAC_NET is its network. One with a real
// Nova has "_nova" after its name and the next network, so that it can be up
// beside one with novasim. One with real guests has "_virt" there, or "_ceph".
package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The clouds that a lab can have.
const (
	Novasim = "novasim"
	Nova    = "nova"
	None    = "none"
)

// User, Password and Project are what every cloud of a lab accepts.
const (
	User     = "admin"
	Password = "secret"
	Project  = "admin"
)

// How long the scripts may take. The scripts have limits of their own, whose errors say
// more. These are for the case that such a limit fails.
const (
	upTimeout    = 15 * time.Minute // a first real Nova on a busy machine
	longTimeout  = 6 * time.Minute
	shortTimeout = 4 * time.Minute
)

// Options say what lab to bring up.
type Options struct {
	Cloud  string // Novasim if empty
	Config string // path of a crmsh configuration to load; @NET@ and @AUTH_URL@ in it are replaced
	// Controllers is how many controllers there are, 3 if 0. [Controllers] names only the first three.
	Controllers int
	// Remotes is how many remote nodes there are, 3 if 0. The cloud has one compute host more.
	Remotes int
	// Brokers is how many nodes the real Nova's RabbitMQ has, 1 if 0. With 3 its queues are quorum queues.
	Brokers int
	// ControlPlane runs the real Nova's control plane on the controllers, so that it dies with them: Separate or
	// Hyperconverged. The cluster gets the recommended configuration, and takes no Config.
	ControlPlane string
	// OldMessaging gives that control plane's oslo.messaging the fault of 14.0.0, which retries a dead broker for ever.
	OldMessaging bool
	// Monitors gives that control plane's fake hypervisors a shared pool and instance monitors. In another lab it only
	// builds the monitor.
	Monitors bool
	// Clock is by how much the real Nova's own clock is ahead, in whole seconds.
	Clock time.Duration
	// Report is how often the real Nova's nova-computes report, in whole seconds. If 0 it is every two
	// seconds: most tests wait for that.
	Report time.Duration
	// BrokerHeartbeat is the heartbeat of the real Nova's connections to RabbitMQ, in whole seconds. If 0 it is a minute.
	BrokerHeartbeat time.Duration
	// DefaultToken gives corosync its default token timeout for three nodes, which is longer than the lab's.
	DefaultToken bool
	// Meter has the real Nova count its work, and turns its periodic tasks off: see [Lab.Work].
	Meter bool
	// LogsNotifications has the real Nova write all its notifications to its logs: see [Lab.Notifications].
	LogsNotifications bool
	// CloudOnly leaves out all nodes. Such a lab can be up beside another one with a real Nova.
	CloudOnly bool
	// Guests gives the real Nova real guests on libvirt, and says where their disks are: LocalDisks, SharedDisks
	// or Ceph. There is no compute-4 then.
	Guests string
	// OVN gives real guests a network, of the real Neutron.
	OVN bool
	// IPMI gives each node a BMC that the real fence_ipmilan can use: see [ExampleWithIPMI].
	IPMI bool
	// Systemd makes the nodes Debian 13 machines that boot with systemd, and have no cluster software yet.
	Systemd bool
	// Suite replaces Debian 13 by another release, such as bookworm.
	Suite string
	// Deploy gives those machines Ansible, Podman and a container image with Pacemaker.
	Deploy bool
	// Keep leaves the lab up when this process ends, and uses a lab that is already up as it is.
	// With Systemd, Up refuses a lab that is up without it.
	Keep bool
}

// Kind is what a lab with these options has after its name. Labs of different kinds can be up together.
func (o Options) Kind() string {
	switch {
	case o.Cloud != Nova:
		return ""
	case o.CloudOnly:
		return "_only"
	case o.Guests == Ceph:
		return "_ceph"
	case o.Guests != "":
		return "_virt"
	}
	return "_nova"
}

// Lab is a lab that is up.
type Lab struct {
	dir   string // of the scripts
	name  string
	net   string
	cloud string
	plane bool // it has [Options.ControlPlane]
	env   []string
	http  *http.Client

	operator operator
}

// Up brings a lab up and waits until all of its configuration runs. The lab goes down
// with Down, or by itself when this process ends, in whatever way. A lab of the same
// name that no living process owns is replaced.
func Up(ctx context.Context, o Options) (*Lab, error) {
	dir, err := scripts()
	if err != nil {
		return nil, err
	}
	l := &Lab{dir: dir, name: getenv("NOVA_EVAC_LAB", "nevac"), net: getenv("NOVA_EVAC_NET", "10.77.0"), cloud: o.Cloud}
	switch l.cloud {
	case "":
		l.cloud = Novasim
	case Nova:
		l.name += o.Kind()
		l.plane = o.ControlPlane != ""
		if l.net, err = networkAfter(l.net); err != nil {
			return nil, err
		}
	}
	l.http = &http.Client{
		Transport: &http.Transport{DialContext: l.dial, MaxIdleConnsPerHost: 4, IdleConnTimeout: 10 * time.Second},
		Timeout:   2 * time.Minute,
	}
	if o.DefaultToken {
		l.env = append(l.env, "NOVA_EVAC_TOKEN=3650")
	}
	if o.LogsNotifications {
		l.env = append(l.env, "NOTIFICATION_DRIVER=log")
	}
	if o.Meter {
		l.env = append(l.env, "LAB_METER="+l.meters())
	}
	args := []string{"--cloud", l.cloud}
	if !o.Keep {
		args = append(args, "--owner", strconv.Itoa(os.Getpid()))
	} else if _, err := l.Nodes(); err == nil {
		if o.Systemd && !l.hasSystemd() {
			return nil, fmt.Errorf("lab %s: %w; end it with test/lab/down.sh, or choose another name with NOVA_EVAC_LAB",
				l.name, errNotASite)
		}
		return l, nil
	}
	if o.Systemd {
		args = append(args, "--systemd")
	}
	if o.Deploy {
		args = append(args, "--deploy")
	}
	if o.Suite != "" {
		args = append(args, "--suite", o.Suite)
	}
	if o.ControlPlane != "" {
		args = append(args, "--control-plane", o.ControlPlane)
	}
	if o.OldMessaging {
		args = append(args, "--old-messaging")
	}
	if o.Monitors {
		args = append(args, "--monitors")
	}
	if o.CloudOnly {
		args = append(args, "--cloud-only")
	}
	if o.IPMI {
		args = append(args, "--ipmi")
	}
	if o.Config != "" {
		config, err := filepath.Abs(o.Config)
		if err != nil {
			return nil, err
		}
		args = append(args, "--config", config)
	}
	if o.Controllers != 0 {
		args = append(args, "--controllers", strconv.Itoa(o.Controllers))
	}
	if o.Remotes != 0 {
		args = append(args, "--remotes", strconv.Itoa(o.Remotes))
	}
	if o.Brokers != 0 {
		args = append(args, "--brokers", strconv.Itoa(o.Brokers))
	}
	if o.Clock != 0 {
		args = append(args, "--clock", strconv.Itoa(int(o.Clock/time.Second)))
	}
	if o.Report != 0 {
		l.env = append(l.env, "REPORT_INTERVAL="+strconv.Itoa(int(o.Report/time.Second)))
	}
	if o.BrokerHeartbeat != 0 {
		l.env = append(l.env, "BROKER_HEARTBEAT="+strconv.Itoa(int(o.BrokerHeartbeat/time.Second)))
	}
	if _, err := l.run(ctx, upTimeout, unix.SIGTERM, "up.sh", args...); err != nil {
		return nil, err
	}
	if o.Guests != "" {
		if err := l.upGuests(ctx, o); err != nil {
			return nil, errors.Join(err, l.Down())
		}
	}
	return l, nil
}

// errNotASite protects this machine: the tests of a site install and remove packages on the nodes.
var errNotASite = errors.New("it is up without --systemd, so its nodes share this machine's root file system")

// hasSystemd is has_systemd of cluster/lib.sh. Only then does exec.sh enter a root of the node's own.
func (l *Lab) hasSystemd() bool {
	_, err := os.Readlink(filepath.Join("/tmp/nova-evac-lab-"+l.name, "image"))
	return err == nil
}

// networkAfter returns the network whose third number is one higher.
func networkAfter(network string) (string, error) {
	var a, b, c int
	if _, err := fmt.Sscanf(network, "%d.%d.%d", &a, &b, &c); err != nil || c > 254 {
		return "", fmt.Errorf("NOVA_EVAC_NET=%s: three numbers, as in 10.77.0, the last of them below 255", network)
	}
	return fmt.Sprintf("%d.%d.%d", a, b, c+1), nil
}

// Down takes the lab down: every process, namespace and file of it. Doing it twice is
// no error.
func (l *Lab) Down() error {
	l.LeaveHostsOff()
	l.http.CloseIdleConnections()
	_, err := l.run(context.Background(), shortTimeout, unix.SIGTERM, "down.sh")
	return err
}

// Exec runs a command inside a node, at most until ctx ends or five minutes are over,
// and returns its standard output. A command that fails gives an error that wraps
// *exec.ExitError, and standard output all the same.
func (l *Lab) Exec(ctx context.Context, node string, args ...string) (string, error) {
	return l.run(ctx, longTimeout, unix.SIGKILL, "exec.sh", append([]string{node}, args...)...)
}

// CIB is the file in which Pacemaker keeps the configuration on a controller.
func (l *Lab) CIB(node string) string {
	return filepath.Join("/tmp/nova-evac-lab-"+l.name, "nodes", node, "disk/var-lib-pacemaker/cib/cib.xml")
}

// Console is the file that has the console's output of a machine of a lab with [Options.Systemd].
func (l *Lab) Console(node string) string {
	return filepath.Join("/tmp/nova-evac-lab-"+l.name, "nodes", node, "console.log")
}

// Shared is the directory that each machine of a lab with [Options.Systemd] sees, read-only, as /mnt.
func (l *Lab) Shared() string { return filepath.Join("/tmp/nova-evac-lab-"+l.name, "shared") }

// SlowFirmware sets how long a machine of a lab with [Options.Systemd] is unreachable before each boot, until restore.
func (l *Lab) SlowFirmware(node string, d time.Duration) (restore func() error, err error) {
	path := filepath.Join("/tmp/nova-evac-lab-"+l.name, "nodes", node, "firmware")
	return func() error { return os.Remove(path) }, os.WriteFile(path, fmt.Appendf(nil, "%.0f\n", d.Seconds()), 0o600)
}

// Promtool is the path of Prometheus's tool, which is installed with the first lab.
func Promtool() string {
	return filepath.Join(getenv("NOVA_EVAC_CACHE", "/var/cache/nova-evac-lab"), "promtool")
}

// Network is the first three numbers of the lab's addresses.
func (l *Lab) Network() string { return l.net }

// Power does what a node's BMC would: action is "on", "off", "reboot" or "status". nova-compute and the guests
// of a compute host start and end with its power, before Power returns.
func (l *Lab) Power(ctx context.Context, action, node string) error {
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "power.sh", action, node)
	if action == "off" {
		l.callOperator()
	}
	return err
}

// Kill harms a node. The modes:
//
//	crash   all of its processes are killed at the same time, its addresses stay
//	power   power cut
//	unplug  its cable is pulled; it runs on, isolated (but a compute host's
//	        nova-compute, which lives elsewhere, still reaches the cloud, unless the machine is emulated)
//	replug  the cable is back
//	freeze  every process is stopped
//	thaw    they go on
//	hang    unplug and freeze: it is unreachable with its power on
//	panic   the kernel of an emulated machine panics: see [Lab.Emulate]. Any other node hangs, and
//	        its BMC logs a panic, which needs [Options.IPMI]
func (l *Lab) Kill(ctx context.Context, node, mode string) error {
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "kill-node.sh", node, mode)
	l.callOperator()
	return err
}

// Gate has nova-compute of every compute host that is powered on from now on start behind
// nova-evac gate, or, with on false, immediately.
func (l *Lab) Gate(ctx context.Context, on bool) error { return l.toggle(ctx, "gate.sh", on) }

// UseOlderAgents has the agents that nova-evac replaces answer on the controllers: Debian 12's fence_compute and
// fence_evacuate, and a stand-in for NovaEvacuate. With on false, nova-evac answers again.
func (l *Lab) UseOlderAgents(ctx context.Context, on bool) error {
	return l.toggle(ctx, "before.sh", on)
}

// toggle runs a script that takes on or off.
func (l *Lab) toggle(ctx context.Context, script string, on bool) error {
	word := "off"
	if on {
		word = "on"
	}
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, script, word)
	return err
}

// HTTP gives a client that reaches the cloud's address from this process. Every
// answer must be there within two minutes.
func (l *Lab) HTTP() *http.Client { return l.http }

// CloudURL is the URL at which keystone answers, without /v3: the OS_AUTH_URL of the
// lab is CloudURL()+"/v3", and novasim's control API is below CloudURL()+"/control/".
func (l *Lab) CloudURL() string {
	if l.plane {
		return "http://" + l.net + ".200:15000"
	}
	if l.cloud == Nova {
		return "http://" + l.net + ".250:15000"
	}
	return "http://" + l.net + ".250:5000"
}

// RestartNovasim kills the simulated cloud and starts a fresh one with these arguments
// ("--instances", "compute-1=5", ...; --listen and --hosts are given). It remembers
// nothing but which nodes are without power.
func (l *Lab) RestartNovasim(ctx context.Context, args ...string) error {
	if l.cloud != Novasim {
		return fmt.Errorf("the cloud of lab %s is %s, not %s", l.name, l.cloud, Novasim)
	}
	l.http.CloseIdleConnections()
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "cloud.sh", args...)
	return err
}

// Boot has the real Nova boot n servers on a host, or on any if host is "", waits up to five minutes until all are ACTIVE,
// and returns their ids. On a host with the knob volumes, every second one boots from a volume.
func (l *Lab) Boot(ctx context.Context, n int, host string) ([]string, error) {
	args := []string{strconv.Itoa(n)}
	if host != "" {
		args = append(args, host)
	}
	return l.boot(ctx, n, args...)
}

// Clear has the real Nova delete all servers, and waits until they are gone.
func (l *Lab) Clear(ctx context.Context) error {
	_, err := l.nova(ctx, longTimeout, "clear.sh")
	return err
}

// BootGroup boots a server on each of the hosts, all of one server group that allows one per
// host, and returns their ids in this order.
func (l *Lab) BootGroup(ctx context.Context, hosts ...string) ([]string, error) {
	return l.boot(ctx, len(hosts), append([]string{"--group"}, hosts...)...)
}

func (l *Lab) boot(ctx context.Context, n int, args ...string) ([]string, error) {
	out, err := l.nova(ctx, longTimeout+30*time.Second, "boot.sh", args...)
	if err != nil {
		return nil, err
	}
	var ids []string
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) > 0 {
			ids = append(ids, f[0])
		}
	}
	if len(ids) != n {
		return nil, fmt.Errorf("boot.sh was to boot %d servers and printed %d ids: %q", n, len(ids), out)
	}
	return ids, nil
}

// Guests reports which servers have a guest on a host of the real Nova: what its
// hypervisor runs, whatever Nova believes.
func (l *Lab) Guests(host string) (map[string]bool, error) {
	all, err := l.fakeGuests(host)
	guests := make(map[string]bool, len(all))
	for id := range all {
		guests[id] = true
	}
	return guests, err
}

// StoppedGuests lists those of [Lab.Guests] that Nova has had the hypervisor stop, pause or suspend.
func (l *Lab) StoppedGuests(host string) ([]string, error) {
	const running = 1 // in nova/compute/power_state.py
	all, err := l.fakeGuests(host)
	maps.DeleteFunc(all, func(_ string, g fakeGuest) bool { return g.State == running })
	return slices.Sorted(maps.Keys(all)), err
}

// fakeGuest is a domain of a fake hypervisor. Cut means that a power cut has ended its guest.
type fakeGuest struct {
	Started float64
	State   int
	Cut     bool
}

// fakeGuests lists the domains of a host, except those that a power cut has left off.
func (l *Lab) fakeGuests(host string) (map[string]fakeGuest, error) {
	all, err := hypervisor[fakeGuest](l, host, "guests")
	maps.DeleteFunc(all, func(_ string, g fakeGuest) bool { return g.Cut })
	return all, err
}

// loggedRequest finds the method and the URL of a request in nova-api's log.
var loggedRequest = regexp.MustCompile(`"([A-Z]+ \S+) HTTP/1.1" status: `)

// Requests returns the requests that the real nova-api has answered since the lab came up, each as "METHOD URL".
func (l *Lab) Requests() (requests []string) {
	for _, found := range loggedRequest.FindAllSubmatch(l.apiLog(), -1) {
		requests = append(requests, string(found[1]))
	}
	return requests
}

// Actions is how many of those requests were actions on a server, such as evacuations. Refused ones count, too.
func (l *Lab) Actions(server string) int {
	return bytes.Count(l.apiLog(), []byte("/servers/"+server+`/action HTTP/1.1" status: `))
}

// Notifications is how many notifications the real nova-api has sent, with [Options.LogsNotifications].
func (l *Lab) Notifications() int {
	return bytes.Count(l.apiLog(), []byte(" oslo.messaging.notification."))
}

// NovaSessions returns the session IDs of the real Nova's services. Each service leads a session, with its workers.
func (l *Lab) NovaSessions() (ids []int) {
	files, _ := filepath.Glob(filepath.Join("/tmp/nova-evac-lab-"+l.name, "nova/pid/*"))
	for _, file := range files {
		var pid int
		text, _ := os.ReadFile(file)
		if _, err := fmt.Sscan(string(text), &pid); err == nil {
			ids = append(ids, pid)
		}
	}
	return ids
}

// apiLog returns the log of the real nova-api.
func (l *Lab) apiLog() []byte {
	out, _ := os.ReadFile(filepath.Join("/tmp/nova-evac-lab-"+l.name, "nova/log/nova-api.log"))
	return out
}

// LostToTheDatabase counts the requests that the real nova-compute of these hosts has given up since the lab's start,
// because the database was frozen.
func (l *Lab) LostToTheDatabase(hosts ...string) (requests int, err error) {
	givenUp := regexp.MustCompile(`Exception during message handling: .*this account is locked`)
	for _, host := range hosts {
		out, err := os.ReadFile(filepath.Join("/tmp/nova-evac-lab-"+l.name, "nova/log", host+".log"))
		if err != nil {
			return 0, fmt.Errorf("read the log of %s: %w", host, err)
		}
		requests += len(givenUp.FindAll(out, -1))
	}
	return requests, nil
}

// GuestStartTimes returns when the guests that run on a host of the real Nova were started, by Nova's clock,
// however late Nova has learned of it.
func (l *Lab) GuestStartTimes(host string) (map[string]time.Time, error) {
	all, err := l.fakeGuests(host)
	started := make(map[string]time.Time, len(all))
	for id, guest := range all {
		started[id] = time.UnixMicro(int64(guest.Started * 1e6))
	}
	return started, err
}

// Disks gives the disks that a host of the real Nova has, by server. A disk that was made anew has
// another name.
func (l *Lab) Disks(host string) (map[string]string, error) {
	return hypervisor[string](l, host, "disks")
}

// hypervisor reads what the hypervisor of a host has of each server.
func hypervisor[T any](l *Lab, host, what string) (all map[string]T, err error) {
	// as compute.sh and labdrv.py have it
	path := filepath.Join("/tmp/nova-evac-lab-"+l.name, "nova/state", host, what+".json")
	out, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%s of %s: %w", what, host, err)
	}
	if err := json.Unmarshal(out, &all); err != nil {
		return nil, fmt.Errorf("%s of %s: %w in %q", what, host, err, out)
	}
	return all, nil
}

// SetKnob sets a knob of the fake hypervisor of a host of the real Nova, and "" removes
// it: spawn_delay, claim_delay, spawn_fail, spawn_hang, no_evacuate, resume_guests, power_sync, silent_death.
// They are described in test/lab/nova/py/labdrv.py and compute.sh.
func (l *Lab) SetKnob(host, knob, value string) error {
	if value == "" {
		value = "-"
	}
	_, err := l.nova(context.Background(), shortTimeout, "compute.sh", "ctl", host, knob, value)
	return err
}

// ComputeStart starts nova-compute on a host of the real Nova and waits up to a minute
// until it is ready.
func (l *Lab) ComputeStart(host string) error {
	_, err := l.nova(context.Background(), shortTimeout, "compute.sh", "start", host)
	return err
}

// ComputeStop tells nova-compute of a host to stop, and waits until it has.
func (l *Lab) ComputeStop(host string) error {
	_, err := l.nova(context.Background(), shortTimeout, "compute.sh", "stop", host)
	return err
}

// ComputeKill is the loss of a host's power as far as the real Nova goes: its
// nova-compute and its guests end, and their domains stay defined. The cluster's node of that name, if there is
// one, is left alone: see Power for both.
func (l *Lab) ComputeKill(host string) error {
	for _, action := range []string{"kill", "cut"} {
		if _, err := l.nova(context.Background(), shortTimeout, "compute.sh", action, host); err != nil {
			return err
		}
	}
	return nil
}

// Freeze has one of the real Nova's own services stand still: conductor, scheduler or api; has the
// cell's database or cinder be down; or has writes to the databases wait, as while a backup locks them.
func (l *Lab) Freeze(service string) error {
	_, err := l.nova(context.Background(), shortTimeout, "control.sh", "freeze", service)
	return err
}

// Control does something to the real Nova's database or queues: see nova/control.sh.
func (l *Lab) Control(ctx context.Context, args ...string) error {
	_, err := l.nova(ctx, shortTimeout, "control.sh", args...)
	return err
}

// HostOfDeadCell is the only host of the cell that [Lab.DeadCell] adds.
const HostOfDeadCell = "compute-9"

// DeadCell gives the real Nova a second cell, whose database refuses connections. Nova queries it "first" or "last".
// "none" removes it. Either restarts Nova's API.
func (l *Lab) DeadCell(order string) error {
	_, err := l.nova(context.Background(), shortTimeout, "cell.sh", order)
	return err
}

// BesideNova runs a command in the network of the real Nova, with the administrator's credentials in its environment,
// and returns its standard output. A lab without nodes has no other place for it.
func (l *Lab) BesideNova(ctx context.Context, args ...string) (string, error) {
	return l.run(ctx, longTimeout, unix.SIGTERM, "nova/control.sh", append([]string{"run"}, args...)...)
}

// PowerCuts returns how often the BMC was asked to switch a node off. fence_ipmilan does not ask that
// for a node that is off.
func (l *Lab) PowerCuts(node string) (int, error) { return l.switchings("off", node) }

// PowerOns is [Lab.PowerCuts] for switching a node on.
func (l *Lab) PowerOns(node string) (int, error) { return l.switchings("on", node) }

func (l *Lab) switchings(action, node string) (int, error) {
	out, err := os.ReadFile(filepath.Join("/tmp/nova-evac-lab-"+l.name, "bmc.log"))
	return bytes.Count(out, []byte(" "+action+" "+node+" ")), err
}

// Thaw ends what Freeze has begun.
func (l *Lab) Thaw(service string) error {
	_, err := l.nova(context.Background(), shortTimeout, "control.sh", "thaw", service)
	return err
}

// SetVolumeStatus has Cinder say that the volume that a server was booted from is in a status.
func (l *Lab) SetVolumeStatus(server, status string) error {
	_, err := l.nova(context.Background(), shortTimeout, "control.sh", "volume", server, status)
	return err
}

// SoftDelete deletes a server as Nova does where reclaim_instance_interval is set.
func (l *Lab) SoftDelete(server string) error {
	return l.Control(context.Background(), "soft-delete", server)
}

// Redeliver has the real Nova take a copy of a server's last evacuation request, and send it to a host.
func (l *Lab) Redeliver(server, host string) error {
	return l.Control(context.Background(), "redeliver", server, host)
}

// LastHeartbeat returns when Nova last heard from a host's nova-compute. It asks Nova's database,
// and so works while the API is down.
func (l *Lab) LastHeartbeat(ctx context.Context, host string) (time.Time, error) {
	out, err := l.nova(ctx, shortTimeout, "control.sh", "heard", host)
	if err != nil {
		return time.Time{}, err
	}
	seconds, err := strconv.ParseInt(strings.TrimSpace(out), 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("when Nova has heard from %s: %w", host, err)
	}
	return time.Unix(seconds, 0), nil
}

// Logs copies all logs of the lab to a directory: each node's, the BMC's, the cloud's.
func (l *Lab) Logs(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	_, err = l.run(context.Background(), shortTimeout, unix.SIGTERM, "logs.sh", dir)
	return err
}

func (l *Lab) nova(ctx context.Context, timeout time.Duration, script string, args ...string) (string, error) {
	if l.cloud != Nova {
		return "", fmt.Errorf("the cloud of lab %s is %s, not a real Nova", l.name, l.cloud)
	}
	return l.run(ctx, timeout, unix.SIGTERM, "nova/"+script, args...)
}

// run runs a script of the lab in a process group of its own, which gets the signal
// when the time is over, as [withDeadline] defines it. It returns standard output; an error has both outputs.
func (l *Lab) run(ctx context.Context, timeout time.Duration, signal syscall.Signal, script string,
	args ...string) (string, error) {
	start := time.Now()
	ctx, cancel := withDeadline(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(l.dir, script), args...)
	var stdout, both bytes.Buffer
	var mu sync.Mutex
	cmd.Stdout, cmd.Stderr = tee{&mu, []*bytes.Buffer{&stdout, &both}}, tee{&mu, []*bytes.Buffer{&both}}
	cmd.Env = append(append(os.Environ(), "NOVA_EVAC_LAB="+l.name, "NOVA_EVAC_NET="+l.net), l.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, signal) }
	cmd.WaitDelay = 30 * time.Second // for up.sh to clean up
	err := cmd.Run()
	if err == nil {
		return stdout.String(), nil
	}
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w (%w)", cause, err)
	}
	return stdout.String(), fmt.Errorf("%s %s, after %.1f s: %w; it said:\n%s", script, strings.Join(args, " "),
		time.Since(start).Seconds(), err, tail(both.String(), 60))
}

// dial connects from within the cloud's network namespace.
func (l *Lab) dial(ctx context.Context, network, address string) (net.Conn, error) {
	// A name would be resolved by other threads, in other namespaces.
	if host, _, err := net.SplitHostPort(address); err != nil || net.ParseIP(host) == nil {
		return nil, fmt.Errorf("%s: the lab's client reaches IP addresses only", address)
	}
	return inCloud(l, func() (net.Conn, error) {
		return (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, network, address)
	})
}

// Listen listens on a port of the cloud's address, which the nodes reach.
func (l *Lab) Listen(port string) (net.Listener, error) {
	return inCloud(l, func() (net.Listener, error) { return net.Listen("tcp", l.net+".250:"+port) })
}

// inCloud opens a socket in the cloud's network namespace. open must be bounded.
func inCloud[T any](l *Lab, open func() (T, error)) (socket T, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		// The thread is never unlocked, and so ends with this goroutine. Nothing else runs
		// in that namespace by accident.
		runtime.LockOSThread()
		var ns *os.File
		if ns, err = os.Open("/run/netns/" + l.name + "-cloud"); err != nil {
			err = fmt.Errorf("the cloud of lab %s is not up: %w", l.name, err)
			return
		}
		err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET)
		ns.Close()
		if err != nil {
			err = fmt.Errorf("entering the network namespace %s-cloud: %w", l.name, err)
			return
		}
		socket, err = open()
	}()
	<-done
	return socket, err
}

// scripts finds test/lab, from the directory in which the test runs upwards.
func scripts() (string, error) {
	wd, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for dir := wd; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "test/lab/up.sh")); err == nil {
			return filepath.Join(dir, "test/lab"), nil
		}
		if dir == filepath.Dir(dir) {
			return "", fmt.Errorf("test/lab/up.sh is neither in %s nor above it", wd)
		}
	}
}

// tee writes to buffers that other tees share: exec copies each output in a goroutine
// of its own, hence the lock.
type tee struct {
	mu      *sync.Mutex
	buffers []*bytes.Buffer
}

func (t tee) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, b := range t.buffers {
		b.Write(p)
	}
	return len(p), nil
}

func tail(text string, lines int) string {
	all := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

func getenv(name, otherwise string) string {
	if v := os.Getenv(name); v != "" {
		return v
	}
	return otherwise
}
