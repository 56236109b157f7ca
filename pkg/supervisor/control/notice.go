package control

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/user"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Notice informs a supervisor of an event. It gets no response.
type Notice byte

const (
	// Alerted means that Pacemaker has sent an alert, so something has changed in the cluster.
	Alerted Notice = 'a'
	// FencingEnded means that Pacemaker has sent an alert about a successful or failed fencing.
	FencingEnded Notice = 'f'
	// Recorded means that the fence hook on this node has written a record.
	Recorded Notice = 'r'
)

// noticeTimeout bounds the delivery of a notice. The hook and Pacemaker's alerts must not wait for the supervisor.
const noticeTimeout = time.Second

// alertUser is the user that runs Pacemaker's alert agents (Pacemaker Explained, "Alerts").
const alertUser = "hacluster"

// noticePath returns the address of the notice socket for stateDir. The socket is abstract (unix(7)), because alertUser
// cannot enter stateDir. Abstract names are global to the machine, so the name includes the absolute path.
func noticePath(stateDir string) string {
	if abs, err := filepath.Abs(stateDir); err == nil {
		stateDir = abs
	}
	return "@" + filepath.Join(stateDir, "notices")
}

// Notify sends a notice to the supervisor of stateDir.
func Notify(ctx context.Context, stateDir string, notice Notice) error {
	ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", noticePath(stateDir))
	if errors.Is(err, unix.ECONNREFUSED) {
		return fmt.Errorf("%w with state_dir %s", ErrNotRunning, stateDir)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	defer conn.Close()
	_ = conn.SetWriteDeadline(time.Now().Add(noticeTimeout)) // cannot fail: Unix sockets support deadlines
	if _, err = conn.Write([]byte{byte(notice)}); err != nil {
		return fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	return nil
}

// Listen calls handle for each notice to the supervisor of stateDir, until ctx ends. It accepts notices only from root,
// the supervisor's own user and alertUser.
func Listen(ctx context.Context, stateDir string, handle func(Notice)) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "unix", noticePath(stateDir))
	if err != nil {
		return fmt.Errorf("socket for notices: %w", err)
	}
	return acceptLoop(ctx, listener, func(_ context.Context, conn net.Conn) {
		defer conn.Close()
		_ = conn.SetReadDeadline(time.Now().Add(noticeTimeout))
		notice := make([]byte, 1)
		if _, err := conn.Read(notice); err == nil && mayNotify(conn) {
			handle(Notice(notice[0]))
		}
	})
}

// mayNotify reports whether the peer of conn is allowed to send notices.
func mayNotify(conn net.Conn) bool {
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return false
	}
	var peer *unix.Ucred
	getPeer := func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }
	if raw.Control(getPeer) != nil || err != nil {
		return false
	}
	if peer.Uid == 0 || int(peer.Uid) == unix.Geteuid() {
		return true
	}
	account, err := user.Lookup(alertUser)
	return err == nil && account.Uid == strconv.Itoa(int(peer.Uid))
}
