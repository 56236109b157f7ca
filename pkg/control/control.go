// Package control is how other processes on a controller talk to its supervisor. On the control socket they
// ask: a request is one line of JSON, and so is its answer. On a second socket they only give notice that
// something has happened.
package control

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/pkg/status"
)

// The requests.
const (
	// OpMonitor asks whether the supervisor works.
	OpMonitor = "monitor"
	// OpStatus asks for the state of all hosts.
	OpStatus = "status"
	// OpReload hands over the parameters that can change while the supervisor runs.
	OpReload = "reload"
)

type Request struct {
	Op string `json:"op"`
	// Instances is for OpStatus: the answer is to name the instances that are still on the hosts.
	Instances bool `json:"instances,omitempty"`
	// Verbose is for OpReload: the log is to have more.
	Verbose bool `json:"verbose,omitempty"`
}

// Response is the answer. It never has a secret in it.
type Response struct {
	OK    bool   `json:"ok"`
	Error string `json:"error,omitempty"`
	// Degraded says why the supervisor can evacuate nothing, although it runs.
	Degraded string        `json:"degraded,omitempty"`
	Node     string        `json:"node,omitempty"`
	Hosts    []status.Host `json:"hosts,omitempty"`
	// Census is nil if the supervisor has no cluster, or is of an older version.
	Census *status.Census `json:"census,omitempty"`
}

// The errors of Call and Tell.
var (
	// ErrNotRunning: no process listens.
	ErrNotRunning = errors.New("no supervisor listens")
	// ErrNoAnswer: a process listens, and does not answer.
	ErrNoAnswer = errors.New("the supervisor does not answer")
)

const (
	// maxRequest bounds what one connection may send.
	maxRequest = 4096
	// patience is how long a client may take to send its request, and to read the answer. The
	// agent's monitor waits a second longer, so that it gets its turn behind clients that hang.
	patience = 2 * time.Second
	// maxConnections is how many connections are served at once. Others wait for their turn.
	maxConnections = 64
	// acceptPause is the longest pause after an accept has failed.
	acceptPause = time.Second
)

// Socket is where the supervisor of a state_dir answers.
func Socket(stateDir string) string { return filepath.Join(stateDir, "supervisor.sock") }

// Call asks the supervisor that listens at path, and waits no longer than ctx.
func Call(ctx context.Context, path string, request Request) (Response, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ECONNREFUSED):
		return Response{}, fmt.Errorf("%w at %s", ErrNotRunning, path)
	case err != nil:
		return Response{}, fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		_ = conn.SetDeadline(deadline) // a unix socket takes deadlines
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if err := json.NewEncoder(conn).Encode(request); err != nil {
		return Response{}, fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	var response Response
	if err := json.NewDecoder(conn).Decode(&response); err != nil {
		return Response{}, fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	return response, nil
}

// Serve answers requests at path until ctx ends, and then removes the socket. It replaces a socket that is
// there: the caller holds the presence of the state_dir, so the socket is that of a dead supervisor.
func Serve(ctx context.Context, path string, handle func(context.Context, Request) Response) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("control socket: %w", err)
	}
	old := unix.Umask(0o177) // the socket has mode 0600 from its first moment
	listener, err := net.Listen("unix", path)
	unix.Umask(old)
	if err != nil {
		return fmt.Errorf("control socket: %w", err)
	}
	return acceptAll(ctx, listener, func(ctx context.Context, conn net.Conn) { answer(ctx, conn, handle) })
}

// acceptAll serves connections until ctx ends. An accept can fail for a while, for example if there are no
// file descriptors left. It is tried again, because the supervisor ends with its socket.
func acceptAll(ctx context.Context, listener net.Listener, serve func(context.Context, net.Conn)) error {
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	turns := make(chan struct{}, maxConnections)
	pause := time.Duration(0)
	for {
		select {
		case turns <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
		conn, err := listener.Accept()
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("control socket: %w", err)
		case err != nil:
			<-turns
			pause = min(max(2*pause, 5*time.Millisecond), acceptPause)
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return nil
			}
			continue
		}
		pause = 0
		go func() {
			defer func() { <-turns }()
			serve(ctx, conn)
		}()
	}
}

func answer(ctx context.Context, conn net.Conn, handle func(context.Context, Request) Response) {
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(patience)) // a unix socket takes deadlines
	line, err := bufio.NewReader(io.LimitReader(conn, maxRequest)).ReadBytes('\n')
	if err != nil {
		return
	}
	var request Request
	response := Response{}
	if err := json.Unmarshal(line, &request); err != nil {
		response.Error = "the request is no JSON object on one line"
	} else {
		response = handle(ctx, request)
	}
	_ = conn.SetWriteDeadline(time.Now().Add(patience))
	_ = json.NewEncoder(conn).Encode(response) // a client that has gone away needs no answer
}
