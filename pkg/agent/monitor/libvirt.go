package monitor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/digitalocean/go-libvirt"
	"github.com/digitalocean/go-libvirt/socket/dialers"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// readOnlySockets are those of libvirtd, and of the daemon that replaces it where libvirt is split into modules.
var readOnlySockets = []string{"/run/libvirt/libvirt-sock-ro", "/run/libvirt/virtqemud-sock-ro"}

// Libvirt is the Hypervisor of this machine. It connects anew for each call, so a restart of libvirtd needs no
// handling.
type Libvirt struct {
	// Socket is the path of libvirt's read-only socket. If it is empty, the first usual one that exists is taken.
	// The writable socket has the same path without "-ro".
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

// call connects to one of libvirt's sockets for as long as use runs. If ctx ends first, the error is its cause.
func call(ctx context.Context, socket string, use func(*libvirt.Libvirt) error) (err error) {
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	}()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	// A deadline would not do: go-libvirt takes its error for a temporary one, and reads again in a tight loop.
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	daemon := libvirt.NewWithDialer(dialers.NewAlreadyConnected(conn))
	if err := daemon.ConnectToURI(libvirt.QEMUSystem); err != nil {
		return fmt.Errorf("open %s: %w", libvirt.QEMUSystem, err)
	}
	defer daemon.Disconnect() // otherwise libvirtd logs an error for each connection
	return use(daemon)
}

// Domains lists all domains, running or not. If ctx ends first, the error is its cause.
func (l Libvirt) Domains(ctx context.Context) (domains []protocol.Domain, err error) {
	err = call(ctx, l.socket(), func(daemon *libvirt.Libvirt) (err error) {
		domains, err = listDomains(daemon)
		return err
	})
	return domains, err
}

func listDomains(daemon *libvirt.Libvirt) ([]protocol.Domain, error) {
	// Without the flag, one domain whose QEMU hangs would block the whole list.
	records, err := daemon.ConnectGetAllDomainStats(nil, uint32(libvirt.DomainStatsState),
		uint32(libvirt.ConnectGetAllDomainsStatsNowait))
	if err != nil {
		return nil, fmt.Errorf("list the domains: %w", err)
	}
	domains := make([]protocol.Domain, 0, len(records))
	for _, r := range records {
		state, hasState := intField(r, libvirt.DomainStatsStateState)
		reason, hasReason := intField(r, libvirt.DomainStatsStateReason)
		if !hasState || !hasReason {
			return nil, errors.New("list the domains: one has no state")
		}
		domains = append(domains, protocol.Domain{ID: idOf(r.Dom), State: protocol.State(state), Reason: reason})
	}
	return domains, nil
}

// idOf returns the ID of a domain's instance.
func idOf(domain libvirt.Domain) string {
	u := domain.UUID
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:])
}

func intField(r libvirt.DomainStatsRecord, name string) (value int32, found bool) {
	for _, p := range r.Params {
		if p.Field == name {
			value, found = p.Value.I.(int32)
		}
	}
	return value, found
}
