package metrics

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestThePageIsServedOnlyIfChosen(t *testing.T) {
	m := New("0.1.0")
	m.watch(threeHosts)
	for path, want := range map[string]int{"/": http.StatusNotFound, "/metrics": http.StatusOK} {
		response := httptest.NewRecorder()
		m.handler(Endpoint{}, threeHosts, time.Now).ServeHTTP(response, httptest.NewRequest("GET", path, nil))
		if response.Code != want || strings.Contains(response.Body.String(), "See to its power") {
			t.Errorf("%s: %d\n%s", path, response.Code, response.Body)
		}
	}
}

// closable is a connection that only notes its closing.
type closable struct {
	net.Conn
	closed bool
}

func (c *closable) Close() error {
	c.closed = true
	return nil
}

func TestConnectionsAreLimited(t *testing.T) {
	hook := limitConnections()
	isAccepted := func() bool {
		conn := new(closable)
		hook(conn, http.StateNew)
		if conn.closed { // as the server reports it then
			hook(conn, http.StateClosed)
		}
		return !conn.closed
	}
	for n := range maxConnections + 2 {
		if isAccepted() != (n < maxConnections) {
			t.Fatalf("connection %d is treated wrongly", n+1)
		}
	}
	hook(new(closable), http.StateClosed)
	if !isAccepted() {
		t.Error("a closed connection keeps its place")
	}
}
