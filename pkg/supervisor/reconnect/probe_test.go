package reconnect

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

func await(t *testing.T, p probe, want probeState) {
	t.Helper()
	for p.state() != want {
		if p.age() > time.Minute || p.state() == unreachable && want != unreachable {
			t.Fatalf("the probe's state is %d, and should be %d", p.state(), want)
		}
		time.Sleep(time.Millisecond)
	}
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	daemon, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { daemon.Close() })
	return daemon
}

func TestProbeTellsABlockedDaemonFromOneThatAnswers(t *testing.T) {
	daemon, names := listen(t), cluster.NewResolver(time.Now)
	first := startProbe(t.Context(), names, daemon.Addr().String())
	await(t, first, unanswered)

	conn, err := daemon.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, conn) // pacemaker-remoted closes a connection when it has read its end
	conn.Close()
	await(t, first, answered)

	second := startProbe(t.Context(), names, daemon.Addr().String())
	await(t, second, unanswered)
	daemon.Close()
	await(t, second, unreachable)
}

// nameServer resolves every name to the same addresses, after a delay.
type nameServer struct {
	delay     time.Duration
	addresses []string
}

func (n nameServer) Resolve(context.Context, string) ([]string, error) {
	if time.Sleep(n.delay); n.addresses == nil {
		return nil, cluster.ErrUnresolved
	}
	return n.addresses, nil
}

func TestProbeResolvesNames(t *testing.T) {
	daemon, closed := listen(t), listen(t)
	closed.Close()
	open, refusing := daemon.Addr().String(), closed.Addr().String()
	for name, c := range map[string]struct {
		names nameServer
		want  probeState
	}{
		"the name server is slower than a dial may be": {nameServer{cluster.DialTime + 100*time.Millisecond, []string{open}}, unanswered},
		"only the second address accepts":              {nameServer{0, []string{refusing, open}}, unanswered},
		"no address accepts":                           {nameServer{0, []string{refusing, refusing}}, unreachable},
		"the name does not resolve":                    {nameServer{}, unreachable},
	} {
		t.Run(name, func(t *testing.T) { await(t, startProbe(t.Context(), c.names, "compute-1:3121"), c.want) })
	}
}
