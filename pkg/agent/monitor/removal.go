package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file has the steps of a removal that a Remover has accepted.
//
// The guest's ports stay in Open vSwitch. That does no harm: the kernel's datapath drops a tap that is deleted, OVN
// reports its port as down, and the rebuilt guest's tap is opened under the same name (seen with Linux 6.1, Open
// vSwitch 3.1 and OVN 23.03).

const (
	// RemovalTimeout is how long after its acceptance a removal has ended or failed.
	RemovalTimeout = 2 * protocol.ShutdownTimeout
	// pressInterval is how often the power button is pressed. A guest that boots misses it.
	pressInterval = 5 * time.Second
	// stepInterval is how soon a guest that has shut down is noticed. Its users wait meanwhile.
	stepInterval = 500 * time.Millisecond
)

// removal ends the guest that was created at a time, and no other. It does not check the age again: a guest that has
// been shut down must also be undefined, or its instance stays down.
type removal struct {
	hypervisor Hypervisor
	id         string
	created    time.Time
	log        *logrus.Entry

	began, lastPress time.Time
}

// run returns nil when the guest is gone. It repeats a step that fails, since libvirtd may be restarting.
func (r *removal) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, RemovalTimeout)
	defer cancel()
	r.began = time.Now()
	for {
		isGone, err := r.step(ctx)
		if isGone {
			return nil
		}
		select {
		case <-time.After(stepInterval):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return cmp.Or(err, errors.New("its domain is still there"))
		}
	}
}

// step inspects the domain, and does at most one thing to it. So each change follows a fresh proof of its identity.
func (r *removal) step(ctx context.Context) (isGone bool, err error) {
	brief, cancel := withLibvirtTimeout(ctx)
	defer cancel()
	domain, err := r.hypervisor.Inspect(brief, r.id)
	switch {
	case errors.Is(err, ErrNoDomain):
		r.log.Info("the guest's domain is gone")
		return true, nil
	case err != nil:
		return false, fmt.Errorf("inspect its domain: %w", err)
	case !domain.Created.Equal(r.created):
		r.log.Warn("the guest has been replaced by another, which stays")
		return true, nil
	case domain.IsBusy:
		return false, errors.New(protocol.Busy.Explain())
	case domain.State == protocol.ShutOff:
		if err := r.hypervisor.Undefine(brief, r.id); err != nil {
			return false, fmt.Errorf("undefine its domain: %w", err)
		}
		r.log.Info("removed the guest, and kept its disks")
		return true, nil
	case time.Since(r.began) >= protocol.ShutdownTimeout:
		if err := r.hypervisor.Destroy(ctx, r.id); err != nil { // libvirt waits for QEMU to end
			return false, fmt.Errorf("destroy its domain: %w", err)
		}
		r.log.Warnf("destroyed the guest, which has ignored its power button for %v", protocol.ShutdownTimeout)
	case time.Since(r.lastPress) >= pressInterval:
		r.lastPress = time.Now()
		if err := r.hypervisor.PressPowerButton(brief, r.id); err != nil {
			return false, fmt.Errorf("press its power button: %w", err)
		}
	}
	return false, nil
}
