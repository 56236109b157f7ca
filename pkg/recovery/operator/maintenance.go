package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file keeps admit away from the hosts in maintenance: it would power a machine on under a technician's hands.

// ErrInMaintenance is wrapped by the error with which admit refuses such a host.
var ErrInMaintenance = errors.New("it is in maintenance")

// CheckAdmit returns an error if the host is in maintenance, so that nobody is asked in vain. Admit checks that again.
func (o Commands) CheckAdmit(ctx context.Context, h Host) error {
	r := h.Record.Record
	r.Host = cmp.Or(r.Host, h.Service.Host, h.Name)
	var err error
	if r.Node == "" && o.Node != nil { // a window has the node's name, which a host map may have mapped to another one
		r.Node, err = o.Node(ctx, r.Host, h.Name)
	}
	var windows []record.Disarmed
	if err == nil {
		windows, err = o.Records.Disarmed(ctx)
	}
	if err != nil {
		return fmt.Errorf("host %s: it is not admitted, because it may be in maintenance: %w", h.Name, err)
	}
	if window, covered := hostname.Maintenance(windows, r, h.Service.Host); covered {
		return fmt.Errorf("host %s: %w (%s), and somebody may be working on it. When the work is done: "+
			"nova-evac maintenance --end %s", h.Name, ErrInMaintenance, record.Foreign(window.Reason), window.Host)
	}
	return nil
}
