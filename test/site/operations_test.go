package site

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

var (
	seed           = flag.Uint64("seed", 0, "the seed of TestOperations; 0 draws one")
	operationCount = flag.Int("operations", 40, "how many operations TestOperations draws")
)

// TestOperations draws ordinary operations, and overlaps them on a site. Its operator has not read the manual. It
// judges only by the BMCs' log, the disks and the guests: see judge_test.go.
func TestOperations(t *testing.T) {
	if *seed == 0 {
		*seed = rand.Uint64N(1e9) + 1
	}
	t.Logf("to repeat them: NOVA_EVAC_TESTS=all go test -timeout 2h -v ./test/site -run TestOperations -seed %d", *seed)
	s := boot(t, "")
	built := t.Run("a site", func(t *testing.T) {
		building := *s
		building.T = t
		buildLargeSite(&building)
		building.run("compute-3", noHang+"apt install "+gatePackages)
	})
	if built {
		newDay(s).run(drawOperations(*seed, *operationCount))
	}
}

var (
	remoteNodes        = append(slices.Clone(computes), newHost)
	machinesWithGuests = append(slices.Clone(remoteNodes), hyperconverged)
	allMachines        = slices.Concat(controllers, remoteNodes)
)

// operationKind is something that happens to a site on an ordinary day.
type operationKind struct {
	name   string
	weight int
	// targets are the machines of which it concerns one; nil if it concerns the whole site.
	targets []string
	// shortest and longest bound its duration, if it has one: the time in the firmware, without power or cut off.
	shortest, longest time.Duration
	run               func(d *day, ctx context.Context, o operation) error
}

var (
	siteShutdown = operationKind{"a UPS shuts the site down", 0, nil, 15 * time.Second, 2 * time.Minute, (*day).shutDownSite}
	powerFailure = operationKind{"a power cut", 2, remoteNodes, 0, 0, (*day).cutPower}
	longReboot   = operationKind{"a reboot with a firmware update", 3, remoteNodes, 90 * time.Second, 7 * time.Minute, (*day).reboot}

	maintenance = operationKind{"a maintenance", 4, remoteNodes, 2 * time.Minute, 5 * time.Minute, (*day).maintain}

	linkFailure  = operationKind{"a link fails", 4, machinesWithGuests, 15 * time.Second, linkOutage, (*day).loseNetwork}
	switchReboot = operationKind{"the remote nodes' switch reboots", 1, nil, time.Minute, 4 * time.Minute, (*day).loseNetwork}

	operationKinds = []operationKind{
		{"a reboot", 7, remoteNodes, 10 * time.Second, time.Minute, (*day).reboot},
		longReboot,
		{"a poweroff", 3, remoteNodes, 30 * time.Second, 4 * time.Minute, (*day).powerOff},
		{"a restart of pacemaker_remote", 4, remoteNodes, 0, 0, restartOf("pacemaker_remote")},
		{"a restart of nova-compute", 2, remoteNodes, 0, 0, restartOf("nova-compute")},
		{"a reboot of a controller", 4, controllers, 10 * time.Second, 90 * time.Second, (*day).reboot},
		{"a change of the CIB", 5, controllers, 0, 0, (*day).changeCIB},
		powerFailure,
		maintenance,
		linkFailure,
		switchReboot,
	}
)

// operation is one drawn operation. It begins after gap, or when its machine is free.
type operation struct {
	operationKind
	target        string
	duration, gap time.Duration
}

// drawOperations draws n operations. Among them are at least one firmware update, one maintenance with a power cut
// elsewhere, one of each network failure, and exactly one shutdown of the site.
func drawOperations(seed uint64, n int) []operation {
	random := rand.New(rand.NewPCG(seed, 0))
	between := func(shortest, longest time.Duration) time.Duration {
		return (shortest + time.Duration(random.Float64()*float64(longest-shortest))).Round(time.Second)
	}
	var weighted []operationKind
	for _, kind := range operationKinds {
		weighted = append(weighted, slices.Repeat([]operationKind{kind}, kind.weight)...)
	}
	kinds := []operationKind{siteShutdown, longReboot, linkFailure, switchReboot}
	for len(kinds) < n-2 {
		kinds = append(kinds, weighted[random.IntN(len(weighted))])
	}
	random.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	var all []operation
	for _, kind := range kinds {
		o := operation{operationKind: kind, duration: between(kind.shortest, kind.longest), gap: between(0, time.Minute)}
		if random.IntN(4) == 0 { // a playbook that runs on several machines at once
			o.gap = between(0, 3*time.Second)
		}
		if kind.targets != nil {
			o.target = kind.targets[random.IntN(len(kind.targets))]
		}
		all = append(all, o)
	}
	at, hosts := random.IntN(len(all)+1), random.Perm(len(remoteNodes))
	return slices.Insert(all, at, operation{maintenance, remoteNodes[hosts[0]], maintenance.longest, time.Minute},
		operation{powerFailure, remoteNodes[hosts[1]], 0, between(time.Minute, 2*time.Minute)})
}

