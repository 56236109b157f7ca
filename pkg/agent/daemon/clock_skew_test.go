package daemon

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestSkewAttributeIgnoresJitter(t *testing.T) {
	var now nova.Skew
	text := skewAttribute(func() nova.Skew { return now })
	for _, step := range []struct {
		least, most time.Duration
		want        string
	}{
		{0, 0, "0s"}, {0, time.Second, "0s"}, {-3 * time.Minute, -179 * time.Second, "3m0s"}, {-3 * time.Minute, 0, "3m0s"}, {0, 0, "0s"},
	} {
		now = nova.Skew{Min: step.least, Max: step.most}
		if got := text(); got != step.want {
			t.Errorf("from %v to %v: %s, expected %s", step.least, step.most, got, step.want)
		}
	}
}
