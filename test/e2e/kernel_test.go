package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/older"
)

var (
	kernelCommit   = flag.String("commit", "", "TestKernel*: install the packages of this commit, to see a test fail")
	kernelPackages = flag.String("packages", "", "TestKernel*: install the packages in this directory, and build none")
)

// kernelInstances is how many instances an emulated machine has before it fails.
const kernelInstances = 4

// emulate installs the packages on the controllers, and replaces nodes with emulated machines: see [lab.Lab.Emulate].
func (c *cluster) emulate(sbd time.Duration, nodes ...string) {
	c.Helper()
	c.must(c.Emulate(c.Context(), c.installKernelPackages(), sbd, nodes...))
}

// installKernelPackages installs the packages on the controllers, and returns their directory.
func (c *cluster) installKernelPackages() string {
	c.Helper()
	dir := dirForNodes(c.T)
	switch {
	case *kernelPackages != "":
		c.must(os.CopyFS(dir, os.DirFS(*kernelPackages)))
	case *kernelCommit != "":
		buildPackages(c.T, older.Source(c.T, *kernelCommit), dir, "SOURCE_DATE_EPOCH=1")
	default:
		buildPackages(c.T, copyOfSource(c.T), dir)
	}
	for _, node := range lab.Controllers {
		c.shell(node, ownFiles+"\ndpkg --install --no-triggers "+dir+"/nova-evac{,-common}_*.deb")
	}
	return dir
}

func (c *cluster) resets(node string) int {
	c.Helper()
	n, err := c.Resets(node)
	c.must(err)
	return n
}

// awaitServing waits until an emulated machine has passed its gate, has no record, and is online.
func (c *cluster) awaitServing(host string) {
	c.Helper()
	c.awaitShell(host, "systemctl is-active nova-compute")
	c.awaitShell("ctl1", `cib=$(cibadmin --query) && ! grep 'name="host-`+host+`"' <<<"$cib"`)
	c.must(c.WaitOnline(c.Context(), host))
}

// awaitEvacuatedOnce waits for the evacuation of an emulated machine, and fails unless each instance has moved once.
func (c *cluster) awaitEvacuatedOnce(host string, since time.Time) {
	c.Helper()
	c.awaitEvacuated(host)
	c.Logf("%s is evacuated after %v", host, time.Since(since).Round(time.Second))
	c.requireNoViolations(kernelInstances, host)
	c.requireOneEvacuationEach(kernelInstances)
}

// runOnKernel runs a subtest in a new cloud, whose instances are all on one emulated machine.
func (c *cluster) runOnKernel(name, host string, test func(c *cluster, host string)) {
	c.Run(name, func(t *testing.T) {
		c := c.forSubtest(t)
		c.awaitServing(host)
		c.reset(map[string]int{host: kernelInstances})
		test(c, host)
	})
}

// TestKernelPanics runs the example on compute hosts that have their own kernel, a working BMC, and no sbd.
func TestKernelPanics(t *testing.T) {
	const host = "compute-1"
	c := startLabWith(t, lab.Options{IPMI: true})
	c.emulate(lab.NoSBD, host, nfsServer)
	c.must(c.LoadConfig(c.Context(), exampleWith(t)))
	c.runOnKernel("the instances move once", host, panicAndEvacuate)
	c.runOnKernel("NFSv4 ends the dead host's lock", host, lockEndsWithLease)
	c.awaitServing(host)
	c.must(c.LoadConfig(c.Context(), exampleWith(t,
		"fencing_topology", kdumpDevices+"fencing_topology", "ipmi-compute-1,fence-nova", kdumpLevels)))
	c.runOnKernel("kdump's levels spare a dump", host, dumpIsSpared)
	c.runOnKernel("kdump's levels do not wait without a dump", host, func(c *cluster, host string) {
		began := time.Now()
		panicAndEvacuate(c, host)
		if took := time.Since(began); took > kdumpDelay {
			c.Errorf("the evacuation took %v", took)
		}
	})
	c.expectEqual("power cuts of the healthy machine", c.powerCuts(nfsServer), 0)
}

func panicAndEvacuate(c *cluster, host string) {
	cuts := c.powerCuts(host)
	c.must(c.Kill(c.Context(), host, "panic"))
	c.awaitEvacuatedOnce(host, time.Now())
	c.expectEqual("power cuts", c.powerCuts(host)-cuts, 1)
}

