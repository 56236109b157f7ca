package cluster

import (
	"net"
	"strconv"
	"testing"
)

func TestPeersOfPacemakerRemote(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	t.Setenv("PCMK_remote_port", strconv.Itoa(listener.Addr().(*net.TCPAddr).Port))
	expect := func(when string, want int) {
		t.Helper()
		if peers, err := (Parking{}).Peers(); err != nil || len(peers) != want {
			t.Errorf("%s: %v, %v", when, peers, err)
		}
	}
	expect("while it only listens", 0)
	controller, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	expect("with a connection", 1)
	controller.Close()
	_, _ = accepted.Read(make([]byte, 1)) // until the end arrives
	expect("when the controller has closed it", 0)
}
