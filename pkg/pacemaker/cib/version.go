package cib

import (
	"fmt"
	"slices"
	"strings"
)

// PacemakerVersion returns the release that the DC runs, such as 2.1.5, or "" if the cluster has never had a DC.
func (c Config) PacemakerVersion() string {
	version, _, _ := strings.Cut(c.Property("dc-version"), "-") // 2.1.5-a3f44794f94
	return version
}

// CheckPacemakerVersion returns an error if the DC is known to run a release before 2.1.5. Their attrd_updater has
// another exit code for an attribute that is not set. Accepting that would not do: 2.1.2 also dates fencings by the
// machine's uptime, and can fence a remote node whose connection is stopped.
func (c Config) CheckPacemakerVersion() error {
	actual := make([]int, 3)
	_, err := fmt.Sscanf(c.PacemakerVersion(), "%d.%d.%d", &actual[0], &actual[1], &actual[2])
	if err == nil && slices.Compare(actual, []int{2, 1, 5}) < 0 {
		return fmt.Errorf("nova-evac does not work on Pacemaker before 2.1.5, as on Ubuntu 22.04, and this cluster runs %s",
			c.PacemakerVersion())
	}
	return nil
}