// nfsServer is also the NFS client that stands for the destinations.
const nfsServer = "compute-2"

// lockEndsWithLease has a host panic while QEMU holds a disk on NFSv4. For as long as another client's QEMU cannot open
// that disk, rebuilds fail with its error.
func lockEndsWithLease(c *cluster, host string) {
	const write = `qemu-io -c "write 0 4k" /mnt/disk 2>&1`
	c.shell(nfsServer, `set -e; qemu-img create -f qcow2 /srv/disk 8M
		echo '/srv *(rw,no_root_squash,no_subtree_check,fsid=0)' >/etc/exports; systemctl start nfs-server`)
	for _, client := range []string{nfsServer, host} {
		c.shell(client, "mount -t nfs4 "+nfsServer+":/ /mnt && "+write)
	}
	c.shell(host, `systemd-run qemu-io -c "sleep 86400000" /mnt/disk`)
	c.awaitShell(host, "grep OFDLCK /proc/locks")
	refusal, err := c.Exec(c.Context(), nfsServer, "sh", "-c", write)
	if err == nil || !strings.Contains(refusal, `"write" lock`) {
		c.Fatalf("the lock has not kept a second writer out: %s, %v", refusal, err)
	}
	failRebuilds := func(fault string) {
		for _, destination := range []string{"compute-2", "compute-3", "compute-4"} {
			c.must(c.sim.ChangeHost(c.Context(), destination, novasim.HostChange{Fail: &fault}))
		}
	}
	failRebuilds(refusal)

	boots, err := c.PowerOns(host)
	c.must(err)
	c.must(c.Kill(c.Context(), host, "panic"))
	died := time.Now()
	c.shell(nfsServer, "! "+write)
	c.awaitShell(nfsServer, write)
	c.Logf("the lock has ended after %v", time.Since(died).Round(time.Second))
	if now, err := c.PowerOns(host); err != nil || now != boots {
		c.Errorf("the lock has lasted until %s was powered on: %v", host, err)
	}
	c.awaitHost(host, 2*time.Minute, "to explain the lock", func(h status.Host) bool {
		return strings.Contains(h.WaitingFor, "NFS")
	})
	failRebuilds("")
	c.awaitEvacuated(host)
	c.Logf("%s is evacuated after %v", host, time.Since(died).Round(time.Second))
	c.requireNoViolations(kernelInstances, host)
}

// kdumpDelay is the time that the manual's levels give a dump.
const kdumpDelay = 300 * time.Second

// kdumpDevices and kdumpLevels are those of "Kernel dumps" in docs/reference/cluster.md. fence_kdump's own monitor fails on a
// controller that has booted without crashkernel=.
const (
	kdumpDevices = `primitive kdump stonith:fence_kdump \
    params pcmk_host_list="compute-1" timeout=20 pcmk_off_retries=1 pcmk_monitor_action=metadata
primitive bmc-1-late stonith:fence_ipmilan \
    params ip=@NET@.254 ipport=7101 username=fence password_script=/usr/sbin/ipmi-password lanplus=1 \
           pcmk_host_list=compute-1 delay=300 pcmk_off_timeout=360
`
	kdumpLevels = "kdump,bmc-1-late,fence-nova ipmi-compute-1,fence-nova"
)

// dumpIsSpared has a host panic into a crash kernel, which saves a dump and then reboots.
func dumpIsSpared(c *cluster, host string) {
	cuts := c.powerCuts(host)
	c.shell(host, "kdump load")
	c.must(c.Kill(c.Context(), host, "panic"))
	died := time.Now()
	c.must(lab.Wait(c.Context(), kdumpDelay+time.Minute, host+" to be powered off", func(ctx context.Context) error {
		report, err := c.sim.Check(ctx)
		switch {
		case c.powerCuts(host) > cuts:
			return nil
		case report.MostAccepted > 0:
			return fmt.Errorf("%w: it is evacuated with its power on", lab.ErrNever)
		}
		return errors.Join(errors.New("it is on"), err)
	}))
	if took := time.Since(died); took < kdumpDelay {
		c.Errorf("the dump was given only %v", took)
	}
	c.awaitEvacuatedOnce(host, died)
	c.awaitServing(host)
	c.shell(host, "makedumpfile --dump-dmesg /var/crash/vmcore /run/dmesg && grep 'Kernel panic' /run/dmesg")
}
