package guests

import (
	"context"
	"errors"
	"fmt"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// MarkDeleter deletes the marks of hosts that are gone.
type MarkDeleter struct {
	Services     func(context.Context) ([]nova.Service, error)
	Records      store.Records
	EnsureQuorum func(context.Context) error
	Monitors     instancemonitor.Monitors
	Log          *logrus.Entry
}

// Delete is the value of Options.DeleteMarks. Each supervisor may delete, since a repetition is harmless.
func (d MarkDeleter) Delete(ctx context.Context, abandoned map[string][]string) error {
	services, servicesErr := d.Services(ctx)
	records, recordsErr := d.Records.Query(ctx)
	if err := errors.Join(servicesErr, recordsErr, d.EnsureQuorum(ctx)); err != nil {
		return err
	}
	var errs []error
	for host, writers := range abandoned {
		retired := disks.Retired(writers, services, records)
		if len(retired) == 0 {
			continue
		}
		if _, err := d.Monitors.Disks(ctx, host, instancemonitor.DiskQuestion{Retired: retired}); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", host, err))
			continue
		}
		d.Log.WithField("host", host).Infof("its monitor deletes the marks of %v, which Nova no longer lists", retired)
	}
	return errors.Join(errs...)
}
