package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// The fixture's cloud has these hosts. The tests are about host, which has two instances. The short name twin matches
// two hosts.
const (
	host  = "compute-1.x.org"
	other = "compute-2.x.org"
	twinX = "twin.x.org"
	twinY = "twin.y.org"
)

// machine is the controller on which the operator works.
const machine = "ctl1"

// errOutage is the error of a Nova or a cluster that is unavailable.
var errOutage = errors.New("unavailable")

// fixture is a simulated cloud, a store and a cluster, on the fake clock of testing/synctest. No supervisor runs.
type fixture struct {
	*testing.T
	cloud     *novasim.Cloud
	instances []string
	records   *faultyStore
	members   *fakeMembers
	commands  Commands
}

// run runs a subtest with a new fixture.
func run(t *testing.T, name string, test func(f *fixture)) {
	t.Helper()
	runWithLimit(t, name, 0, test)
}

// runWithLimit is run on a cloud with that novasim.Config.RebuildLimit.
func runWithLimit(t *testing.T, name string, limit int, test func(f *fixture)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &fixture{T: t, records: &faultyStore{}, members: &fakeMembers{view: cluster.View{
				Quorum: true, Nodes: map[string]cluster.Node{machine: {Online: true}},
			}}}
			f.cloud = novasim.New(novasim.Config{Hosts: []string{host, other, twinX, twinY},
				RebuildTime: 24 * time.Hour, RebuildLimit: limit,
				MoveTime: time.Hour})
			var err error
			f.instances, err = f.cloud.AddInstances(novasim.Batch{Host: host, Count: 2})
			f.must(err)
			f.commands = Commands{Records: f.records, Nova: novasim.Direct{Cloud: f.cloud}, Members: f.members,
				Now: time.Now, APITimeout: time.Minute}
			test(f)
		})
	})
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// put stores a record, as it is given by the fields of its stored form. The defaults describe a first fencing, now.
func (f *fixture) put(name, fields string) {
	now := time.Now().UTC().Format(time.RFC3339)
	values := f.records.Copy()
	if values == nil {
		values = map[string]string{}
	}
	values[name] = fmt.Sprintf("phase=fenced gen=1 since=%s updated=%[1]s %s", now, fields)
	f.records.Restore(values)
}

// setReason gives a record a status with that reason.
func (f *fixture) setReason(name string, reason record.Reason) {
	f.Helper()
	r := f.record(name)
	r.Status = record.Join(record.NoActionNeeded(reason, "It waits.", ""))
	_, err := f.records.Memory.Replace(f.Context(), r, r.Record)
	f.must(err)
}

// remove deletes a record, as a supervisor does at the end.
func (f *fixture) remove(name string) {
	values := f.records.Copy()
	delete(values, name)
	f.records.Restore(values)
}

// record returns the record of a name, or the zero value.
func (f *fixture) record(name string) record.Stored {
	f.Helper()
	all, err := f.records.Memory.Query(context.Background())
	f.must(err)
	r, _ := store.Find(all, name)
	return r
}

// wantRecord checks fields of a record's stored form. "key=" stands for an absent field.
func (f *fixture) wantRecord(name, fields string) {
	f.Helper()
	r := f.record(name)
	if r.Host == "" || r.Err != nil {
		f.Fatalf("%s has no valid record (%v); all records: %v", name, r.Err, f.records.Copy())
	}
	got := map[string]string{}
	encoded, _, _ := strings.Cut(r.Encode(), "waiting_for=")
	for field := range strings.FieldsSeq(encoded) {
		key, value, _ := strings.Cut(field, "=")
		got[key] = value
	}
	for field := range strings.FieldsSeq(fields) {
		if key, value, _ := strings.Cut(field, "="); got[key] != value {
			f.Errorf("want %s in the record of %s: %s", field, name, r.Encode())
		}
	}
}

// wantUnchanged runs a command, checks that it writes no record, and returns its error.
func (f *fixture) wantUnchanged(command func() error) error {
	f.Helper()
	before := f.records.Copy()
	err := command()
	if diff := cmp.Diff(before, f.records.Copy()); diff != "" {
		f.Errorf("the records have changed:\n%s", diff)
	}
	return err
}

