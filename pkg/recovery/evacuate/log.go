package evacuate

import (
	"cmp"

	"github.com/sirupsen/logrus"
)

// noteProjects remembers the projects of a plan's instances, which the log also needs after they have left the host.
func (e *Engine) noteProjects(plan Plan) {
	if e.projects == nil {
		e.projects = map[string]string{}
	}
	for _, i := range plan.Instances {
		e.projects[i.ID] = cmp.Or(i.Project, e.projects[i.ID])
	}
}

// logAbout returns the log for an instance, with its project if a plan had it. Only Run's goroutine may call it.
func (e *Engine) logAbout(id string) *logrus.Entry {
	log := e.Log.WithField("instance", id)
	if project := e.projects[id]; project != "" {
		log = log.WithField("project", project)
	}
	return log
}
