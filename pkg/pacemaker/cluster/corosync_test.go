package cluster

import (
	"slices"
	"testing"
)

func TestMembershipIsReadFromCorosync(t *testing.T) {
	for _, incomplete := range []string{"", "Quorate: Yes\n"} {
		if m, err := parseMembership(incomplete); err == nil {
			t.Errorf("%q is read as %+v", incomplete, m)
		}
	}
	m, err := parseMembership(`Quorum information
------------------
Nodes:            2
Node ID:          1
Quorate:          Yes

Membership information
----------------------
    Nodeid      Votes    Qdevice Name
         1          1    A,V,NMW 192.0.2.11 (local)
3232235778          1    A,V,NMW 192.0.2.12
         0          1            Qdevice
`)
	if err != nil || !m.Quorum || !slices.Equal(m.IDs, []string{"1", "3232235778"}) {
		t.Errorf("%+v", m)
	}
}
