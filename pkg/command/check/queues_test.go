package check

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

func TestQueues(t *testing.T) {
	type consumers = map[string]int
	both := broker.Report{ID: "1", Consumers: consumers{"a": 1, "b": 1}}
	for _, c := range []struct {
		name    string
		brokers []broker.Report
		want    []string
		says    string
	}{
		{"no parameter", nil, []string{"hint queues "}, "stays off"},
		{"one cell", []broker.Report{both}, []string{"fine queues "}, "2 hosts"},
		{"two files for one cell", []broker.Report{both, both}, []string{"fine queues "}, "2 hosts"},
		{"two cells", []broker.Report{{ID: "1", Consumers: consumers{"a": 1}}, {ID: "2", Consumers: consumers{"b": 1}}},
			[]string{"fine queues "}, "2 hosts"},
		{"a cell is not listed", []broker.Report{{ID: "1", Consumers: consumers{"a": 1}}},
			[]string{"warning queues b", "fine queues "}, "No broker"},
		{"only a leftover", []broker.Report{{ID: "1", Consumers: consumers{"a": 1, "b": 0}}},
			[]string{"warning queues b", "fine queues "}, "Nothing listens"},
		{"a leftover too", []broker.Report{both, {ID: "2", Consumers: consumers{"b": 0}}},
			[]string{"warning queues b", "fine queues "}, "Several brokers"},
		{"a bad file", []broker.Report{{Err: errors.New("/f: no such file")}}, []string{"broken queues "}, "/f: no such"},
		{"refused", []broker.Report{{Err: broker.ErrRefused}}, []string{"broken queues "}, "refuses"},
		{"one address", []broker.Report{{ID: "1", Consumers: both.Consumers, SingleAddress: true}},
			[]string{"hint queues ", "fine queues "}, "one address"},
		{"a split broker", []broker.Report{{ID: "1", Consumers: both.Consumers, Unseen: map[string][]string{"n3": {"b"}}}},
			[]string{"warning queues ", "fine queues "}, "may be split: its node n3"},
		{"a certificate", []broker.Report{{Err: errors.Join(broker.ErrUnavailable, broker.ErrUnverified)}},
			[]string{"broken queues "}, "not trusted"},
		{"a queue without a consumer", []broker.Report{{ID: "1", Consumers: consumers{"a": 1, "b": 0}}},
			[]string{"warning queues b", "fine queues "}, "Nothing listens"},
		{"no permission", []broker.Report{{Err: &broker.PermissionError{Err: broker.ErrRefused}}},
			[]string{"broken queues "}, "rules without broker access"},
		{"unavailable", []broker.Report{{Err: broker.ErrUnavailable}}, []string{"warning queues "}, "unavailable"},
		{"a node is down", []broker.Report{{ID: "1", Consumers: both.Consumers, NodeErr: broker.ErrUnavailable}},
			[]string{"warning queues ", "fine queues "}, "Some nodes"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := sound(t, nil)
			f.Queues = &RPCQueues{Hosts: []string{"a", "b"}, Brokers: c.brokers}
			findings := queueFindings(f)
			var got []string
			for _, finding := range findings {
				readable(t, finding)
				got = append(got, brief(finding))
			}
			if !slices.Equal(got, c.want) || !strings.Contains(findings[0].Found, c.says) {
				t.Errorf("got %+v, want %q and %q", findings, c.want, c.says)
			}
		})
	}
}

func TestAMissingPermissionIsAnsweredWithItsCommand(t *testing.T) {
	for _, c := range []struct {
		lack broker.PermissionError
		want string
	}{
		{broker.PermissionError{User: "nova-evac", Vhost: "/"}, `'/' 'nova-evac' '^$' '^$' '^compute(-alt)?\.'`},
		{broker.PermissionError{Vhost: "it's", NeedsConfigure: true},
			`'it'\''s' 'USER' '^compute(-alt)?\.' '^$' '^compute(-alt)?\.'`},
	} {
		f := sound(t, nil)
		c.lack.Err = broker.ErrRefused
		f.Queues = &RPCQueues{Brokers: []broker.Report{{Err: errors.Join(broker.ErrUnavailable, &c.lack)}}}
		want := screen.Span{Text: "rabbitmqctl set_permissions --vhost " + c.want, Command: true}
		if got := screen.Spans(queueFindings(f)[0].Remedy); !slices.Contains(got, want) {
			t.Errorf("got %+v, want %s", got, want.Text)
		}
	}
}

func TestAnUntrustedBrokerIsAnsweredWithItsRemedy(t *testing.T) {
	for _, r := range []broker.Report{{File: "/f", Err: broker.ErrUnverified}, {File: "/f", NodeErr: broker.ErrUnverified}} {
		f := sound(t, nil)
		f.Queues = &RPCQueues{Brokers: []broker.Report{r}}
		if got := queueFindings(f)[0].Remedy; !strings.Contains(got, "set ssl_ca_file in /f") {
			t.Errorf("%+v: got %s", r, got)
		}
	}
}

func TestQueuesWithoutABrokerHoldAHostAtTheGate(t *testing.T) {
	f := sound(t, nil)
	f.Queues, f.Supervisor.Refence = &RPCQueues{}, false
	if got := queueFindings(f); len(got) != 1 || got[0].Severity != Hint || !strings.Contains(got[0].Found, "the gate") {
		t.Errorf("got %+v", got)
	}
}

func queueFindings(f Facts) []Finding {
	return slices.DeleteFunc(Findings(f), func(f Finding) bool { return f.Topic != Queues })
}
