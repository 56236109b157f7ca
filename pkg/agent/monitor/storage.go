package monitor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	lookTimeout, questionTimeout = protocol.LookTimeout, protocol.QuestionTimeout
	// markRetryInterval is the pause after a failure.
	markRetryInterval = 10 * time.Second
	// startCheckInterval is how soon a nova-compute that has started is noticed. Its files must be read before somebody
	// writes them again, as Juju's next hook does.
	startCheckInterval = 2 * time.Second
)

// StorageWatch writes this host's mark, and answers questions about disks. It has one loop for each, and a loop has at
// most one child. So neither starves the other, and a storage that hangs holds two children at most.
type StorageWatch struct {
	look          func(ctx context.Context, limit time.Duration, request lookRequest) (view, error)
	hasNewCompute func() bool
	noteMount     func(view) error
	log           *logrus.Entry

	questions chan pendingQuestion
	// wake ends the pause between two marks.
	wake loop.Wakeup

	mu    sync.Mutex
	marks protocol.Marks
	// busySince is zero while the loop that writes the marks pauses.
	busySince time.Time
	retired   map[string]bool
	// silentSince is zero outside a silence.
	silentSince time.Time
}

// pendingQuestion waits for a look that begins after it has arrived.
type pendingQuestion struct {
	protocol.DiskQuestion
	reply chan<- protocol.DiskReply
}

// NewStorageWatch returns a watch of this machine's nova-compute. It does nothing before Run.
func NewStorageWatch(libvirt Libvirt, log *logrus.Entry) *StorageWatch {
	c := &compute{proc: "/proc", memory: openMemory(MemoryDirectory, log), disksBuiltBy: libvirt.disksBuiltBy, log: log}
	noter := &mountNoter{root: "/", file: cluster.MountsFile, log: log}
	return newStorageWatch(c.look, c.hasNewProcess, noter.observe, log)
}

func newStorageWatch(look func(context.Context, time.Duration, lookRequest) (view, error), hasNewCompute func() bool,
	noteMount func(view) error, log *logrus.Entry) *StorageWatch {
	return &StorageWatch{look: look, hasNewCompute: hasNewCompute, noteMount: noteMount, log: log,
		questions: make(chan pendingQuestion),
		wake:      make(loop.Wakeup, 1), marks: protocol.Marks{Error: "its monitor has just started"},
		retired: map[string]bool{}}
}

// Run works until ctx ends. It returns when its children have ended, which may be never if the storage hangs.
func (w *StorageWatch) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { w.answerQuestions(ctx) })
	loops.Go(func() { w.writeMarks(ctx) })
	loops.Wait()
}

// Marks is the value of Server.Marks.
func (w *StorageWatch) Marks() protocol.Marks {
	w.mu.Lock()
	defer w.mu.Unlock()
	marks := w.marks
	if !w.busySince.IsZero() && time.Since(w.busySince) > lookTimeout {
		marks.Error = errTimeout.Error()
	}
	return marks
}

// Answer is the value of Server.Answer.
func (w *StorageWatch) Answer(ctx context.Context, q protocol.DiskQuestion) (protocol.DiskAnswer, error) {
	if err := q.Check(); err != nil {
		return protocol.DiskAnswer{}, err
	}
	w.retire(q.Retired)
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	replies := make(chan protocol.DiskReply, 1)
	select {
	case w.questions <- pendingQuestion{q, replies}:
	case <-ctx.Done():
		return protocol.DiskAnswer{}, errTimeout
	}
	select {
	case reply := <-replies:
		if reply.Error != "" {
			return protocol.DiskAnswer{}, errors.New(reply.Error)
		}
		return reply.DiskAnswer, nil
	case <-ctx.Done():
		return protocol.DiskAnswer{}, errTimeout
	}
}

// answerQuestions has one child answer all questions that wait. After a rack has failed, each supervisor asks about
// each of its hosts at once.
func (w *StorageWatch) answerQuestions(ctx context.Context) {
	for {
		select {
		case first := <-w.questions:
			w.answerAll(ctx, append(w.takeWaiting(), first))
		case <-ctx.Done():
			return
		}
	}
}

func (w *StorageWatch) takeWaiting() (waiting []pendingQuestion) {
	for {
		select {
		case q := <-w.questions:
			waiting = append(waiting, q)
		default:
			return waiting
		}
	}
}

