package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Disk says whether an evacuation may have replaced an instance's root or ephemeral disk by a blank one. No API shows
// whether it has: a destination that does not find the disk builds a new one, and reports success.
type Disk string

// The values of Disk. They are stored, and never change.
const (
	// DiskUnjudged: Nova has yet to tell.
	DiskUnjudged Disk = ""
	// DiskKept: the instance has only volumes, or its disks are declared as shared, or it is gone.
	DiskKept Disk = "kept"
	// DiskAtRisk: the disk may have been replaced, and operators are warned. No setting had accepted that: an operator has
	// given the disk up, or another client or a supervisor of 0.8.0 has evacuated the instance.
	DiskAtRisk Disk = "at_risk"
	// DiskAccepted: the same without a warning. The site or the flavor has set evacuate, an operator has dismissed the
	// warning, or it has expired.
	DiskAccepted Disk = "accepted"
)

// diskOrder has the values in the order in which they replace each other.
var diskOrder = []Disk{DiskUnjudged, DiskKept, DiskAtRisk, DiskAccepted}

// MayBeReplaced reports whether the instance may have lost the data on its local disk.
func (d Disk) MayBeReplaced() bool { return d == DiskAtRisk || d == DiskAccepted }

func (d Disk) later(other Disk) Disk {
	return diskOrder[max(slices.Index(diskOrder, d), slices.Index(diskOrder, other), 0)]
}

// expired returns the value once Nova no longer lists the evacuation: the instance is deleted, or Retention is over.
func (d Disk) expired() Disk {
	if d.MayBeReplaced() {
		return DiskAccepted
	}
	return DiskKept
}

// ReplacedDisks returns the results of the instances whose disks may have been replaced.
func (v Verification) ReplacedDisks() []Result {
	return lists.Filter(v.Results, func(r Result) bool { return r.DiskMayBeReplaced() })
}

// DiskWarnings returns those of ReplacedDisks of which operators are warned.
func (v Verification) DiskWarnings() []Result {
	return lists.Filter(v.Results, func(r Result) bool { return r.WarnsOfDisk() })
}

// HasUnjudgedDisks reports whether an instance whose verification has ended still lacks its Disk.
func (v Verification) HasUnjudgedDisks() bool {
	return slices.ContainsFunc(v.Results, func(r Result) bool {
		return r.Disk == DiskUnjudged && r.State != Starting && r.Instance != ""
	})
}

// diskKey begins the key of the list of the results that have one value of Disk.
const diskKey = "disk,"

// diskLists encodes the results' Disk: one list for each value, after a space.
func diskLists(results []Result) (all []string) {
	evacuations := map[Disk][]int{}
	for _, r := range results {
		evacuations[r.Disk] = append(evacuations[r.Disk], r.Evacuation)
	}
	for _, d := range []Disk{DiskAtRisk, DiskAccepted, DiskKept} { // a value at its limit loses the last ones
		if len(evacuations[d]) > 0 {
			all = append(all, fmt.Sprintf(" %s%s=%s", diskKey, d, encodeSteps(evacuations[d])))
		}
	}
	return all
}

// parseDiskLists returns the Disk of each evacuation in the pairs of a stored value.
func parseDiskLists(pairs map[string]string) map[int]Disk {
	disks := map[int]Disk{}
	for _, d := range diskOrder {
		for _, id := range parseSteps(pairs[diskKey+string(d)]) {
			disks[id] = d
		}
	}
	return disks
}

// DiskAPI is what a DiskJudge reads. *nova.Client implements it.
type DiskAPI interface {
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	RootOnVolume(ctx context.Context, server nova.Server) (bool, error)
}

// DiskJudge tells which instances may lose a disk by their evacuation. It reads the aggregates at most once, and is
// safe for concurrent use.
type DiskJudge struct {
	API DiskAPI
	// Rules are the site's, whatever the host's record says.
	Rules rules.Set

	// The first caller that needs the aggregates reads them, and closes hasRead. The others wait for that channel and
	// not for a mutex, under which a simulation's clock would stand still.
	once    sync.Once
	hasRead chan struct{}
	facts   rules.CloudFacts
	err     error
}

// Source is the host from which instances are evacuated.
type Source struct {
	// Host is its name in Nova.
	Host string
	// GaveUpDisks is true if an operator has given up its disks. A declaration then protects none.
	GaveUpDisks bool
}

