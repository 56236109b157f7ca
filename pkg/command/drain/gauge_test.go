package drain

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

const samplePeriod = pollsPerListing * PollInterval

// copier is QEMU's copy of a guest's memory. Each pass is ratio times the one before, and at least hot bytes.
type copier struct {
	size, perSecond, hot int64
	ratio                float64
}

// at returns the bytes after a time, and whether the copy still runs.
func (c copier) at(elapsed time.Duration) (nova.Bytes, bool) {
	sent, pass := c.perSecond*int64(elapsed/time.Second), c.size
	for rest := sent; pass > c.perSecond/20; pass = max(int64(float64(pass)*c.ratio), c.hot) { // 50 ms of downtime
		if rest < pass {
			return nova.Bytes{Total: c.size, Sent: sent, Remaining: pass - rest}, true
		}
		rest -= pass
	}
	return nova.Bytes{}, false
}

// firstStall samples a migration from a time on. It returns its first stall, if any, and the time of that or of its
// end.
func firstStall(from time.Duration, at func(time.Duration) (nova.MigrationProgress, bool)) (Stall, time.Duration) {
	var g gauge
	for elapsed := from; ; elapsed += samplePeriod {
		p, runs := at(elapsed)
		if !runs || elapsed > 72*time.Hour {
			return "", elapsed
		}
		g = g.with(p, time.Unix(0, 0).Add(elapsed))
		if g.stall() != "" {
			return g.stall(), elapsed
		}
	}
}

func (c copier) asMemory(elapsed time.Duration) (nova.MigrationProgress, bool) {
	bytes, runs := c.at(elapsed)
	return nova.MigrationProgress{Memory: bytes}, runs
}

// eachCopier calls test for guests of 1 GiB to 1 TiB, on links of 100 Mbit/s to 25 Gbit/s, and for several phases of
// the samples.
func eachCopier(test func(c copier, from time.Duration)) {
	for _, gibibytes := range []int64{1, 4, 8, 32, 100, 1024} {
		for _, rate := range []int64{11, 110, 1100, 2800} {
			for _, from := range []time.Duration{0, 3 * time.Second, 7 * time.Second} {
				if gibibytes <= 10*rate {
					test(copier{size: gibibytes * gibibyte, perSecond: rate * mebibyte}, from)
				}
			}
		}
	}
}

func TestTheGaugeLetsAConvergingMigrationRun(t *testing.T) {
	eachCopier(func(c copier, from time.Duration) {
		for _, c.ratio = range []float64{0, 0.3, 0.5, 0.7, 0.8, 0.85, 0.88} {
			if stall, after := firstStall(from, c.asMemory); stall != "" {
				t.Errorf("%+v from %v: %s after %v", c, from, stall, after)
			}
		}
	})
}

func TestTheGaugeFindsAMigrationThatDoesNotConverge(t *testing.T) {
	eachCopier(func(c copier, from time.Duration) {
		for _, c.hot = range []int64{c.size, c.size / 3, c.size / 100} {
			if c.hot <= c.perSecond/20 {
				continue
			}
			stall, after := firstStall(from, c.asMemory)
			limit := time.Duration((c.size+(throttlePasses+3)*c.hot)/c.perSecond)*time.Second + 8*time.Minute
			if stall != NotConverging || after <= maxFutileRounds*minRound || after > limit {
				t.Errorf("%+v from %v: %q after %v, want %s within %v", c, from, stall, after, NotConverging, limit)
			}
		}
	})
}

// throttledPasses returns the passes of a guest that rewrites hot bytes at a rate, under QEMU's auto-converge. It is
// nil if even the last step of the throttle does not end the migration.
func throttledPasses(c copier, dirtyPerSecond int64) (passes []int64) {
	var throttle, excesses int64
	for pass := c.size; pass > c.perSecond/20; {
		if passes = append(passes, pass); len(passes) > 100 {
			return nil
		}
		dirtied := min(c.hot, pass/100*(100-throttle)*(dirtyPerSecond/mebibyte)/(c.perSecond/mebibyte))
		if dirtied > pass/2 {
			excesses++
		}
		if excesses == 2 {
			excesses, throttle = 0, min(99, max(20, throttle+10))
		}
		pass = dirtied
	}
	return passes
}

