package check

import (
	"cmp"
	"errors"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// reservingSteps names the manual's procedure that reserves evacuations for nova-evac's user.
const reservingSteps = `docs/security.md, "Reserving evacuations"`

// checkEvacuationPolicy reports what Nova has answered to the probe of an account. No probe can show that Nova refuses
// other users. But a user who may evacuate without the manual's role shows that the manual's rule is absent.
func (ck *checker) checkEvacuationPolicy(a Credentials) {
	subject := cmp.Or(a.Resources, "you")
	switch err := a.EvacuationErr; {
	case !a.IsProbed:
	case nova.IsEvacuationForbidden(err):
		ck.add(Broken, Policy, subject,
			"Nova's policy "+nova.EvacuationPolicy+" refuses the user, so no instance would be evacuated",
			nova.GrantAdvice+" ("+reservingSteps+")")
	case errors.Is(err, nova.ErrNothingToProbe):
		ck.add(Hint, Policy, subject,
			"It is unchecked whether the user may evacuate: Nova answers that only for an existing instance",
			"run nova-evac check again when the cloud has an instance")
	case err != nil:
		ck.addQueryError(err, Warning, "It is unknown whether the user may evacuate", nova.EvacuationPolicy)
	case !slices.Contains(a.Roles, nova.EvacuatorRole):
		ck.add(Hint, Policy, subject,
			"The user may evacuate without the role "+nova.EvacuatorRole+", so other administrators probably may too. "+
				"A 'nova host-evacuate' during a recovery can start instances twice (split brain)",
			"reserve evacuations for this user in Nova's policy ("+reservingSteps+")")
	}
}
