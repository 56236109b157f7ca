package daemon

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// projectsMaxAge is how long a new or renamed project may go unnoticed, unless an event asks for it.
	projectsMaxAge = time.Hour
	// projectsInterval is the least time between two lists.
	projectsInterval = time.Minute
)

// projectSource is the part of *nova.Client that projectNames reads.
type projectSource interface {
	ProjectNames(ctx context.Context) (map[string]string, error)
	Server(ctx context.Context, id string) (nova.Server, error)
}

// projectNames has the names of the cloud's projects. It lists them in advance, so that no event waits for Keystone.
type projectNames struct {
	cloud projectSource
	log   *logrus.Entry
	names atomic.Pointer[map[string]string]
	// missed is signalled when a name was asked for in vain.
	missed loop.Wakeup
}

func newProjectNames(cloud projectSource, log *logrus.Entry) *projectNames {
	p := &projectNames{cloud: cloud, log: log, missed: make(loop.Wakeup, 1)}
	p.names.Store(new(map[string]string))
	return p
}

// of returns the name of a project, or "" if the last list lacked it. It never blocks.
func (p *projectNames) of(id string) string {
	name := (*p.names.Load())[id]
	if name == "" {
		p.missed.Signal()
	}
	return name
}

// ofInstance asks Nova for an instance's project. Both results are empty if that fails.
func (p *projectNames) ofInstance(ctx context.Context, instance string) (id, name string) {
	server, err := p.cloud.Server(ctx, instance)
	if err != nil || server.Project == "" {
		return "", ""
	}
	return server.Project, p.of(server.Project)
}

// run keeps the names current until ctx ends.
func (p *projectNames) run(ctx context.Context) {
	for {
		names, err := p.cloud.ProjectNames(ctx)
		missed := p.missed
		if err == nil {
			p.names.Store(&names)
		} else {
			p.log.Debugf("events may lack the names of projects: %v", err)
		}
		if nova.IsDenied(err) { // asking again would only fill Keystone's audit log
			missed = nil
		}
		if !loop.Sleep(ctx, projectsInterval) {
			return
		}
		select {
		case <-missed:
		case <-time.After(projectsMaxAge - projectsInterval):
		case <-ctx.Done():
			return
		}
	}
}
