package instancemonitor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/digitalocean/go-libvirt"
	"github.com/digitalocean/go-libvirt/socket/dialers"
)

// readOnlySockets are those of libvirtd, and of the daemon that replaces it where libvirt is split into modules.
var readOnlySockets = []string{"/run/libvirt/libvirt-sock-ro", "/run/libvirt/virtqemud-sock-ro"}

// Libvirt lists the domains of this machine. It connects anew for each list, so a restart of libvirtd needs no
// handling.
type Libvirt struct {
	// Socket is the path of libvirt's read-only socket. If it is empty, the first usual one that exists is taken.
	Socket string
}

func (l Libvirt) socket() string {
	if l.Socket != "" {
		return l.Socket
	}
	for _, path := range readOnlySockets {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return readOnlySockets[0]
}

// Domains lists all domains, running or not. If ctx ends first, the error is its cause.
func (l Libvirt) Domains(ctx context.Context) ([]Domain, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", l.socket())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	// A deadline would not do: go-libvirt takes its error for a temporary one, and reads again in a tight loop.
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	domains, err := listDomains(libvirt.NewWithDialer(dialers.NewAlreadyConnected(conn)))
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return domains, err
}

func listDomains(daemon *libvirt.Libvirt) ([]Domain, error) {
	if err := daemon.ConnectToURI(libvirt.QEMUSystem); err != nil {
		return nil, fmt.Errorf("open %s: %w", libvirt.QEMUSystem, err)
	}
	defer daemon.Disconnect() // otherwise libvirtd logs an error for each connection
	// Without the flag, one domain whose QEMU hangs would block the whole list.
	records, err := daemon.ConnectGetAllDomainStats(nil, uint32(libvirt.DomainStatsState),
		uint32(libvirt.ConnectGetAllDomainsStatsNowait))
	if err != nil {
		return nil, fmt.Errorf("list the domains: %w", err)
	}
	domains := make([]Domain, 0, len(records))
	for _, r := range records {
		state, hasState := intField(r, libvirt.DomainStatsStateState)
		reason, hasReason := intField(r, libvirt.DomainStatsStateReason)
		if !hasState || !hasReason {
			return nil, errors.New("list the domains: one has no state")
		}
		u := r.Dom.UUID
		id := fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:])
		domains = append(domains, Domain{ID: id, State: State(state), Reason: reason})
	}
	return domains, nil
}

func intField(r libvirt.DomainStatsRecord, name string) (value int32, found bool) {
	for _, p := range r.Params {
		if p.Field == name {
			value, found = p.Value.I.(int32)
		}
	}
	return value, found
}