func TestTheGaugeLetsAutoConvergeFinish(t *testing.T) {
	eachCopier(func(c copier, from time.Duration) {
		for _, c.hot = range []int64{c.size, c.size / 3, c.size / 20} {
			for _, factor := range []int64{1, 2, 4, 9, 20, 50} { // the last three need the last steps
				passes := throttledPasses(c, factor*c.perSecond)
				if passes == nil {
					t.Fatalf("%+v at %d times the link does not converge", c, factor)
				}
				stall, after := firstStall(from, func(elapsed time.Duration) (nova.MigrationProgress, bool) {
					sent, end := c.perSecond*int64(elapsed/time.Second), int64(0)
					for _, pass := range passes {
						if end += pass; sent < end {
							bytes := nova.Bytes{Total: c.size, Sent: sent, Remaining: end - sent}
							return nova.MigrationProgress{Memory: bytes}, true
						}
					}
					return nova.MigrationProgress{}, false
				})
				if stall != "" {
					t.Errorf("%+v at %d times the link, from %v: %s after %v", c, factor, from, stall, after)
				}
			}
		}
	})
}

func TestTheGaugeJudgesDisksAndMemoryApart(t *testing.T) {
	const rate, diskTime = 100 * mebibyte, 10 * time.Minute
	memory := copier{size: 256 * gibibyte, perSecond: rate, ratio: 0.5}
	// disks has a copy that gains on its guest for diskTime, and then has left bytes remaining.
	disks := func(elapsed time.Duration, left int64) nova.Bytes {
		sent, remaining := rate*int64(elapsed.Seconds()), left+rate/4*int64(max(diskTime-elapsed, 0).Seconds())
		return nova.Bytes{Total: sent + remaining, Sent: sent, Remaining: remaining}
	}
	for name, c := range map[string]struct {
		left        int64
		memoryAfter func(time.Duration) (nova.Bytes, bool)
		want        Stall
	}{
		"both converge": {0, memory.at, ""},
		"the disks do not": {gibibyte,
			func(time.Duration) (nova.Bytes, bool) { return nova.Bytes{}, true }, DisksNotConverging},
		"only the guest's writes get through": {0,
			func(time.Duration) (nova.Bytes, bool) { return memory.at(time.Second) }, Silent},
	} {
		got, after := firstStall(0, func(elapsed time.Duration) (p nova.MigrationProgress, runs bool) {
			p.Disks, runs = disks(elapsed, c.left), true
			if elapsed >= diskTime {
				p.Memory, runs = c.memoryAfter(elapsed - diskTime)
			}
			return p, runs
		})
		if got != c.want || after < diskTime {
			t.Errorf("%s: %q after %v, want %q", name, got, after, c.want)
		}
	}
}

func TestTheGaugeFindsASilenceAtItsLimit(t *testing.T) {
	c := copier{size: gibibyte, perSecond: mebibyte}
	for name, at := range map[string]func(time.Duration) (nova.MigrationProgress, bool){
		"it never begins": func(time.Duration) (nova.MigrationProgress, bool) { return nova.MigrationProgress{}, true },
		"it stops":        func(time.Duration) (nova.MigrationProgress, bool) { return c.asMemory(time.Minute) },
	} {
		if stall, after := firstStall(0, at); stall != Silent || after != maxSilence {
			t.Errorf("%s: %q after %v, want %s after %v", name, stall, after, Silent, maxSilence)
		}
	}
	const burst = maxSilence
	stall, after := firstStall(0, func(elapsed time.Duration) (nova.MigrationProgress, bool) {
		return c.asMemory(elapsed.Truncate(burst))
	})
	if stall != "" {
		t.Errorf("a migration that sends in bursts: %s after %v", stall, after)
	}
}
