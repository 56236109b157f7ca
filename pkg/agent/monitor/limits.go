package monitor

import (
	"fmt"
	"io"
	"sync/atomic"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file has the limits that keep a monitor under 100 MB, whatever its clients ask. The manual states them.

const (
	// maxConnections is how many clients are served at once. Others wait in the kernel's backlog.
	maxConnections = 32
	// maxQuestions is how many questions wait at once. They have places of their own, so that a storage that hangs
	// keeps no report waiting.
	maxQuestions = 512
	// maxKeepalives is how many keepalive connections are open at once: one for each node of the largest cluster.
	maxKeepalives = 32
	// maxRequestSize is enough for a question about 6,000 instances.
	maxRequestSize = 256 << 10
	// maxWaitingSize limits all questions together, and all requests for guests. It is enough for three supervisors
	// that ask about 100 hosts with 150 instances each.
	maxWaitingSize = 2 << 20
	// maxOutputSize limits a child's output, which may repeat each ID that waits.
	maxOutputSize = 2 * maxWaitingSize
	// maxRetired is how many deletions of marks wait at once. A supervisor repeats those that have not happened.
	maxRetired = 1000
)

// MemoryLimit is the value of debug.SetMemoryLimit for a monitor's process. The other limits bound what is in use, and
// this one its garbage. The program's code takes 25 MB more.
const MemoryLimit = 48 << 20

var (
	errTooMany  = fmt.Errorf("its monitor has too many questions: more than %d wait", maxQuestions)
	errTooLarge = fmt.Errorf("the request is larger than its monitor's limit of %d KiB", maxRequestSize>>10)
	errTooMuch  = fmt.Errorf("its monitor has too many questions: more than %d MiB wait", maxWaitingSize>>20)

	errTooManyKeepalives = fmt.Errorf("more than %d keepalive connections are open", maxKeepalives)
)

// budget counts the bytes of the requests that have not been answered yet. It is safe for concurrent use.
type budget struct{ used atomic.Int64 }

// decode reads one request, and fails as soon as it exceeds a limit. The caller must call release in any case.
func (b *budget) decode(from io.Reader, request any) (release func(), _ error) {
	metered := &meteredReader{from: from, budget: b}
	err := protocol.Decode(metered, "the request", request)
	return func() { b.used.Add(-metered.count) }, err
}

// meteredReader charges a budget for what it reads.
type meteredReader struct {
	from   io.Reader
	budget *budget
	count  int64
}

func (r *meteredReader) Read(into []byte) (int, error) {
	n, err := r.from.Read(into)
	r.count += int64(n)
	used := r.budget.used.Add(int64(n))
	switch {
	case r.count > maxRequestSize:
		return 0, errTooLarge
	case used > maxWaitingSize:
		return 0, errTooMuch
	}
	return n, err
}
