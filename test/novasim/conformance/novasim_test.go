package conformance

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// The microversions are the highest of Nova in Debian 12 and 13. One cloud has nova-api on its cell's database.
func TestTheSimulatedCloud(t *testing.T) {
	for _, microversion := range []string{"2.93", "2.96"} {
		t.Run(microversion, func(t *testing.T) {
			t.Parallel()
			simulated(t, microversion)
		})
	}
}

func simulated(t *testing.T, microversion string) {
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2", "compute-3", "compute-4"},
		MigrationLimit: 1,
		RebuildTime:    50 * time.Millisecond, ReportInterval: 100 * time.Millisecond, RPCTimeout: 500 * time.Millisecond})
	listsFaults := microversion == "2.96"
	server := httptest.NewServer(api.New(cloud, api.Config{MaxMicroversion: microversion, ListsFaults: listsFaults}))
	defer server.Close()
	change := func(host string, c novasim.HostChange) error { return cloud.ChangeHost(host, c) }
	freeze := func(service, what string) error {
		return cloud.ChangeControllers(map[string]novasim.ControllerChange{"conductor": {Conductor: what},
			"scheduler": {Scheduler: what}, "database": {Database: what}, "writes": {Writes: what},
			"cinder": {Cinder: what}}[service])
	}
	Run(t, Cloud{Libvirt: true, ListsFaults: listsFaults,
		Keystone: server.URL + "/v3", User: "admin", Password: "secret", Project: "admin", HTTP: server.Client(),
		Boot: func(_ context.Context, n int, host string) ([]string, error) {
			ids, err := cloud.AddInstances(novasim.Batch{Count: n - n/2, Host: host, FromImage: true})
			if err != nil || n < 2 {
				return ids, err
			}
			volumes, err := cloud.AddInstances(novasim.Batch{Count: n / 2, Host: host})
			return append(ids, volumes...), err
		},
		Group: func(_ context.Context, hosts ...string) (ids []string, err error) {
			for _, host := range hosts {
				one, err := cloud.AddInstances(novasim.Batch{Host: host, Group: "apart"})
				if err != nil {
					return nil, err
				}
				ids = append(ids, one...)
			}
			return ids, nil
		},
		Kill: func(host string) error { return change(host, novasim.HostChange{Power: "off"}) },
		Stop: func(host string) error {
			if err := change(host, novasim.HostChange{Compute: "stop"}); err != nil {
				return err
			}
			for {
				for _, h := range cloud.State().Hosts {
					if h.Name == host && h.Compute == "stopped" {
						return nil
					}
				}
				time.Sleep(10 * time.Millisecond)
			}
		},
		Freeze: func(service string) error { return freeze(service, "freeze") },
		Thaw:   func(service string) error { return freeze(service, "thaw") },
		Volume: cloud.SetVolume, SoftDelete: cloud.SoftDelete, Redeliver: cloud.Redeliver,
		DeadCell: func(order string) error {
			cloud.SetSecondCell(novasim.Cell{Hosts: []string{lab.HostOfDeadCell}, Older: order == "first", Down: order != "none"})
			return nil
		},
		Start: func(host string) error {
			return change(host, novasim.HostChange{Power: "on", Compute: "start"})
		},
		Knob: func(host, knob, value string) error {
			on := value != ""
			switch knob {
			case "spawn_delay": // twenty times as fast
				seconds, err := strconv.Atoi(value)
				if err != nil {
					return err
				}
				return change(host, novasim.HostChange{RebuildTime: fmt.Sprint(time.Duration(seconds) * 50 * time.Millisecond)})
			case "storage":
				return change(host, novasim.HostChange{Storage: value})
			case "spawn_fail":
				return change(host, novasim.HostChange{Fail: &value})
			case "spawn_hang":
				return change(host, novasim.HostChange{Hang: &on})
			case "cut_off":
				return change(host, novasim.HostChange{CutOff: &on})
			case "claim_fail":
				return change(host, novasim.HostChange{Fail: new(map[bool]string{true: novasim.ClaimFailure}[on])})
			case "cleanup_fail":
				return change(host, novasim.HostChange{CleanupFails: &on})
			case "translate":
				return change(host, novasim.HostChange{Translates: &on})
			case "resume_guests":
				return change(host, novasim.HostChange{ResumeGuests: &on})
			case "power_sync":
				return change(host, novasim.HostChange{SyncDelay: map[string]string{"now": "1ms", "never": "24h"}[value]})
			case "undefine":
				for _, i := range cloud.State().Instances {
					if i.ID == value {
						cloud.DestroyGuest(i.Name, host)
					}
				}
				return nil
			case "migrate_fault":
				for _, i := range cloud.Servers(host) {
					if err := cloud.SetMigrationFault(i.ID, novasim.MigrationFault(value)); err != nil {
						return err
					}
				}
				return nil
			case "volumes": // every second instance has one in any case
				return nil
			}
			return fmt.Errorf("no knob %s", knob)
		},
		Guests: func(host string) (map[string]bool, error) {
			guests := map[string]bool{}
			for _, h := range cloud.State().Hosts {
				for _, id := range h.Guests {
					if h.Name == host {
						guests[id] = true
					}
				}
			}
			return guests, nil
		},
	})
}