// day is a run of operations.
type day struct {
	*site
	began time.Time

	mu sync.Mutex
	// busy are the machines that an operation is at work on.
	busy map[string]bool
	// failed has the hosts that have lost their power for real, until they run again. switchedOff has those that an
	// operator has shut down, until the operator wants them on.
	failed, switchedOff map[string]bool
	// mayLoseDisk has the instances that were on a host when it failed.
	mayLoseDisk map[string]bool
	// maintained has the instances that each host in maintenance had when the command returned.
	maintained map[string][]string
	// followUps has the command that the operator runs when a host is back.
	followUps map[string]string
	// clusterStarts is true from a shutdown of the site until Pacemaker has given up on the hosts that are late.
	clusterStarts bool
}

func newDay(s *site) *day {
	d := &day{site: s, began: time.Now(), busy: map[string]bool{}, failed: map[string]bool{},
		switchedOff: map[string]bool{}, mayLoseDisk: map[string]bool{}, followUps: map[string]string{},
		maintained: map[string][]string{}}
	for _, i := range s.instances() { // with -keep, an earlier day may have had a power cut
		d.mayLoseDisk[i.ID] = i.Blank
	}
	return d
}

func (d *day) locked(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
}

func (d *day) note(format string, args ...any) {
	d.Logf("%s (%4.0f s) %s", time.Now().UTC().Format(time.TimeOnly), time.Since(d.began).Seconds(), fmt.Sprintf(format, args...))
}

