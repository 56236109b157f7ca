package daemon

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// minSkewChange is the smallest change that a supervisor announces. The difference of the clocks varies by a second
// from one answer of Nova to the next.
const minSkewChange = 2 * time.Second

// skewAttribute returns a function that yields the value of cluster.ClockAttribute: the distance between this
// machine's clock and Nova's. The value follows only changes of minSkewChange or more.
func skewAttribute(skew func() nova.Skew) func() string {
	announced := time.Duration(-1)
	return func() string {
		if far := skew().Magnitude().Round(time.Second); announced < 0 || (far-announced).Abs() >= minSkewChange {
			announced = far
		}
		return announced.String()
	}
}
