package evacuate

import (
	"cmp"

	"github.com/sirupsen/logrus"
)

// instanceLog is the log of an evacuation. Only Run's goroutine may call its own methods.
type instanceLog struct {
	*logrus.Entry
	// projects has their IDs, by instance.
	projects map[string]string
}

func newInstanceLog(log *logrus.Entry) instanceLog { return instanceLog{log, map[string]string{}} }

// noteProjects remembers the projects of a plan's instances, which the log also needs after they have left the host.
func (l instanceLog) noteProjects(plan Plan) {
	for _, i := range plan.Instances {
		l.projects[i.ID] = cmp.Or(i.Project, l.projects[i.ID])
	}
}

// about returns the log for an instance, with its project if a plan had it.
func (l instanceLog) about(id string) *logrus.Entry {
	log := l.WithField("instance", id)
	if project := l.projects[id]; project != "" {
		log = log.WithField("project", project)
	}
	return log
}
