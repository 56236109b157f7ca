package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/drain"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const forceComplete = "--force-complete"

// 'maintenance --migrate' with a real guest that changes its memory faster than a throttled link copies it.
func TestDrainOfABusyGuest(t *testing.T) {
	c := startLabWithGuests(t, lab.SharedDisks, false)
	c.scenario("it gives way and its second try is forced", busyGuestGivesWay)
	c.scenario("it is reset after an abort", busyGuestIsReset)
	c.scenario("alone it is not aborted", busyGuestIsLeftToRun)
	c.scenario("post-copy moves it", busyGuestMovesInPostCopy)
	c.scenario("a silent migration is not forced", migrationFallsSilent)
}

func busyGuestGivesWay(c *cluster) {
	guests := c.bootGuests(drainedHost, "db", "web-1", "web-2") // of one size, so db is tried first
	db := guests[0]
	c.makeBusy(db)
	c.endDrainAfterwards()

	first := c.spawnDrain()
	first.awaitLine("it does not converge; Nova was asked to abort it")
	first.awaitLine("repeat the command with " + forceComplete)
	c.requireMigrations(db, "aborted", "running")
	if running := c.hypervisorShell(drainedHost, "virsh list --uuid"); running != db.ID {
		c.Fatalf("during the second try the host runs %q, want only %s", running, db.ID)
	}
	c.requireUndisturbed(guests...)
	first.interrupt()
	c.requireDrain(first.outcome(), false, "migrating moved moved")

	c.requireForced(c.spawnDrain(forceComplete).outcome())
	c.requireMigrations(db, "aborted", "completed")
	c.requireUndisturbed(guests...)
}

// restartComputeWith restarts the drained host's nova-compute with a knob, which an empty value removes.
func (c *cluster) restartComputeWith(knob, value string) {
	c.Helper()
	c.must(c.SetKnob(drainedHost, knob, value))
	c.must(c.ComputeStop(drainedHost))
	c.must(c.ComputeStart(drainedHost))
}

// The source's nova-compute has the fault of Nova 32.2 to 34.
func busyGuestIsReset(c *cluster) {
	c.restartComputeWith("errs_after_rollback", "yes")
	guests := c.bootGuests(drainedHost, "db", "web")
	db := guests[0]
	calm := c.makeBusy(db)
	c.endDrainAfterwards()

	d := c.spawnDrain()
	d.awaitLine("it does not converge; Nova was asked to abort it")
	d.awaitLine("so its state was reset")
	calm()
	outcome := d.outcome()
	c.requireDrain(outcome, true, "moved moved")
	if !outcome.Instances[0].WasReset || outcome.HasDoneHarm || len(outcome.FailingHosts) > 0 {
		c.Errorf("got %+v, want a reset, no harm and no failing host", outcome.Report)
	}
	c.requireMigrations(db, "error", "completed")
	c.requireUndisturbed(guests...)
	c.restartComputeWith("errs_after_rollback", "")
}

func busyGuestIsLeftToRun(c *cluster) {
	db := c.bootGuests(drainedHost, "db")[0]
	calm := c.makeBusy(db)
	c.endDrainAfterwards()

	d := c.spawnDrain()
	d.awaitLine("It is not aborted, because no other guest waits for it")
	calm()
	c.requireDrain(d.outcome(), true, "moved")
	c.requireMigrations(db, "completed")
	c.requireUndisturbed(db)
}

func busyGuestMovesInPostCopy(c *cluster) {
	c.restartComputeWith("post_copy", "yes")
	db := c.bootGuests(drainedHost, "db")[0]
	c.makeBusy(db)
	c.endDrainAfterwards()

	c.requireForced(c.spawnDrain(forceComplete).outcome())
	c.mustBesideNova("grep", db.ID+".*Switching to post-copy", "log/"+drainedHost+".log")
	c.requireMigrations(db, "completed")
	c.requireUndisturbed(db)
}

func migrationFallsSilent(c *cluster) {
	db := c.bootGuests(drainedHost, "db")[0]
	calm := c.makeBusy(db)
	c.endDrainAfterwards()

	d := c.spawnDrain(forceComplete)
	d.awaitLine("of memory,")
	dest := c.awaitIncoming(db, "")
	c.shapeMigrations(dest, "sport", "pfifo limit 0") // the source gets no acknowledgements
	calm()
	d.awaitLine("it sends nothing; Nova was asked to abort it")
	outcome := d.outcome()
	c.requireDrain(outcome, true, "moved")
	if e := outcome.Instances[0]; e.Stall != drain.Silent || e.IsForced || e.To == dest {
		c.Errorf("got %+v, want a silent first try, no force, and another host than %s", e, dest)
	}
	c.requireMigrations(db, "aborted", "completed")
	c.requireUndisturbed(db)
}

// makeBusy has a guest change 16 MiB many times a second, and its host's migrations send 4 MB a second. calm ends the
// guest's load, also during a migration. See dirty_memory in test/lab/guests/image/main.c.
func (c *cluster) makeBusy(g guest) (calm func()) {
	c.Helper()
	c.shapeMigrations(drainedHost, "dport", "pfifo limit 100")
	pid := c.hypervisorShell(drainedHost, `cat "/run/libvirt/qemu/$(virsh domname %s).pid"`, g.ID)
	address := c.hypervisorShell(drainedHost,
		`virsh qemu-monitor-command --hmp %s 'gpa2hva 0x200000' | grep -o '0x[0-9a-f]*' | tail -n 1`, g.ID)
	write := func(word string) {
		c.hypervisorShell(drainedHost, "printf %s | dd of=/proc/%s/mem oflag=seek_bytes seek=$((%s)) conv=notrunc",
			word, pid, address)
	}
	write("busy")
	return func() { write("calm") }
}

