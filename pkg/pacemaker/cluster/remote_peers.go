package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
)

// Peers returns the far ends of the established TCP connections to this machine's pacemaker_remote, in the kernel's
// notation. The port is that of PCMK_remote_port, as for the daemon. Unlike Pacemaker's tools, it sends the cluster
// nothing.
func (Parking) Peers() ([]string, error) {
	port, err := strconv.ParseUint(cmp.Or(os.Getenv("PCMK_remote_port"), remotePort), 10, 16)
	if err != nil {
		return nil, fmt.Errorf("read PCMK_remote_port: %w", err)
	}
	var peers []string
	for _, path := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a kernel may lack IPv6
			return nil, fmt.Errorf("list the connections to pacemaker_remote: %w", err)
		}
		for line := range strings.Lines(string(table)) {
			const local, remote, state, established = 1, 2, 3, "01"
			f := strings.Fields(line)
			if len(f) > state && f[state] == established && strings.HasSuffix(f[local], fmt.Sprintf(":%04X", port)) {
				peers = append(peers, f[remote])
			}
		}
	}
	return peers, nil
}
