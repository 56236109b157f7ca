package record

import (
	"fmt"
	"testing"
)

func TestGistIgnoresOnlyTheInstancesOwnNameAndID(t *testing.T) {
	const failed = "%[1]s could not be started on compute-%[2]s (%[3]s). To see it: openstack server show id-of-%[4]d"
	for _, c := range []struct {
		names, dests, reasons [2]string
		want                  bool
	}{
		{[2]string{"a", "my db"}, [2]string{"2", "2"}, [2]string{"No valid host", "No valid host"}, true},
		{[2]string{"a", "b"}, [2]string{"2", "2"}, [2]string{"No valid host", "Volume is busy"}, false},
		{[2]string{"disk", "memory"}, [2]string{"2", "2"}, [2]string{"No disk left", "No memory left"}, false},
		{[2]string{"2", "3"}, [2]string{"2", "3"}, [2]string{"No valid host", "No valid host"}, false},
	} {
		var keys [2]string
		for n, name := range c.names {
			text := fmt.Sprintf(failed, QuoteName(name), c.dests[n], c.reasons[n], n)
			keys[n] = Gist(text, name, fmt.Sprint("id-of-", n))
		}
		if got := keys[0] == keys[1]; got != c.want {
			t.Errorf("%q: equal: got %v, want %v", keys, got, c.want)
		}
	}
}