// shapeMigrations sends a host's packets to other hypervisors through a queue of 32 Mbit/s, for the time of the test.
// It selects those whose sport or dport is one of QEMU's for migrations.
func (c *cluster) shapeMigrations(host, port, queue string) {
	c.Helper()
	c.hypervisorShell(host, `tc qdisc add dev eth0 root handle 1: htb
		tc class add dev eth0 parent 1: classid 1:1 htb rate 32mbit quantum 1500
		tc qdisc add dev eth0 parent 1:1 %s
		tc filter add dev eth0 parent 1: protocol ip u32 match ip dst %s.100/30 match ip %s 49152 0xffc0 flowid 1:1`,
		queue, c.Network(), port)
	c.Cleanup(func() {
		_, err := c.OnHypervisor(context.Background(), host, "tc", "qdisc", "del", "dev", "eth0", "root")
		c.must(err)
	})
}

func (c *cluster) requireForced(o drainOutcome) {
	c.Helper()
	c.requireDrain(o, true, "moved")
	if e := o.Instances[0]; !e.IsForced || e.Stall != drain.NotConverging {
		c.Errorf("got %+v, want a forced migration that did not converge", e)
	}
}

// requireMigrations checks the status of each of a guest's migrations, oldest first. Nova ends an aborted one as
// cancelled or as failed.
func (c *cluster) requireMigrations(g guest, want ...string) {
	c.Helper()
	records, err := c.client().Migrations(c.Context(), drainedHost, time.Time{})
	c.must(err)
	slices.SortFunc(records, func(a, b nova.Migration) int { return a.ID - b.ID })
	var got []string
	for _, m := range records {
		switch {
		case m.Instance != g.ID:
		case m.Status == nova.StatusCancelled, m.Status == nova.StatusFailed:
			got = append(got, "aborted")
		default:
			got = append(got, string(m.Status))
		}
	}
	if !slices.Equal(got, want) {
		c.Fatalf("the migrations of %s: got %q, want %q", g.Name, got, want)
	}
}

// spawnedDrain is the command on ctl1, with its output in files, so that a test can follow and interrupt it.
type spawnedDrain struct{ *cluster }

func (c *cluster) spawnDrain(options ...string) spawnedDrain {
	c.Helper()
	c.shell("ctl1", fmt.Sprintf(`rm -rf /root/drain; mkdir /root/drain; cd /root/drain; : >log
		setsid sh -c 'nova-evac maintenance %s --migrate --reason test --output json %s >json 2>log &
			echo $! >pid; wait $!; echo $? >code' </dev/null >/dev/null 2>&1 &`,
		drainedHost, strings.Join(options, " ")))
	d := spawnedDrain{c}
	c.Cleanup(func() {
		said, _ := c.Exec(context.Background(), "ctl1", "sh", "-c",
			"cd /root/drain; [ -e code ] || { kill $(cat pid); cat log; }") // it fails if the command has just ended
		if said != "" {
			c.Logf("the unfinished command has said:\n%s", said)
		}
	})
	return d
}

// read returns a file of the command, or "" if it does not exist yet.
func (d spawnedDrain) read(name string) string {
	d.Helper()
	out, err := d.Exec(d.Context(), "ctl1", "sh", "-c", `[ ! -e "$0" ] || cat "$0"`, "/root/drain/"+name)
	d.must(err)
	return out
}

// verdictTime is enough for the command to judge a migration, and to act on that.
const verdictTime = 10 * time.Minute

func (d spawnedDrain) awaitLine(text string) {
	d.Helper()
	d.must(lab.Wait(d.Context(), verdictTime, "the command to say "+text, func(context.Context) error {
		hasEnded, said := d.read("code") != "", d.read("log")
		switch {
		case strings.Contains(said, text):
			return nil
		case hasEnded:
			return fmt.Errorf("%w: it has ended:\n%s", lab.ErrNever, said)
		}
		return fmt.Errorf("it has said %d lines", strings.Count(said, "\n"))
	}))
}

func (d spawnedDrain) interrupt() {
	d.Helper()
	d.shell("ctl1", "kill -INT $(cat /root/drain/pid)")
}

// outcome waits for the end of the command, and logs what it has said.
func (d spawnedDrain) outcome() (o drainOutcome) {
	d.Helper()
	var code string
	d.must(lab.Wait(d.Context(), verdictTime, "the command to end", func(context.Context) error {
		code = strings.TrimSpace(d.read("code"))
		if code == "" {
			return fmt.Errorf("it has said %d lines", strings.Count(d.read("log"), "\n"))
		}
		return nil
	}))
	d.Log(d.read("log"))
	d.must(json.Unmarshal([]byte(d.read("json")), &o))
	if code != "0" {
		o.exit = fmt.Errorf("exit code %s", code)
	}
	return o
}