// Of returns what the evacuation of an instance does to its disk. On an error, that is DiskUnjudged.
func (j *DiskJudge) Of(ctx context.Context, from Source, s nova.Server) (Disk, error) {
	if mayHaveDisk, _ := (rules.HostFacts{}).HasDiskOf(s); !mayHaveDisk {
		return DiskKept, nil
	}
	if !from.GaveUpDisks {
		isDeclared, err := j.isDeclared(ctx, from.Host)
		if err != nil {
			return DiskUnjudged, err
		}
		if isDeclared {
			return DiskKept, nil
		}
	}
	switch hasDisk, err := j.hasDisk(ctx, s); {
	case err != nil:
		return DiskUnjudged, err
	case !hasDisk:
		return DiskKept, nil
	case j.Rules.GivesUpDiskOf(s):
		return DiskAccepted, nil
	}
	return DiskAtRisk, nil
}

// hasDisk reports whether an instance has a disk that is not a volume. After a denial that stays unknown, which is a
// risk.
func (j *DiskJudge) hasDisk(ctx context.Context, s nova.Server) (bool, error) {
	hasDisk, missing := rules.HostFacts{}.HasDiskOf(s)
	if missing != rules.RootDisk {
		return hasDisk, nil
	}
	onVolume, err := j.API.RootOnVolume(ctx, s)
	switch {
	case errors.Is(err, nova.ErrNotFound):
		return false, nil
	case nova.IsDenied(err):
		return true, nil
	}
	return !onVolume, err
}

// isDeclared reports whether a host is declared to share its disks.
func (j *DiskJudge) isDeclared(ctx context.Context, host string) (bool, error) {
	isFirst := false
	j.once.Do(func() { isFirst, j.hasRead = true, make(chan struct{}) })
	if isFirst {
		var all []nova.Aggregate
		all, j.err = j.API.Aggregates(ctx)
		j.facts = j.facts.WithAggregates(all)
		close(j.hasRead)
	}
	<-j.hasRead
	return j.facts.Of(nova.Service{Host: host}).SharesDisks(), j.err
}

// OfAll is Of for several instances. It returns the values in their order, and the first error.
func (j *DiskJudge) OfAll(ctx context.Context, from Source, servers []nova.Server) ([]Disk, error) {
	disks := make([]Disk, len(servers))
	var group errgroup.Group
	group.SetLimit(Concurrency)
	for n, s := range servers {
		group.Go(func() (err error) {
			disks[n], err = j.Of(ctx, from, s)
			return err
		})
	}
	err := group.Wait()
	return disks, err
}

// judgeDisks judges the disks of a host's arrivals. It uses the evidence of their first probes, and so costs few
// requests. It asks Nova only about an instance whose verification has ended without that. It leaves those to a
// Prover that need a Proof.
func (t *Tracker) judgeDisks(
	ctx context.Context, judge *DiskJudge, h *trackedHost, evidence map[string]*Evidence,
) error {
	from := Source{Host: h.Source, GaveUpDisks: t.GaveUpDisks != nil && t.GaveUpDisks(h.Host)}
	hasMarked := t.HasMarked != nil && t.HasMarked(h.Host)
	due := lists.Without(h.Results, func(r Result) bool {
		awaitsProbe := r.State == Starting && evidence[r.Instance] == nil
		return r.Disk != DiskUnjudged || r.Instance == "" || awaitsProbe || r.isToBeProven(hasMarked)
	})
	ctx, cancel := context.WithTimeout(ctx, requestTimeout) // the next poll continues
	defer cancel()
	var group errgroup.Group
	group.SetLimit(Concurrency)
	for n := range due {
		group.Go(func() (err error) {
			r, e := &due[n], evidence[due[n].Instance]
			if e == nil {
				e = &Evidence{}
				e.Server, e.ServerErr = t.Nova.Server(ctx, r.Instance)
			}
			switch {
			case errors.Is(e.ServerErr, nova.ErrNotFound):
				r.Disk = DiskKept
			case e.ServerErr == nil && !e.Server.Partial:
				r.Name, r.Host, r.Project = e.Server.Name, cmp.Or(r.Host, e.Server.Host), e.Server.Project
				r.Disk, err = judge.Of(ctx, from, e.Server)
			}
			return err
		})
	}
	err := group.Wait()
	h.Verification = h.with(due)
	return err
}

// exemptAll ends the verification of all instances, because the operator has disabled it.
func (h *trackedHost) exemptAll() {
	open := lists.Filter(h.Results, func(r Result) bool { return r.State.Open() })
	for n := range open {
		open[n].State, open[n].Cause = Exempt, Disabled
	}
	h.Verification = h.with(open)
}

// DiskReplaced is the sentence that every channel has for an instance whose Disk may be replaced.
const DiskReplaced = "Its local disk may have been replaced by a blank one."

// SaveDisks says what an operator can do about the replaced disks of the instances that have left a host.
func SaveDisks(host string) string {
	return host + " deletes the old disks when its nova-compute starts. To keep it off: nova-evac hold " + host
}
