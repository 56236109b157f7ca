package monitor

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"syscall"
	"testing"
	"time"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

func noDomains(context.Context) ([]protocol.Domain, error) { return nil, nil }

func TestAMonitorAnswersQuestionsAndReportsItsMarks(t *testing.T) {
	storage, at := protocol.Storage{Host: "compute-2", Kind: protocol.Ceph, Name: "vms"}, time.Unix(1000, 0).UTC()
	marks := protocol.Marks{Storage: storage, Written: at, Seen: map[string]time.Time{"compute-1": at}}
	want := protocol.DiskAnswer{Storage: storage, Mark: at, Found: []string{instance(1)},
		Unknown: []string{instance(2)}}
	address := run(t, Server{KeyFile: clusterKey(t), Domains: noDomains, Marks: func() protocol.Marks { return marks },
		Answer: func(_ context.Context, q protocol.DiskQuestion) (protocol.DiskAnswer, error) {
			if q.Source != "compute-1" {
				return protocol.DiskAnswer{}, errors.New("it\x1b fails")
			}
			return want, nil
		}})
	client := &protocol.Client{KeyFile: clusterKey(t)}
	q := protocol.DiskQuestion{Source: "compute-1", Instances: []string{instance(1), instance(2), instance(3)}}
	if got, err := client.AskDisks(t.Context(), address, q); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the answer: got %+v, %v", got, err)
	}
	_, err := client.AskDisks(t.Context(), address, protocol.DiskQuestion{Source: "compute-3"})
	expectError(t, err, "it? fails")
	// Ask offers no protocol.
	if got, err := client.Ask(t.Context(), address); err != nil ||
		!reflect.DeepEqual(got, protocol.Report{Marks: &marks}) {
		t.Errorf("the report: got %+v, %v", got, err)
	}
}

func TestQuestionsThatWaitDelayNoReport(t *testing.T) {
	const questions = maxConnections + 1
	arrived, release := make(chan struct{}, questions), make(chan struct{})
	address := run(t, Server{KeyFile: clusterKey(t), Domains: noDomains,
		Answer: func(context.Context, protocol.DiskQuestion) (protocol.DiskAnswer, error) {
			arrived <- struct{}{}
			<-release
			return protocol.DiskAnswer{}, errTimeout
		}})
	client := &protocol.Client{KeyFile: clusterKey(t)}
	var asking sync.WaitGroup
	defer asking.Wait()
	defer close(release)
	for n := range questions {
		asking.Go(func() { _, _ = client.AskDisks(t.Context(), address, protocol.DiskQuestion{}) })
		select {
		case <-arrived:
		case <-time.After(protocol.ExchangeTimeout):
			t.Fatalf("only %d questions have arrived", n)
		}
	}
	_, err := client.Ask(t.Context(), address)
	must(t, err)
}

// BenchmarkAsk measures both ends of one report with 100 domains and 100 marks. A supervisor asks 100 monitors every
// ten seconds, so each millisecond of CPU is at most 1% of a CPU there.
func BenchmarkAsk(b *testing.B) {
	marks := protocol.Marks{Storage: protocol.Storage{Host: "compute-1", Kind: protocol.Ceph, Name: "vms"},
		Seen: map[string]time.Time{}}
	var domains []protocol.Domain
	for n := range 100 {
		domains = append(domains, protocol.Domain{ID: instance(n), State: protocol.Running})
		marks.Seen[fmt.Sprintf("compute-%d.example.org", n)] = time.Unix(1800000000, 0).UTC()
	}
	address := run(b, Server{KeyFile: clusterKey(b), Marks: func() protocol.Marks { return marks },
		Domains: func(context.Context) ([]protocol.Domain, error) { return domains, nil }})
	client := &protocol.Client{KeyFile: clusterKey(b)}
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
