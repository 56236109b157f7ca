package instancemonitor

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"syscall"
	"time"
)

// Client asks the instance monitor at an address. Supervisors and commands use a HostClient, which finds the address.
// It is safe for concurrent use.
type Client struct {
	// KeyFile has Pacemaker's key. It is read for each request, so a new key needs no restart.
	KeyFile string

	keys KeyCache
}

// The errors of a Client, besides ErrOtherKey. No error names an address, so that hosts with one fault share one
// message.
var (
	// ErrRefused means that the machine is on, and its monitor does not run or a firewall rejects the connection.
	ErrRefused = errors.New("the connection is refused")
	// ErrSilent means that the machine is off or hangs, or that a firewall drops the connection.
	ErrSilent = errors.New("there is no response")
	// ErrTooOld means that the monitor does not know the kind of request, and has done nothing. That of 0.9.0 takes no
	// PulseRequest, and no keepalive connection.
	ErrTooOld = errors.New("its instance monitor is too old for that")
)

// Ask returns the report of the monitor at an address, which has the form host:port. It takes eight seconds at most,
// and two if the machine is off.
func (c *Client) Ask(ctx context.Context, address string) (report Report, err error) {
	err = c.exchange(ctx, address, nil, ExchangeTimeout, func(conn *tls.Conn) (err error) {
		report, err = readReport(conn)
		return err
	})
	return report, err
}

// AskDisks puts a question to the monitor at an address. It connects within the limits of Ask, and then waits for as
// long as the monitor may look. An error means that nothing is known. The caller must compare the answer's Host with
// the host that it has meant to ask.
func (c *Client) AskDisks(ctx context.Context, address string, q DiskQuestion) (answer DiskAnswer, err error) {
	if err := q.Check(); err != nil {
		return DiskAnswer{}, err
	}
	const limit = ExchangeTimeout + QuestionTimeout
	err = c.exchange(ctx, address, []string{DisksProtocol}, limit, func(conn *tls.Conn) (err error) {
		if err := json.NewEncoder(conn).Encode(q); err != nil {
			return err
		}
		answer, err = readAnswer(conn, q)
		return err
	})
	return answer, err
}

// AskGuests sends a request to the monitor at an address, within the limits of Ask. The results are those of
// Monitors.Guests. The monitor of another host than the request's fails.
func (c *Client) AskGuests(ctx context.Context, address string, r GuestRequest) (guests map[string]Guest, err error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	err = c.exchange(ctx, address, []string{GuestsProtocol}, ExchangeTimeout, func(conn *tls.Conn) (err error) {
		if err := json.NewEncoder(conn).Encode(r); err != nil {
			return err
		}
		guests, err = readGuests(conn, r)
		return err
	})
	return guests, err
}

// AskPulses sends a request to the monitor at an address, within the limits of Ask.
func (c *Client) AskPulses(ctx context.Context, address string, r PulseRequest) error {
	return c.exchange(ctx, address, []string{PulsesProtocol}, ExchangeTimeout, func(conn *tls.Conn) error {
		if err := json.NewEncoder(conn).Encode(r); err != nil {
			return err
		}
		return readPulseReply(conn)
	})
}

// exchange connects to a monitor, and calls talk. limit is for all of that.
func (c *Client) exchange(
	ctx context.Context, address string, protocols []string, limit time.Duration, talk func(*tls.Conn) error,
) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	conn, err := c.connect(ctx, address, protocols)
	if err != nil {
		return err
	}
	plain := conn.NetConn()
	defer plain.Close()
	defer context.AfterFunc(ctx, func() { plain.Close() })()
	return withoutAddress(ctx, talk(conn))
}

// connect offers a monitor the application protocols, and returns the connection after its handshake.
func (c *Client) connect(ctx context.Context, address string, protocols []string) (*tls.Conn, error) {
	config, err := c.keys.Load(c.KeyFile)
	if err != nil {
		return nil, err
	}
	config.NextProtos = protocols
	// The kernel accepts connections for a monitor that is frozen. That must not take as long as a look.
	ctx, cancel := context.WithTimeout(ctx, ExchangeTimeout)
	defer cancel()
	plain, err := (&net.Dialer{Timeout: HandshakeTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, withoutAddress(ctx, err)
	}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		plain.Close()
		return nil, withoutAddress(ctx, err)
	}
	if len(protocols) > 0 && conn.ConnectionState().NegotiatedProtocol == "" {
		plain.Close()
		return nil, ErrTooOld
	}
	return conn, nil
}

// withoutAddress turns the error of an exchange into one of a Client.
func withoutAddress(ctx context.Context, err error) error {
	var operation *net.OpError
	isOfNetwork := errors.As(err, &operation)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ECONNREFUSED):
		return ErrRefused
	case ctx.Err() != nil, errors.Is(err, syscall.EHOSTUNREACH), isOfNetwork && operation.Timeout():
		return ErrSilent
	case isOfNetwork && operation.Addr != nil:
		return operation.Err
	}
	return err
}