// wantRefusal checks that a command fails without writing a record, and returns its error.
func (f *fixture) wantRefusal(command func() error) error {
	f.Helper()
	err := f.wantUnchanged(command)
	if err == nil {
		f.Fatal("the command was not refused")
	}
	return err
}

func (f *fixture) wantError(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Errorf("got the error %v, want %v", err, want)
	}
}

// powerOff cuts the power of host. Nova has it up for another minute.
func (f *fixture) powerOff() {
	f.Helper()
	f.must(f.cloud.ChangeHost(host, novasim.HostChange{Power: "off"}))
}

// die cuts the power of host, and waits until Nova has it down.
func (f *fixture) die() {
	f.Helper()
	f.powerOff()
	time.Sleep(2 * time.Minute)
}

// forceDown forces host down and disables it, as an operator does.
func (f *fixture) forceDown() {
	f.Helper()
	f.must(f.cloud.SetService(host, nova.Down("repair")))
}

// loseRecord leaves only the Nova marker of a record of host: that of its third fencing, which an owner has claimed.
func (f *fixture) loseRecord() {
	f.Helper()
	f.die()
	lost := record.NewlyFenced(host, "node-1", record.Stamp{At: time.Now()}).Claimed("ctl2", false, time.Now())
	lost.Gen = 3
	f.must(f.cloud.SetService(host, nova.Down(lost.NovaMarker().DisabledReason())))
}

// evacuate has Nova begin to rebuild an instance on the host other, which takes a day.
func (f *fixture) evacuate(instance string) {
	f.Helper()
	f.must(f.commands.Nova.Evacuate(f.Context(), instance, other))
}

// nodeOne is a cluster in which every host is the node node-1.
func nodeOne(context.Context, ...string) (string, error) { return "node-1", nil }

func unavailableNode(context.Context, ...string) (string, error) { return "", errOutage }

type fakeMembers struct {
	view cluster.View
	err  error
}

func (m *fakeMembers) View(context.Context) (cluster.View, error) { return m.view, m.err }

// faultyStore is a store that can fail, or change between two queries.
type faultyStore struct {
	store.Memory
	// beforeQuery is called with the number of each query, counted from 1. Its error fails the query.
	beforeQuery func(n int) error
	queries     int
}

func (s *faultyStore) Query(ctx context.Context) ([]record.Stored, error) {
	s.queries++
	if s.beforeQuery != nil {
		if err := s.beforeQuery(s.queries); err != nil {
			return nil, err
		}
	}
	return s.Memory.Query(ctx)
}

// afterLookup makes a change after a command has first read the records, and before it writes.
func (f *fixture) afterLookup(change func()) {
	f.records.beforeQuery = func(n int) error {
		if n == 2 {
			change()
		}
		return nil
	}
}

// failQuery fails one query of the records, counted from 1.
func (f *fixture) failQuery(failing int) {
	f.records.beforeQuery = func(n int) error {
		if n == failing {
			return errOutage
		}
		return nil
	}
}

// faultyNova fails the method of that name with err.
type faultyNova struct {
	novasim.Direct
	method string
	err    error
}

func (f *fixture) failNova(method string, err error) {
	f.commands.Nova = faultyNova{novasim.Direct{Cloud: f.cloud}, method, err}
}

func (n faultyNova) Services(ctx context.Context) ([]nova.Service, error) {
	if n.method == "Services" {
		return nil, n.err
	}
	return n.Direct.Services(ctx)
}

func (n faultyNova) LiveMigrations(
	ctx context.Context, host string, servers []nova.Server, died time.Time,
) (map[string]nova.Migration, error) {
	if n.method == "LiveMigrations" {
		return nil, n.err
	}
	return n.Direct.LiveMigrations(ctx, host, servers, died)
}

func (n faultyNova) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	if n.method == "Evacuations" {
		return nil, n.err
	}
	return n.Direct.Evacuations(ctx, host, since)
}

func (n faultyNova) EvacuationsOf(ctx context.Context, id string) ([]nova.Migration, error) {
	if n.method == "EvacuationsOf" {
		return nil, n.err
	}
	return n.Direct.EvacuationsOf(ctx, id)
}

func (n faultyNova) Reset(ctx context.Context, id, state string) error {
	if n.method == "Reset" {
		return n.err
	}
	return n.Direct.Reset(ctx, id, state)
}
