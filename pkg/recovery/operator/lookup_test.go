package operator

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestFind(t *testing.T) {
	type records = map[string]string
	for _, tt := range []struct {
		name, given, domain string
		records             records
		// wantService and wantRecord are the names of what is found. If both are empty, Find must fail.
		wantService, wantRecord string
	}{
		{name: "no record", given: host, records: records{other: ""}, wantService: host},
		{name: "short name in another case", given: "COMPUTE-1", records: records{host: ""}, wantService: host,
			wantRecord: host},
		{name: "recorded under the short name", given: host, records: records{"compute-1": ""}, wantService: host,
			wantRecord: "compute-1"},
		{name: "node name", given: "node-1", records: records{host: "node=node-1"}, wantService: host,
			wantRecord: host},
		{name: "a part of the node name", given: "node-1", records: records{host: "node=node-1.x.org"}},
		{name: "node name of two records", given: "node-1",
			records: records{host: "node=node-1", other: "node=node-1"}},
		{name: "Nova's name outranks a node name", given: other, records: records{host: "node=" + other},
			wantService: other},
		{name: "of two records, the owned one", given: host, records: records{"compute-1": "", host: "owner=ctl2"},
			wantService: host, wantRecord: host},
		{name: "of two records, the unfinished one", given: host,
			records:     records{"compute-1": "phase=evacuated", host: ""},
			wantService: host, wantRecord: host},
		{name: "malformed record", given: host, records: records{host: "done=x"}, wantService: host, wantRecord: host},

		{name: "unknown", given: "compute-7"},
		{name: "unknown, with a record", given: "compute-7", records: records{"compute-7": ""},
			wantRecord: "compute-7"},
		{name: "unknown, with a record of its full name", given: "gone", records: records{"gone.x.org": ""},
			wantRecord: "gone.x.org"},
		{name: "unknown, with two records", given: "gone", records: records{"gone.x.org": "", "gone.y.org": ""}},
		{name: "ambiguous", given: "twin"},
		{name: "ambiguous, though one is recorded", given: "twin", records: records{twinX: ""}},
		{name: "ambiguous, with a record", given: "twin", records: records{"twin": "hold=name"}, wantRecord: "twin"},
		{name: "resolved by the domain", given: "twin", domain: "y.org", wantService: twinY},

		{name: "an unresolved record may be its", given: twinX, records: records{"twin": "hold=name"}},
		{name: "so may one with its node name", given: host, records: records{"plug-7": "hold=name node=compute-1"}},
		{name: "its own record outranks an unresolved one", given: twinX,
			records:     records{"twin": "hold=name", twinX: ""},
			wantService: twinX, wantRecord: twinX},
		{name: "an unresolved record of another host", given: host, records: records{"twin": "hold=name"},
			wantService: host},
		{name: "an ambiguous record that is not held", given: twinX, records: records{"twin": ""}, wantService: twinX},
		{name: "an ambiguous record that is finished", given: twinX,
			records:     records{"twin": "hold=name phase=evacuated"},
			wantService: twinX},
		{name: "an ambiguous record that has an owner", given: twinX, records: records{"twin": "hold=name owner=ctl2"},
			wantService: twinX},
		{name: "an ambiguous record that is malformed", given: twinX, records: records{"twin": "hold=name done=x"},
			wantService: twinX},
		{name: "a held record that has become unique", given: other, records: records{host: "hold=name node=compute-2"},
			wantService: other},
	} {
		run(t, tt.name, func(f *fixture) {
			for name, fields := range tt.records {
				f.put(name, fields)
			}
			f.commands.Domain = tt.domain
			hosts, err := f.commands.Find(f.Context(), tt.given)
			if tt.wantService == "" && tt.wantRecord == "" {
				if err == nil {
					f.Errorf("found %+v, want an error", hosts)
				}
				return
			}
			f.must(err)
			h := hosts[0]
			if h.Name != tt.given || h.Service.Host != tt.wantService || h.Record.Host != tt.wantRecord ||
				h.Recorded != (tt.wantRecord != "") {
				f.Errorf("found %+v, want the service %q and the record %q", h, tt.wantService, tt.wantRecord)
			}
		})
	}
}

func TestFindFailsAsAWhole(t *testing.T) {
	for _, tt := range []struct {
		name    string
		arrange func(*fixture)
		want    error
	}{
		{"one name is unknown", func(*fixture) {}, nova.ErrNotFound},
		{"Nova is unavailable", func(f *fixture) { f.failNova("Services", errOutage) }, errOutage},
		{"the records are unavailable", func(f *fixture) { f.failQuery(1) }, errOutage},
	} {
		run(t, tt.name, func(f *fixture) {
			tt.arrange(f)
			hosts, err := f.commands.Find(f.Context(), host, "compute-7")
			f.wantError(err, tt.want)
			if hosts != nil {
				f.Errorf("found %+v", hosts)
			}
		})
	}
}

// The host was renamed from compute-1 to its full name, and Nova still has the old service.
func TestRecordOfARenamedHostStaysUnresolved(t *testing.T) {
	const oldName = "compute-1"
	rename := func(f *fixture) {
		f.must(f.cloud.AddHost(oldName))
		f.must(f.cloud.ChangeHost(oldName, novasim.HostChange{Power: "off"}))
		time.Sleep(2 * time.Hour)
		f.put(oldName, "hold=name")
	}
	run(t, "find", func(f *fixture) {
		rename(f)
		hosts, err := f.commands.Find(f.Context(), oldName)
		if err != nil || !hosts[0].Recorded || hosts[0].Service.Host != "" {
			f.Errorf("found %+v (%v), want the record without a service", hosts, err)
		}
	})
	run(t, "host", func(f *fixture) {
		rename(f)
		manualCase{want: "gen=1 hold=name", arrange: func(*fixture, *ManualEvacuation) {}}.check(f, oldName)
	})
}