// run carries the operations out, and ends at the first harm.
func (d *day) run(operations []operation) {
	ctx, end := context.WithCancelCause(d.Context())
	var watching, working sync.WaitGroup
	verdict := newJudge(d)
	watching.Go(func() { end(verdict.watch(ctx)) })
	watching.Go(func() { d.operate(ctx) })
	for n, o := range operations {
		if pause(ctx, o.gap) != nil || d.reserve(ctx, o) != nil {
			break
		}
		d.note("operation %d: %s %s %v", n+1, o.name, o.target, o.duration)
		working.Go(func() {
			if err := o.run(d, ctx, o); err != nil {
				end(fmt.Errorf("operation %d, %s %s: %w", n+1, o.name, o.target, err))
			}
			d.followUp(ctx, machinesOf(o)...)
			d.release(o)
		})
	}
	working.Wait()
	err := lab.Wait(ctx, 10*time.Minute, "all instances to run", func(context.Context) error { return d.allRun() })
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	end(nil)
	watching.Wait()
	d.must(errors.Join(err, verdict.check(d.Context()), verdict.checkDaemons(d.Context())))
	d.note("%d operations: %s", len(operations), verdict)
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// machinesOf returns the machines that an operation needs to itself. Nobody reboots two controllers together.
func machinesOf(o operation) []string {
	switch {
	case o.target == "":
		return allMachines
	case slices.Contains(controllers, o.target):
		return controllers
	}
	return []string{o.target}
}

// reserve waits until an operation's machines are free. An operator also lets an evacuation finish.
func (d *day) reserve(ctx context.Context, o operation) error {
	for ; ctx.Err() == nil; _ = pause(ctx, time.Second) {
		state, err := d.cloud.State(ctx)
		free := false
		d.locked(func() {
			evacuating := slices.ContainsFunc(state.Instances, func(i novasim.InstanceState) bool {
				return strings.HasPrefix(i.TaskState, "rebuild") || d.failed[i.Host] && len(i.GuestsOn) == 0
			})
			taken := slices.ContainsFunc(machinesOf(o), func(machine string) bool { return d.busy[machine] })
			if free = err == nil && !taken && (!evacuating || slices.Contains(controllers, o.target)); free {
				for _, machine := range machinesOf(o) {
					d.busy[machine] = true
				}
			}
		})
		if free {
			return nil
		}
	}
	return ctx.Err()
}

func (d *day) release(o operation) {
	d.locked(func() {
		for _, machine := range machinesOf(o) {
			delete(d.busy, machine)
		}
	})
}

// exec runs a script on a machine that may be shutting down: see awaitPowerOff.
func (d *day) exec(ctx context.Context, limit time.Duration, node, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return d.Exec(ctx, node, "bash", "-ec", "exec 2>&1\n"+script)
}

// awaitMachine waits until a machine's services run. That is all that an operator waits for.
func (d *day) awaitMachine(ctx context.Context, node string) error {
	script := "systemctl is-active nova-compute"
	if slices.Contains(controllers, node) {
		script = "crm_mon -1 | grep -E 'Online:.* " + node + " '"
	}
	return lab.Wait(ctx, 12*time.Minute, node+" to be back", func(ctx context.Context) error {
		_, err := d.exec(ctx, 10*time.Second, node, script)
		return err
	})
}

// halt runs reboot or poweroff on a machine, and returns when it has shut down.
func (d *day) halt(ctx context.Context, node, command string) error {
	if _, err := d.exec(ctx, time.Minute, node, runDetached+"systemctl "+command); err != nil {
		return err
	}
	return lab.Wait(ctx, 4*time.Minute, node+" to shut down", func(ctx context.Context) error { return d.isDown(ctx, node) })
}

func (d *day) reboot(ctx context.Context, o operation) error {
	restore, err := d.SlowFirmware(o.target, o.duration)
	if err != nil {
		return err
	}
	if err := d.halt(ctx, o.target, "reboot"); err != nil {
		return err
	}
	return errors.Join(d.awaitMachine(ctx, o.target), restore())
}

func (d *day) powerOff(ctx context.Context, o operation) error {
	d.locked(func() { d.switchedOff[o.target] = true })
	if err := errors.Join(d.halt(ctx, o.target, "poweroff"), pause(ctx, o.duration)); err != nil {
		return err
	}
	d.locked(func() { delete(d.switchedOff, o.target) })
	if err := d.Power(ctx, "on", o.target); err != nil {
		return err
	}
	return d.awaitMachine(ctx, o.target)
}

// maintain drains a host, which the scheduler then prefers, and leaves it running in maintenance. The operator repeats a
// command that fails, as it does while its controller reboots.
func (d *day) maintain(ctx context.Context, o operation) error {
	command := func(arguments string) error {
		return lab.Wait(ctx, 10*time.Minute, "nova-evac maintenance "+arguments, func(ctx context.Context) error {
			_, controller := d.readStatus(ctx)
			_, err := d.exec(ctx, 3*time.Minute, cmp.Or(controller, "ctl1"), "nova-evac maintenance "+arguments+" "+o.target)
			return err
		})
	}
	for _, id := range d.host(o.target).Guests {
		_ = d.cloud.LiveMigrate(ctx, id, hyperconverged) // one that stays is no harm
	}
	if err := command("--reason work"); err != nil {
		return err
	}
	own := []string{}
	for _, i := range d.instances() {
		if i.Host == o.target {
			own = append(own, i.ID)
		}
	}
	d.locked(func() { d.maintained[o.target] = own })
	err := pause(ctx, o.duration)
	d.locked(func() { delete(d.maintained, o.target) })
	if err := errors.Join(err, command("--end")); err != nil {
		return err
	}
	return d.awaitInService(ctx, o.target)
}

func (d *day) awaitInService(ctx context.Context, host string) error {
	return lab.Wait(ctx, 10*time.Minute, host+" to take instances", func(ctx context.Context) error {
		state, err := d.cloud.State(ctx)
		takes := func(h novasim.HostState) bool { return h.Name == host && inService(h) }
		if err == nil && !slices.ContainsFunc(state.Hosts, takes) {
			err = errors.New("it is not in service")
		}
		return err
	})
}

func restartOf(unit string) func(*day, context.Context, operation) error {
	return func(d *day, ctx context.Context, o operation) error {
		_, err := d.exec(ctx, 5*time.Minute, o.target, "systemctl restart "+unit)
		return err
	}
}

func (d *day) changeCIB(ctx context.Context, o operation) error {
	_, err := d.exec(ctx, time.Minute, o.target, "crm_attribute --node "+o.target+" --name rack --update $RANDOM")
	return err
}

// loseNetwork cuts one machine off, or all remote nodes. Nova keeps their heartbeats, as over another network.
func (d *day) loseNetwork(ctx context.Context, o operation) error {
	nodes := remoteNodes
	if o.target != "" {
		nodes = []string{o.target}
	}
	// Pacemaker fences a host that it has not reached since its own start. And two outages in a row would be one long one.
	awaitProtection := func() error {
		return lab.Wait(ctx, 10*time.Minute, fmt.Sprint(nodes, " to be protected"), func(ctx context.Context) error {
			_, controller := d.readStatus(ctx)
			_, err := d.exec(ctx, time.Minute, cmp.Or(controller, "ctl1"),
				"nova-evac status --wait-protected 20s "+strings.Join(nodes, " "))
			return err
		})
	}
	if err := awaitProtection(); err != nil {
		return err
	}
	return errors.Join(d.CutOff(ctx, nodes...), pause(ctx, o.duration), d.Reconnect(d.Context(), nodes...), awaitProtection())
}

// cutPower is a real failure. Nobody powers the host on but nova-evac, or an operator whom status has paged.
func (d *day) cutPower(ctx context.Context, o operation) error {
	state, err := d.cloud.State(ctx)
	if err != nil {
		return err
	}
	d.locked(func() {
		d.failed[o.target] = true
		for _, i := range state.Instances {
			d.mayLoseDisk[i.ID] = d.mayLoseDisk[i.ID] || i.Host == o.target
		}
	})
	repair, stop := context.WithCancel(ctx)
	go d.repairIfAwaited(repair, o.target)
	err = errors.Join(d.Power(ctx, "off", o.target), d.awaitMachine(ctx, o.target))
	if stop(); err != nil {
		return err
	}
	err = d.awaitInService(ctx, o.target)
	d.locked(func() { delete(d.failed, o.target) })
	for _, batch := range []novasim.Batch{{Count: 2}, {FromImage: true, ExtraSpecs: givesUpDisk}} {
		if err == nil {
			batch.Host, batch.New = o.target, true
			_, err = d.cloud.AddInstances(ctx, batch)
		}
	}
	return err
}

// repairIfAwaited powers a failed host on once its operator has chosen to wait for it. Status offers that first if the
// host was parked when it failed.
func (d *day) repairIfAwaited(ctx context.Context, host string) {
	for awaited := false; !awaited; d.locked(func() { awaited = d.followUps[host] != "" }) {
		if pause(ctx, time.Second) != nil {
			return
		}
	}
	d.locked(func() { delete(d.failed, host) })
	d.note("the operator powers %s on: %v", host, d.Power(ctx, "on", host))
}

// shutDownSite shuts the hosts down, and then the controllers. When the power returns, the last host is slow.
func (d *day) shutDownSite(ctx context.Context, o operation) error {
	each := func(nodes []string, spacing time.Duration, do func(node string) error) error {
		errs := make([]error, len(nodes))
		var all sync.WaitGroup
		for n, node := range nodes {
			all.Go(func() { errs[n] = do(node) })
			time.Sleep(spacing)
		}
		all.Wait()
		return errors.Join(errs...)
	}
	powerOff := func(node string) error { return errors.Join(d.halt(ctx, node, "poweroff"), d.Power(ctx, "off", node)) }
	if err := each(remoteNodes, 2*time.Second, powerOff); err != nil {
		return err
	}
	if err := each(controllers, 0, powerOff); err != nil {
		return err
	}
	d.locked(func() { d.clusterStarts = true })
	defer d.locked(func() { d.clusterStarts = false })
	restore, err := d.SlowFirmware(newHost, o.duration)
	if err != nil {
		return err
	}
	err = each(allMachines, 0, func(node string) error { return errors.Join(d.Power(ctx, "on", node), d.awaitMachine(ctx, node)) })
	return errors.Join(err, restore())
}
