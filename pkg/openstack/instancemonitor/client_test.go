package instancemonitor

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The tests with a real monitor are in pkg/agent/monitor.

func instance(n int) string { return fmt.Sprintf("0a1b2c3d-0000-4000-8000-%012d", n) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("error: got %v, want %q", err, want)
	}
}

func keyFile(t testing.TB, content string) string {
	path := filepath.Join(t.TempDir(), "authkey")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func clusterKey(t testing.TB) string { return keyFile(t, strings.Repeat("\xff\xfek", 100)) }

// refusingAddress returns an address at which nobody listens until the test ends.
func refusingAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	// The local end of a connection keeps its port from others, and does not listen.
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(); listener.Close() })
	return conn.LocalAddr().String()
}

func TestAMonitorThatDoesNotRunIsRefused(t *testing.T) {
	if _, err := (&Client{KeyFile: clusterKey(t)}).Ask(t.Context(), refusingAddress(t)); err != ErrRefused {
		t.Error(err)
	}
}

func TestWhichReportsAreAccepted(t *testing.T) {
	for text, want := range map[string]string{
		`{"domains":[{"id":"` + instance(1) + `","state":1,"of_a_later_version":1}]}`: "",
		`{"domains":[{"id":"../os-services","state":1}]}`:                             "no UUID",
		`{"domains":[{"id":"` + instance(1) + `\n","state":1}]}`:                      "no UUID",
		`{"domains":[{"id":"` + instance(1) + `"`:                                     "unexpected EOF",
		``: "EOF",
		`{"libvirt_error":"` + strings.Repeat("x", MaxMessageSize) + `"}`: "larger than",
	} {
		_, err := readReport(strings.NewReader(text))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v, want %q", text, err, want)
		}
	}
	long, err := readReport(strings.NewReader(`{"libvirt_error":"` + strings.Repeat("x", 5000) + `"}`))
	if err != nil || len(long.LibvirtError) != maxTextLength {
		t.Errorf("a long error has %d characters: %v", len(long.LibvirtError), err)
	}
}

func TestWhichKeysAreRefused(t *testing.T) {
	for path, want := range map[string]string{
		keyFile(t, ""):         "must have between",
		keyFile(t, "secret\n"): "must have between",
		keyFile(t, string(bytes.Repeat([]byte{0}, maxKeySize+1))): "must have between",
		t.TempDir():                         "not a regular file",
		filepath.Join(t.TempDir(), "other"): "no such file",
	} {
		if _, err := LoadKey(path); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAClientsErrorNamesNoAddress(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_, _ = conn.Read(make([]byte, 1))
			conn.Close() // with unread data, that is a reset
		}
	}()
	_, err = (&Client{KeyFile: clusterKey(t)}).AskDisks(t.Context(), listener.Addr().String(), DiskQuestion{})
	if err == nil || strings.Contains(err.Error(), "127.0.0.1") {
		t.Errorf("got %v", err)
	}
}

func TestWhichAnswersAreAccepted(t *testing.T) {
	for text, want := range map[string]string{
		`{"host":"a","kind":"files","found":["` + instance(1) + `"],"later":1}`: "",
		`{"host":"a","kind":"files","found":["` + instance(2) + `"]}`:           "question lacks",
		`{"host":"a","kind":"files","unknown":["x"]}`:                           "question lacks",
		`{"host":"a\n","kind":"files"}`:                                         "no host name",
		`{"host":"a","kind":"tape"}`:                                            "unknown kind",
		`{}`:                                                                    "no host name",
		`{"name":"` + strings.Repeat("x", MaxMessageSize) + `"}`:                "larger than",
	} {
		_, err := readAnswer(strings.NewReader(text), DiskQuestion{Instances: []string{instance(1)}})
		expectError(t, err, want)
	}
}

func TestAFaultInTheMarksDoesNotCostTheReport(t *testing.T) {
	const at = `"2027-01-01T00:00:00Z"`
	for text, want := range map[string]string{
		`{"host":"a","kind":"files","name":"/\u001b","seen":{"b":` + at + `,"c d":` + at + `}}`: "/? 1 ",

		`{"host":"a","kind":"tape"}`: ` 0 its storage is of the unknown kind "tape"`,
		`{"error":"two\nlines"}`:     " 0 two?lines",
	} {
		r, err := readReport(strings.NewReader(`{"marks":` + text + `}`))
		must(t, err)
		if got := fmt.Sprintf("%s %d %s", r.Marks.Name, len(r.Marks.Seen), r.Marks.Error); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestWhichAnswersAboutGuestsAreAccepted(t *testing.T) {
	const created = `{"created":"2027-01-05T14:00:07Z","later":1}`
	request := GuestRequest{Host: "compute-2", Instances: []string{instance(1)}}
	answer := func(id, guest string) string { return `{"host":"compute-2","guests":{"` + id + `":` + guest + `}}` }
	for text, want := range map[string]string{
		answer(instance(1), created):               "",
		answer(instance(1), `{"refusal":"later"}`): "",
		answer(instance(1), `{"state":1}`):         "neither a time nor a refusal",
		answer(instance(2), created):               "request lacks",
		`{"host":"compute-2"}`:                     "",
		`{"host":"compute\n3"}`:                    "the monitor of compute?3 answers",
		`{}`:                                       "does not know",
	} {
		_, err := readGuests(strings.NewReader(text), request)
		expectError(t, err, want)
	}
	guests, err := readGuests(strings.NewReader(answer(instance(1), `{"refusal":"a\nb"}`)), request)
	must(t, err)
	if got, want := guests[instance(1)], (Guest{Refusal: "a?b"}); got != want {
		t.Errorf("the guest: got %+v, want %+v", got, want)
	}
}

func TestReportHasOnlyItsOwnHostsMachineAndOnlyAsUUIDs(t *testing.T) {
	const marks = `"marks":{"host":"a","kind":"files"}`
	r, err := readReport(strings.NewReader(`{` + marks + `,"machine":{"uuid":"` + instance(1) + `","boot_id":"\u001b[2J"}}`))
	must(t, err)
	own := Machine{UUID: instance(1)}
	for host, want := range map[string]Machine{"a": own, "": own, "b": {}} {
		if got := r.Of(host).Machine; got != want {
			t.Errorf("as the report of %q: got %+v, want %+v", host, got, want)
		}
	}
}
