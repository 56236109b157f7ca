package main

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// This file has the commands of testdata/script/verification.txtar; see TestScripts.

func defect(ts *testscript.TestScript, neg bool, args []string) {
	cloud := cloudOf(ts)
	var d novasim.Defect
	if !neg {
		d = novasim.Defect(args[1])
	}
	for _, s := range cloud.Servers("") {
		if s.Name == args[0] {
			ts.Check(cloud.SetDefect(s.ID, d))
			return
		}
	}
	ts.Fatalf("there is no instance %s", args[0])
}

func startWebhook(ts *testscript.TestScript, _ bool, args []string) {
	file, err := os.OpenFile(ts.MkAbs(args[0]), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	ts.Check(err)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = file.Write(append(body, '\n')) // the script misses the event otherwise
	}))
	ts.Defer(func() { server.Close(); _ = file.Close() })
	ts.Setenv("WEBHOOK", server.URL)
}

func freeAddress(ts *testscript.TestScript, _ bool, args []string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	ts.Setenv(args[0], listener.Addr().String())
	ts.Check(listener.Close())
}

func get(ts *testscript.TestScript, _ bool, args []string) {
	response, err := http.Get(args[0])
	ts.Check(err)
	defer response.Body.Close()
	_, err = io.Copy(ts.Stdout(), response.Body)
	ts.Check(err)
}

func untilStdout(ts *testscript.TestScript, neg bool, args []string) {
	pattern := regexp.MustCompile("(?m)" + args[0])
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(250 * time.Millisecond) {
		if codeOf(ts, args[1:]); pattern.MatchString(ts.ReadFile("stdout")) != neg {
			return
		}
		if time.Now().After(deadline) {
			ts.Fatalf("waited too long for %q; the output is above", args[0])
		}
	}
}
