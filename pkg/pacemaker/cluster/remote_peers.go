package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strconv"

	"github.com/prometheus/procfs"
)

// Peers returns the far ends of the established TCP connections to this machine's pacemaker_remote, as host:port.
// The port is that of PCMK_remote_port, as for the daemon. Unlike Pacemaker's tools, it sends the cluster nothing.
func (Parking) Peers() ([]string, error) {
	port, err := strconv.ParseUint(cmp.Or(os.Getenv("PCMK_remote_port"), remotePort), 10, 16)
	if err != nil {
		return nil, fmt.Errorf("read PCMK_remote_port: %w", err)
	}
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return nil, fmt.Errorf("list the connections to pacemaker_remote: %w", err)
	}
	var peers []string
	for _, list := range []func() (procfs.NetTCP, error){proc.NetTCP, proc.NetTCP6} {
		sockets, err := list()
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a kernel may lack IPv6
			return nil, fmt.Errorf("list the connections to pacemaker_remote: %w", err)
		}
		for _, s := range sockets {
			const established = 1
			if s.St == established && s.LocalPort == port {
				peers = append(peers, net.JoinHostPort(s.RemAddr.String(), strconv.FormatUint(s.RemPort, 10)))
			}
		}
	}
	return peers, nil
}
