package check

import (
	"errors"
	"fmt"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

func TestAFailedLoginIsExplainedByItsFirstCause(t *testing.T) {
	noURL, noUser := errors.New("auth_url is missing"), errors.New("username is missing")
	noCluster := fmt.Errorf("%w: cibadmin: exit status 102", cluster.ErrUnavailable)
	for _, tt := range []struct {
		err  error
		want string
	}{
		{noUser, "username is missing"},
		{errors.Join(noURL, noUser), "auth_url is missing; 1 more problem"},
		{errors.Join(noCluster, noURL, noUser), "There are no credentials, because Pacemaker is unreachable from here"},
	} {
		if got := loginFailure(tt.err); got != tt.want {
			t.Errorf("got %q, expected %q", got, tt.want)
		}
	}
}
