package novasim

import (
	"cmp"
	"maps"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file has what the hosts' instance monitors write into the instance storage, and what they say about it.

// MonitorState is the state of a host's instance monitor. It lasts across a boot.
type MonitorState string

// The states of a monitor.
const (
	// MonitorRuns is the default.
	MonitorRuns MonitorState = "runs"
	// MonitorUnreachable: it goes on writing its mark, and nobody gets an answer.
	MonitorUnreachable MonitorState = "unreachable"
	// MonitorStopped: its last mark stays.
	MonitorStopped MonitorState = "stopped"
	// MonitorAbsent: the host has never had one, so no storage has its mark.
	MonitorAbsent MonitorState = "absent"
)

var monitorStates = []MonitorState{"", MonitorRuns, MonitorUnreachable, MonitorStopped, MonitorAbsent}

// ErrStorageHangs is the error of a monitor whose look has not ended. The real one says so after
// instancemonitor.LookTimeout.
const ErrStorageHangs = instancemonitor.ErrStorageHangs

const errNoCompute = instancemonitor.LookError("its nova-compute does not run")

// instancesPath is the same on all hosts, whatever is mounted there.
const instancesPath = "/var/lib/nova/instances"

func (c *Cloud) setMonitor(h *host, state MonitorState) {
	h.monitor = state
	if state == MonitorRuns || state == MonitorUnreachable {
		return
	}
	h.marks, h.isolatedAt = instancemonitor.Marks{}, time.Time{}
	h.endMonitor()
	if state != MonitorStopped {
		c.eraseMarks(h)
	}
}

func (c *Cloud) eraseMarks(h *host) {
	for _, other := range c.hosts {
		delete(other.storage.own.marks, h.name)
		delete(other.marks.Seen, h.name)
	}
	for _, s := range c.stores {
		delete(s.marks, h.name)
	}
}

func (h *host) monitorAnswers() bool {
	return h.power && h.monitor == MonitorRuns
}

// look returns where the host's nova-compute has its disks, or why the monitor cannot look there.
func (h *host) look() (instancemonitor.Storage, error) {
	switch {
	case !h.compute:
		return instancemonitor.Storage{}, errNoCompute
	case h.storage.hangs:
		return instancemonitor.Storage{}, ErrStorageHangs
	}
	s := instancemonitor.Storage{Host: h.name, Kind: h.storage.visible().kind, Name: instancesPath}
	if s.Kind != instancemonitor.Files {
		s.Name = cmp.Or(h.storage.name, s.Name)
	}
	return s, nil
}

// markUntil has the monitors write the marks that are due. Nothing has changed since the last event, so only the last of
// those rounds matters. They are no events, so that a cloud can be idle.
func (c *Cloud) markUntil(now time.Time) {
	if late := now.Sub(c.marked); late >= instancemonitor.MarkInterval {
		c.marked = c.marked.Add(late.Truncate(instancemonitor.MarkInterval))
		c.writeMarks(c.marked)
	}
	for _, h := range c.hosts {
		h.writeSilentMark(now)
	}
}

// noticeTime is how long a monitor takes to notice that it is cut off.
const noticeTime = 3 * time.Second

func (c *Cloud) setIsolated(h *host, isIsolated bool) {
	switch {
	case isIsolated && h.isolatedAt.IsZero() && h.compute && h.monitor == MonitorRuns:
		h.isolatedAt = c.now
	case !isIsolated && !h.isolatedAt.IsZero():
		h.isolatedAt = time.Time{}
		h.storage.visible().marks[h.name] = c.now.UTC()
	}
}

// writeSilentMark writes the last one that is due.
func (h *host) writeSilentMark(now time.Time) {
	first := h.isolatedAt.Add(noticeTime)
	if h.isolatedAt.IsZero() || now.Before(first) || h.storage.hangs {
		return
	}
	interval := instancemonitor.SilentMarkInterval
	if now.Sub(first) > instancemonitor.LongSilence {
		interval = instancemonitor.SlowSilentMarkInterval
	}
	s, at := h.storage.visible(), first.Add(now.Sub(first).Truncate(interval)).UTC()
	s.marks[h.name], s.silentMarks[h.name] = at, at
}

// writeMarks has all monitors write their marks, and then read the others'.
func (c *Cloud) writeMarks(at time.Time) {
	var writers []*host
	for _, h := range c.hosts {
		if !h.power || !h.isolatedAt.IsZero() || (h.monitor != MonitorRuns && h.monitor != MonitorUnreachable) {
			continue
		}
		s, err := h.look()
		if err != nil {
			h.marks.Error = err.Error()
			continue
		}
		h.storage.visible().marks[h.name] = at.UTC()
		h.marks = instancemonitor.Marks{Storage: s, Written: at.UTC()}
		writers = append(writers, h)
	}
	for _, h := range writers {
		h.marks.Seen = maps.Clone(h.storage.visible().marks)
	}
}

// reportedMarks returns the marks for a monitor's report.
func (h *host) reportedMarks() *instancemonitor.Marks {
	marks := h.marks
	marks.Seen = maps.Clone(marks.Seen)
	return &marks
}

// AskDisks returns at once what the instance monitor of a host answers.
func (c *Cloud) AskDisks(host string, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
	defer c.look()()
	h := c.host(host)
	if h == nil || !h.monitorAnswers() {
		return instancemonitor.DiskAnswer{}, instancemonitor.ErrSilent
	}
	where, err := h.look()
	if err != nil {
		return instancemonitor.DiskAnswer{}, err
	}
	s := h.storage.visible()
	answer := instancemonitor.DiskAnswer{Storage: where, Mark: s.marks[q.Source]}
	answer.MarkInSilence = !answer.Mark.IsZero() && answer.Mark.Equal(s.silentMarks[q.Source])
	for _, id := range q.Instances {
		if s.disks[id] != nil {
			answer.Found = append(answer.Found, id)
		}
	}
	return answer, nil
}
