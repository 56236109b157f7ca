package instancemonitor

import (
	"fmt"
	"strings"
)

// newerThanCompute is part of the protocol: a client has only the text of a monitor's error.
const newerThanCompute = "has changed since nova-compute started"

// NewerSettings returns the error of a monitor that cannot tell whether nova-compute uses what a file says now.
func NewerSettings(file string) error {
	return fmt.Errorf("%s %s, and no new guest confirms its storage: restart nova-compute", file, newerThanCompute)
}

// IsNewerSettings reports whether a monitor's error is one of NewerSettings, which a restart of nova-compute ends.
func IsNewerSettings(err error) bool {
	return err != nil && strings.Contains(err.Error(), newerThanCompute)
}
