package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// verificationLabels replace the state "back" of an evacuated instance.
var verificationLabels = map[verify.State]string{
	verify.Working: "working", verify.Starting: "started", verify.NeedsLook: "needs a look",
	verify.Unverified: "not verified", verify.Exempt: "evacuated",
}

// verificationSummary counts the evacuated instances by their verification, and names each cause of missing evidence once.
func (r Report) verificationSummary() string {
	var parts, causes []string
	add := func(s verify.State, one, many string) {
		if n := r.verified(s); n > 0 {
			parts = append(parts, screen.Plural(n, one, many))
		}
	}
	for _, i := range r.Instances {
		if v := i.Verification; v.State == verify.Unverified && !slices.Contains(causes, unavailable(v.Cause)) {
			causes = append(causes, unavailable(v.Cause))
		}
	}
	unverified := fmt.Sprintf("not verified (%s)", strings.Join(causes, "; "))
	add(verify.Working, "working", "working")
	add(verify.Starting, "started with no sign of life yet", "started with no sign of life yet")
	add(verify.NeedsLook, "needs a look", "need a look")
	add(verify.Unverified, unverified, unverified)
	add(verify.Exempt, "exempt from verification", "exempt from verification")
	if n := count(r.Instances, func(i Instance) bool { return i.NewHostFailed }); n > 0 {
		parts = append(parts, screen.Plural(n, "whose new host has failed too", "whose new hosts have failed too"))
	}
	return strings.Join(parts, ", ")
}

// unavailable says why an instance is not verified, as a clause.
func unavailable(c verify.Cause) string {
	switch c {
	case causeDisabled:
		return "verify_timeout is 0"
	case causeNotRecorded:
		return "the local journal has no result"
	}
	return c.Unavailable()
}

// finding is an instance that needs a look, for display.
type finding struct {
	Headline, LikelyCause string
	Commands              []string
}

// findingTexts describes the instances that need a look.
func (r Report) findingTexts() (all []finding) {
	for _, i := range r.findings() {
		v, label := i.Verification, "Suspected"
		if v.Certain {
			label = "Broken"
		}
		f := finding{Headline: sanitize(fmt.Sprintf("%s: %s on %s. %s", label, i.displayName(), i.On, v.Evidence)),
			LikelyCause: sanitize(v.LikelyCause)}
		for _, command := range v.Commands {
			f.Commands = append(f.Commands, sanitize(command))
		}
		all = append(all, f)
	}
	return all
}
