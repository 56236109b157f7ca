package evacuate

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

func TestStatusHasTheAdviceForTheStepThatHasFailed(t *testing.T) {
	for step, want := range map[nova.Step]string{
		nova.StepLookup: "name servers", nova.StepConnection: "listens", nova.StepTLS: "serves TLS",
		nova.StepLogin: "Keystone and its database", nova.StepToken: "Fernet keys", nova.StepRequest: "load balancer",
	} {
		// A login that fails at any step counts as a failure of Keystone.
		err := &nova.Error{Op: "list compute services", Kind: nova.ErrNotSent, Step: step, Message: "no answer"}
		if step != nova.StepRequest {
			err.DependencyFailure.Service = nova.Keystone
		}
		m := ErrorMessage(err)
		wording.CheckMessage(t, m)
		if !strings.Contains(m.Action, want) {
			t.Errorf("%s: got %q, want advice about %q", step, m.Action, want)
		}
	}
}
