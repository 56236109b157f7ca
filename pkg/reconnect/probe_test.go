package reconnect

import (
	"io"
	"net"
	"testing"
	"time"
)

func TestProbeTellsABlockedDaemonFromOneThatAnswers(t *testing.T) {
	await := func(p probe, want probeState) {
		t.Helper()
		for p.state() != want {
			if p.age() > time.Minute {
				t.Fatalf("the probe's state is %d, and should be %d", p.state(), want)
			}
			time.Sleep(time.Millisecond)
		}
	}
	daemon, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer daemon.Close()
	first := startProbe(t.Context(), daemon.Addr().String())
	await(first, unanswered)

	conn, err := daemon.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, conn) // pacemaker-remoted closes a connection when it has read its end
	conn.Close()
	await(first, answered)

	second := startProbe(t.Context(), daemon.Addr().String())
	await(second, unanswered)
	daemon.Close()
	await(second, unreachable)
}
