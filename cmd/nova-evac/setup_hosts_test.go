package main

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/nova-evac/nova-evac/test/support/suite"
)

// TestHostsComeAndGo runs its script with Pacemaker's own tools, on a CIB in a file. Its commands are those of
// TestScripts, and:
//
//	recorded_cluster   sets CIB_file to a copy of a real cluster, whose hosts are on loopback
//	remote_daemon VAR  sets a variable to an address that answers as pacemaker_remote does
func TestHostsComeAndGo(t *testing.T) {
	for _, program := range []string{"cibadmin", "fence_ipmilan"} {
		if _, err := exec.LookPath(program); err != nil {
			suite.Lacks(t, program)
		}
	}
	testscript.Run(t, testscript.Params{
		Files: []string{"testdata/hosts.txtar"}, RequireExplicitExec: true,
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"cloud": startCloud, "exits": exits, "edit": edit, "power": power, "untouched": untouched,
			"free_address": freeAddress, "recorded_cluster": copyRecordedCluster, "remote_daemon": startRemoteDaemon,
		},
	})
}

func copyRecordedCluster(ts *testscript.TestScript, _ bool, _ []string) {
	text, err := os.ReadFile("../../pkg/pacemaker/cib/testdata/lab.xml")
	ts.Check(err)
	adapt := strings.NewReplacer("http://cloud:5000/v3", ts.Getenv("AUTH"), "10.77.0.", "127.0.0.")
	ts.Check(os.WriteFile(ts.MkAbs("cib.xml"), []byte(adapt.Replace(string(text))), 0o600))
	ts.Setenv("CIB_file", ts.MkAbs("cib.xml"))
}

func startRemoteDaemon(ts *testscript.TestScript, _ bool, args []string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	ts.Defer(func() { listener.Close() })
	ts.Setenv(args[0], listener.Addr().String())
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
}
