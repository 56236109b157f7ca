package findings

import (
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// services is what is kept of the lists of Nova's services.
type services struct {
	mu sync.Mutex
	// listed is the last list that has succeeded, at listedAt. hasFailed is true if a later one has not.
	listed     []nova.Service
	listedAt   time.Time
	hasFailed  bool
	heartbeats disks.Heartbeats
}

// OnServices takes the result of each list of Nova's services.
func (l *Latest) OnServices(list []nova.Service, err error) {
	s, now := &l.services, l.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasFailed = err != nil
	if err == nil {
		s.listed, s.listedAt, s.heartbeats = list, now, s.heartbeats.After(list, now)
	}
}

// Services returns the last list that has succeeded, however old. The caller must not modify it.
func (l *Latest) Services() []nova.Service {
	l.services.mu.Lock()
	defer l.services.mu.Unlock()
	return l.services.listed
}

// FreshServices is like Services, unless the last list has failed or a host may have gone down since.
func (l *Latest) FreshServices() (list []nova.Service, isFresh bool) {
	s := &l.services
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasFailed || l.Now().Sub(s.listedAt) > timing.ServiceDownTime {
		return nil, false
	}
	return s.listed, true
}

func (l *Latest) heartbeats() disks.Heartbeats {
	l.services.mu.Lock()
	defer l.services.mu.Unlock()
	return l.services.heartbeats
}

// ListedName returns the name of r's host in the last list of Nova's services, or "".
func (l *Latest) ListedName(r record.Record) string {
	if m := l.Facts.Directory(l.Services()).Of(r); m.State == hostname.Unique {
		return m.Service.Host
	}
	return ""
}