func (w *StorageWatch) answerAll(ctx context.Context, questions []pendingQuestion) {
	var instances []string
	for _, q := range questions {
		instances = append(instances, q.Instances...)
	}
	slices.Sort(instances)
	v, err := w.look(ctx, lookTimeout, lookRequest{Instances: slices.Compact(instances)})
	for _, q := range questions {
		if err != nil {
			q.reply <- protocol.DiskReply{Error: err.Error()}
			continue
		}
		q.reply <- protocol.DiskReply{DiskAnswer: v.answer(q.DiskQuestion)}
	}
}

func (v view) answer(q protocol.DiskQuestion) protocol.DiskAnswer {
	answer := protocol.DiskAnswer{Storage: v.Storage, Mark: v.marks[q.Source], MarkInSilence: v.isInSilence[q.Source]}
	for _, id := range q.Instances {
		switch {
		case v.isFound[id]:
			answer.Found = append(answer.Found, id)
		case v.isUnknown[id]:
			answer.Unknown = append(answer.Unknown, id)
		}
	}
	return answer
}

// retire leaves the deletion to the loop that writes, because a storage that is full may block a write but no read.
func (w *StorageWatch) retire(hosts []string) {
	if len(hosts) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, host := range hosts {
		if len(w.retired) < maxRetired {
			w.retired[host] = true
		}
	}
	w.wake.Signal()
}

// OnSilence is the value of Server.OnSilence. The next mark is written at once, and says whether there is a silence.
func (w *StorageWatch) OnSilence(isSilent bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.silentSince = time.Time{}
	if isSilent {
		w.silentSince = time.Now()
	}
	w.wake.Signal()
}

// nextMark returns when the mark is due after an attempt that began at a time.
func (w *StorageWatch) nextMark(began time.Time, isWritten bool) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	isSilent := !w.silentSince.IsZero()
	switch {
	case isSilent && began.Sub(w.silentSince) < protocol.LongSilence:
		return began.Add(protocol.SilentMarkInterval)
	case isSilent:
		return began.Add(protocol.SlowSilentMarkInterval)
	case isWritten:
		return time.Now().Add(protocol.MarkInterval)
	}
	return time.Now().Add(markRetryInterval)
}

func (w *StorageWatch) writeMarks(ctx context.Context) {
	var lastNoteError string
	for ctx.Err() == nil {
		began := time.Now()
		v, isWritten := w.writeMark(ctx)
		if isWritten {
			if err := w.noteMount(v); err != nil && err.Error() != lastNoteError {
				lastNoteError = err.Error()
				w.log.Warn(err)
			}
		}
		w.pause(ctx, time.Until(w.nextMark(began, isWritten)))
	}
}

// pause returns when the next mark is due.
func (w *StorageWatch) pause(ctx context.Context, length time.Duration) {
	end := time.After(length)
	for {
		select {
		case <-time.After(startCheckInterval):
			w.setBusySince(time.Now()) // the command line of a process that hangs can block its reader
			isDue := w.hasNewCompute()
			w.setBusySince(time.Time{})
			if !isDue {
				continue
			}
		case <-end:
		case <-w.wake:
		case <-ctx.Done():
		}
		return
	}
}

func (w *StorageWatch) setBusySince(since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busySince = since
}

// writeMark makes one attempt, and logs its result if that is news.
func (w *StorageWatch) writeMark(ctx context.Context) (_ view, isWritten bool) {
	now := time.Now()
	w.mu.Lock()
	before := w.marks
	// A deletion gets one attempt. By a later one, Nova may list the host again.
	request := lookRequest{Write: now.Unix(), InSilence: !w.silentSince.IsZero(),
		Retired: slices.Sorted(maps.Keys(w.retired))}
	clear(w.retired)
	w.busySince = now
	w.mu.Unlock()

	v, err := w.look(ctx, lookTimeout, request)
	marks := protocol.Marks{Storage: v.Storage, Written: v.marks[v.Host], Seen: v.marks}
	if err != nil {
		marks = before
		marks.Error = protocol.Printable(err.Error())
	}
	w.mu.Lock()
	w.marks, w.busySince = marks, time.Time{}
	w.mu.Unlock()

	isNews := marks.Error != before.Error || marks.Storage != before.Storage
	switch {
	case !isNews || ctx.Err() != nil:
	case err != nil:
		w.log.Warnf("mark the instances' storage: %s", marks.Error)
	default:
		w.log.Infof("nova-compute of %s keeps its disks in %s (%s)", v.Host, protocol.Printable(v.Name), v.Kind)
	}
	return v, err == nil
}

func setOf(values []string) map[string]bool {
	set := make(map[string]bool, len(values))
	for _, value := range values {
		set[value] = true
	}
	return set
}
