// Package control lets other processes on a controller communicate with its supervisor. The control socket carries
// requests and responses, each a single line of JSON. A second socket carries one-way notices of events.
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

// Values of Request.Op.
const (
	// OpMonitor checks the supervisor's health.
	OpMonitor = "monitor"
	// OpStatus queries the state of all hosts.
	OpStatus = "status"
	// OpReload passes the parameters that can change while the supervisor is running.
	OpReload = "reload"
	// OpTestAlert has the supervisor's metrics raise the test alert.
	OpTestAlert = "test-alert"
)

// Request is a request to the supervisor.
type Request struct {
	Op string `json:"op"`
	// Instances makes OpStatus list the instances that remain on the hosts.
	Instances bool `json:"instances,omitempty"`
	// Names limits that to the hosts with these names. If there are none, it applies to all.
	Names []string `json:"names,omitempty"`
	// Verbose makes OpReload enable verbose logging.
	Verbose bool `json:"verbose,omitempty"`
}

// Response is the supervisor's reply to a Request. It never contains a secret.
type Response struct {
	OK    bool   `json:"ok"`
	Error string `json:"error,omitempty"`
	// Degraded explains why the supervisor is running but cannot evacuate anything.
	Degraded string        `json:"degraded,omitempty"`
	Node     string        `json:"node,omitempty"`
	Hosts    []status.Host `json:"hosts,omitempty"`
	// Census is nil if the supervisor has no cluster.
	Census *status.Census `json:"census,omitempty"`
	// Unread and Warnings are as in status.Snapshot.
	Unread   status.Unread   `json:"unread,omitempty"`
	Warnings status.Warnings `json:"warnings,omitzero"`
}

// Errors returned by Call and Notify.
var (
	// ErrNotRunning means that no process is listening.
	ErrNotRunning = errors.New("no supervisor listens")
	// ErrNoAnswer means that a process is listening, but does not respond.
	ErrNoAnswer = errors.New("the supervisor does not answer")
)

// ListTimeout is how long a supervisor may take to list instances. It has to ask Nova about each failed attempt, and a
// whole host may have had thousands.
const ListTimeout = 5 * time.Minute

const (
	// maxRequestSize bounds the bytes read from one connection.
	maxRequestSize = 4096
	// clientTimeout is how long a client may take to send its request, and again to read the response. The resource
	// agent's monitor waits a second longer, so that it is still served when it queues behind hung clients.
	clientTimeout = 2 * time.Second
	// maxConnections is the number of connections that are served concurrently. Further ones wait.
	maxConnections = 64
	// maxAcceptBackoff is the longest delay after a failed accept.
	maxAcceptBackoff = time.Second
)

// Socket returns the path of the control socket in stateDir.
func Socket(stateDir string) string { return filepath.Join(stateDir, "supervisor.sock") }

// Call sends a request to the supervisor that listens at path, and waits for the response until ctx ends.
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
		_ = conn.SetDeadline(deadline) // cannot fail: Unix sockets support deadlines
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

// Serve handles requests at path until ctx ends, and then removes the socket. It replaces an existing socket: the
// caller holds the presence lock of the state_dir, so that socket belongs to a dead supervisor.
func Serve(ctx context.Context, path string, handle func(context.Context, Request) Response) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("control socket: %w", err)
	}
	oldMask := unix.Umask(0o177) // create the socket with mode 0600, leaving no window before a chmod
	listener, err := net.Listen("unix", path)
	unix.Umask(oldMask)
	if err != nil {
		return fmt.Errorf("control socket: %w", err)
	}
	return acceptLoop(ctx, listener, func(ctx context.Context, conn net.Conn) { serveRequest(ctx, conn, handle) })
}

// acceptLoop serves connections until ctx ends. Accept can fail temporarily, for example when file descriptors run out.
// It is retried, because the supervisor would exit if its socket closed.
func acceptLoop(ctx context.Context, listener net.Listener, serve func(context.Context, net.Conn)) error {
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	slots := make(chan struct{}, maxConnections)
	backoff := time.Duration(0)
	for {
		select {
		case slots <- struct{}{}:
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
			<-slots
			backoff = min(max(2*backoff, 5*time.Millisecond), maxAcceptBackoff)
			select {
			case <-time.After(backoff):
			case <-ctx.Done():
				return nil
			}
			continue
		}
		backoff = 0
		go func() {
			defer func() { <-slots }()
			serve(ctx, conn)
		}()
	}
}

// serveRequest reads one request from conn, writes the response, and closes conn.
func serveRequest(ctx context.Context, conn net.Conn, handle func(context.Context, Request) Response) {
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(clientTimeout)) // cannot fail: Unix sockets support deadlines
	line, err := bufio.NewReader(io.LimitReader(conn, maxRequestSize)).ReadBytes('\n')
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
	_ = conn.SetWriteDeadline(time.Now().Add(clientTimeout))
	_ = json.NewEncoder(conn).Encode(response) // a client that has disconnected needs no response
}
