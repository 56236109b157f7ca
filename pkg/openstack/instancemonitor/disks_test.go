package instancemonitor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

func noDomains(context.Context) ([]Domain, error) { return nil, nil }

func TestAMonitorAnswersQuestionsAndReportsItsMarks(t *testing.T) {
	storage, at := Storage{"compute-2", Ceph, "vms"}, time.Unix(1000, 0).UTC()
	marks := Marks{Storage: storage, Written: at, Seen: map[string]time.Time{"compute-1": at}}
	want := DiskAnswer{Storage: storage, Mark: at, Found: []string{instance(1)}, Unknown: []string{instance(2)}}
	address := run(t, Server{KeyFile: clusterKey(t), Domains: noDomains, Marks: func() Marks { return marks },
		Answer: func(_ context.Context, q DiskQuestion) (DiskAnswer, error) {
			if q.Source != "compute-1" {
				return DiskAnswer{}, errors.New("it\x1b fails")
			}
			return want, nil
		}})
	client := &Client{KeyFile: clusterKey(t)}
	q := DiskQuestion{Source: "compute-1", Instances: []string{instance(1), instance(2), instance(3)}}
	if got, err := client.AskDisks(t.Context(), address, q); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the answer: got %+v, %v", got, err)
	}
	_, err := client.AskDisks(t.Context(), address, DiskQuestion{Source: "compute-3"})
	expectError(t, err, "it? fails")
	// Like a client of 0.8.0, Ask offers no protocol.
	if got, err := client.Ask(t.Context(), address); err != nil || !reflect.DeepEqual(got, Report{Marks: &marks}) {
		t.Errorf("the report: got %+v, %v", got, err)
	}
}

func TestAMonitorThatTakesNoQuestionIsTooOld(t *testing.T) {
	_, err := (&Client{KeyFile: clusterKey(t)}).AskDisks(t.Context(), serve(t, noDomains), DiskQuestion{Source: "a"})
	if err != ErrTooOld {
		t.Errorf("got %v, want %v", err, ErrTooOld)
	}
}

func TestQuestionsThatWaitDelayNoReport(t *testing.T) {
	const questions = maxConnections + 1
	arrived, release := make(chan struct{}, questions), make(chan struct{})
	address := run(t, Server{KeyFile: clusterKey(t), Domains: noDomains,
		Answer: func(context.Context, DiskQuestion) (DiskAnswer, error) {
			arrived <- struct{}{}
			<-release
			return DiskAnswer{}, errTimeout
		}})
	client := &Client{KeyFile: clusterKey(t)}
	var asking sync.WaitGroup
	defer asking.Wait()
	defer close(release)
	for n := range questions {
		asking.Go(func() { _, _ = client.AskDisks(t.Context(), address, DiskQuestion{}) })
		select {
		case <-arrived:
		case <-time.After(exchangeTimeout):
			t.Fatalf("only %d questions have arrived", n)
		}
	}
	_, err := client.Ask(t.Context(), address)
	must(t, err)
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
		`{"name":"` + strings.Repeat("x", maxMessageSize) + `"}`:                "larger than",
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

// BenchmarkAsk measures both ends of one report with 100 domains and 100 marks. A supervisor asks 100 monitors every
// ten seconds, so each millisecond of CPU is at most 1% of a CPU there.
func BenchmarkAsk(b *testing.B) {
	marks := Marks{Storage: Storage{"compute-1", Ceph, "vms"}, Seen: map[string]time.Time{}}
	var domains []Domain
	for n := range 100 {
		domains = append(domains, Domain{ID: instance(n), State: Running})
		marks.Seen[fmt.Sprintf("compute-%d.example.org", n)] = time.Unix(1800000000, 0).UTC()
	}
	address := run(b, Server{KeyFile: clusterKey(b), Marks: func() Marks { return marks },
		Domains: func(context.Context) ([]Domain, error) { return domains, nil }})
	client := &Client{KeyFile: clusterKey(b)}
	before := cpuTime(b)
	for b.Loop() {
		_, err := client.Ask(b.Context(), address)
		must(b, err)
	}
	b.ReportMetric((cpuTime(b)-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
}

func cpuTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
