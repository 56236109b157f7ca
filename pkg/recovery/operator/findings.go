package operator

import (
	"context"
	"errors"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Dismiss closes the findings and the warnings about the instances that were evacuated from a host or started on
// it, and returns their number. The supervisors stop probing those instances. It fails if there is none.
func (o Commands) Dismiss(ctx context.Context, recordStore store.Verifications, host string) (int, error) {
	if o.Members != nil {
		view, err := o.Members.View(ctx)
		if err != nil {
			return 0, err
		}
		if !view.Quorum {
			return 0, errors.New("this partition of the cluster has no quorum: run the command on another controller")
		}
	}
	all, err := verify.Load(ctx, recordStore)
	if err != nil {
		return 0, err
	}
	var withFindings []string
	for _, v := range all {
		if dismissible(v) > 0 {
			withFindings = append(withFindings, v.Host)
		}
	}
	var dismissed []verify.Verification
	findings := 0
	for _, ofRestarts := range []bool{false, true} {
		picked := pick(all, ofRestarts, host)
		if len(picked) > 1 {
			return 0, fmt.Errorf("host %s: the name matches %s and %s: give the full name", host,
				picked[0].Host, picked[1].Host)
		}
		for _, v := range picked {
			findings += dismissible(v)
			dismissed = append(dismissed, v.Dismiss().Among(len(all)))
		}
	}
	if findings == 0 {
		return 0, fmt.Errorf("host %s: no instance that was evacuated from it or started on it needs a look%s", host,
			hostname.Hint(host, withFindings))
	}
	return findings, verify.Save(ctx, recordStore, dismissed)
}

// pick returns the verifications of one kind that match a host's name best.
func pick(all []verify.Verification, ofRestarts bool, host string) (picked []verify.Verification) {
	all = lists.Filter(all, func(v verify.Verification) bool { return v.OfRestarts == ofRestarts })
	var names []hostname.Names
	for _, v := range all {
		names = append(names, hostname.Names{Host: v.Host, Node: v.Source})
	}
	for _, n := range hostname.Pick(names, host) {
		picked = append(picked, all[n])
	}
	return picked
}

func dismissible(v verify.Verification) int { return v.Count(verify.NeedsLook) + len(v.DiskWarnings()) }
