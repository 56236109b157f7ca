package lab

import (
	"context"
	"io"
	"net"
)

// Forward returns an address on this machine's loopback interface that leads to one in the lab, until ctx ends. It is
// for clients that dial by themselves.
func (l *Lab) Forward(ctx context.Context, address string) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go l.relay(ctx, client, address)
		}
	}()
	return listener.Addr().String(), nil
}

// relay ends when either side does. The client sees any failure as a closed connection.
func (l *Lab) relay(ctx context.Context, client net.Conn, address string) {
	defer client.Close()
	server, err := l.dial(ctx, "tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}
