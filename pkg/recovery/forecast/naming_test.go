package forecast_test

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/support/soleowner"
)

// The first letter of a host's name is its zone. If the cloud has the host unshared, which lacks the disks of failed,
// requests name their hosts.
const failed, unshared = "a0", "x1"

// room is what each host has free.
type room map[string]int

// shape is a cloud in which a host fails.
type shape struct {
	room room
	// instances are on the failed host, unless they have another.
	instances []novasim.Batch
	// hasRoom is true if all fit in their own zone.
	hasRoom bool
	// needsForecast is true if the right destinations cannot be found without knowing the hosts' room.
	needsForecast bool
}

func free(n int) novasim.Batch        { return novasim.Batch{Count: n} }
func pinned(n int) novasim.Batch      { return novasim.Batch{Count: n, Zone: "a"} }
func withVolumes(n int) novasim.Batch { return novasim.Batch{Count: n, DataVolume: true} }

// apart returns three anti-affinity groups, each with a member on the failed host and on each of the others.
func apart(pin string, others ...string) (members []novasim.Batch) {
	for _, group := range []string{"web", "db", "mq"} {
		members = append(members, novasim.Batch{Count: 1, Group: pin + group, Zone: pin})
		for _, host := range others {
			members = append(members, novasim.Batch{Host: host, Group: pin + group})
		}
	}
	return members
}

func shapes() map[string]shape {
	tight, ample := room{"a1": 18, "a2": 18, "b1": 46, "b2": 46}, room{"a1": 40, "a2": 40, "b1": 46, "b2": 46}
	halves := []novasim.Batch{free(25), pinned(25)}
	mixed := []novasim.Batch{free(15), {Count: 5, Size: 4}, {Count: 2, Size: 8},
		pinned(15), {Count: 3, Size: 4, Zone: "a"}, {Count: 2, Size: 8, Zone: "a"}}
	return map[string]shape{
		"the zone has room":       {room: ample, instances: halves, hasRoom: true},
		"all are pinned":          {room: ample, instances: []novasim.Batch{pinned(50)}, hasRoom: true},
		"half are pinned":         {room: tight, instances: halves},
		"none is pinned":          {room: tight, instances: []novasim.Batch{free(50)}},
		"the other zone is tight": {room: room{"a1": 22, "a2": 22, "b1": 4, "b2": 4}, instances: halves},
		"probes fill the other zone": {room: room{"a1": 12, "b1": 5},
			instances: []novasim.Batch{pinned(5), free(6), pinned(5)}},
		"a host of the other zone is full": {room: room{"a1": 14, "a2": 14, "b1": 0, "b2": 46}, instances: halves,
			needsForecast: true},
		"three zones":   {room: room{"a1": 14, "a2": 14, "b1": 30, "b2": 5, "c1": 30, "c2": 20}, instances: halves},
		"mixed flavors": {room: room{"a1": 26, "a2": 26, "b1": 46, "b2": 46}, instances: mixed},
		"groups need one host of the zone": {room: tight,
			instances: append([]novasim.Batch{free(25), pinned(22)}, apart("a", "a1")...)},
		"groups need the other zone": {room: tight,
			instances: append([]novasim.Batch{free(25), pinned(22)}, apart("", "a1", "a2")...)},
		"volumes can stay": {room: room{"a1": 22, "a2": 22, "b1": 8, "b2": 8},
			instances: []novasim.Batch{withVolumes(20), free(30)}},
		"volumes have to leave": {room: tight, instances: []novasim.Batch{withVolumes(25), pinned(25)},
			needsForecast: true},
	}
}

// mostRejections is one for each pinned instance, and one wave that overbooks another zone.
func (s shape) mostRejections() int {
	n := evacuate.Burst
	for _, batch := range s.instances {
		if batch.Zone != "" {
			n += batch.Count
		}
	}
	return n
}

var orders = map[string]func([]novasim.Batch){
	"as listed": func([]novasim.Batch) {},
	"reversed":  slices.Reverse[[]novasim.Batch],
	"shuffled": func(all []novasim.Batch) {
		rand.New(rand.NewPCG(1, 2)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	},
}

func TestNamingPlacesWhatTheSchedulerPlaces(t *testing.T) {
	for name, s := range shapes() {
		for orderName, order := range orders {
			t.Run(name+", "+orderName, func(t *testing.T) {
				scheduler := s.evacuate(t, order, way{})
				t.Logf("the scheduler: %+v", scheduler)
				check := func(name string, w way, rejections int) {
					got := s.evacuate(t, order, w)
					t.Logf("%s: %+v", name, got)
					if got.left > 0 || got.volumesAway > scheduler.volumesAway {
						t.Errorf("%s: got %+v, want none left, and at most %d away", name, got, scheduler.volumesAway)
					}
					if got.rejections > rejections {
						t.Errorf("%s: rejections: got %d, want at most %d", name, got.rejections, rejections)
					}
				}
				probes := s.mostRejections()
				if s.hasRoom {
					probes = 0
				}
				check("Nova 26", way{names: true, hasForecast: true}, probes)
				check("Nova 31", way{names: true, hasForecast: true, microversion: "2.100"}, 0)
				if !s.needsForecast {
					check("without a forecast", way{names: true}, s.mostRejections()+evacuate.Burst)
				}
			})
		}
	}
}

// way is who chooses the destinations, and with what knowledge.
type way struct {
	names, hasForecast bool
	microversion       string
}

// result is what an evacuation has achieved when it ends, or after half a minute.
type result struct {
	// left counts the instances that are still on the failed host, and volumesAway those with volumes in another zone.
	left, rejections, volumesAway int
	seconds                       int
}

func (s shape) evacuate(t *testing.T, order func([]novasim.Batch), w way) (r result) {
	synctest.Test(t, func(t *testing.T) {
		cloud := s.build(t, order, w)
		engine := engineFor(t, cloud, w)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		began := time.Now()
		if err := engine.Run(ctx); err != nil && ctx.Err() == nil {
			t.Fatal(err)
		}
		r.seconds = int(time.Since(began).Seconds())
		for _, i := range cloud.State().Instances {
			if i.RanOn[0] != failed {
				continue
			}
			r.rejections += i.Accepted - (len(i.RanOn) - 1)
			if i.Host == failed {
				r.left++
			}
			if server, _ := cloud.Server(i.ID); len(server.Volumes) > 0 && i.Host[0] != failed[0] {
				r.volumesAway++
			}
		}
	})
	return r
}

// engineFor returns an engine that reaches the cloud through the real client.
func engineFor(t *testing.T, cloud *novasim.Cloud, w way) *evacuate.Engine {
	network := api.NewPipe()
	server := &http.Server{
		Handler: api.New(cloud, api.Config{Latency: 50 * time.Millisecond, MaxMicroversion: w.microversion}),
	}
	served := make(chan struct{})
	go func() { defer close(served); _ = server.Serve(network) }()
	t.Cleanup(func() { server.Close(); <-served })
	client, err := nova.Connect(nova.Options{AuthURL: "http://127.0.0.1:5000/v3", Username: "admin", Password: "secret",
		ProjectName: "admin", Timeout: time.Minute, Dial: network.Dial})
	if err != nil {
		t.Fatal(err)
	}
	died := time.Now()
	engine, owner := soleowner.New(failed, record.NovaMarker{Gen: 1, Since: died, Claim: "me/1"}, client, settings.DefaultPolicy)
	owner.LastMark = func() (time.Time, bool) { return died, true }
	engine.Monitors, engine.AsksMonitors = cloud.Monitors(), true
	if w.hasForecast {
		owner.Forecast = forecast.NewForecaster(client, settings.Settings{Policy: engine.Policy}).Of
	}
	return engine
}

// build returns the cloud, just after the failure. Nothing is declared about its disks.
func (s shape) build(t *testing.T, order func([]novasim.Batch), w way) *novasim.Cloud {
	const capacity = 50 // the same for all, because the simulated scheduler prefers the host with the least load
	var moving, staying []novasim.Batch
	taken := room{}
	for _, batch := range s.instances {
		if batch.Host != "" {
			staying = append(staying, batch)
			taken[batch.Host]++
			continue
		}
		one := batch
		one.Count, one.Host, one.FromImage = 1, failed, true
		moving = append(moving, slices.Repeat([]novasim.Batch{one}, batch.Count)...)
	}
	order(moving)
	others := slices.Sorted(maps.Keys(s.room))
	zones := map[string][]string{failed[:1]: {failed}}
	for _, host := range others {
		zones[host[:1]] = append(zones[host[:1]], host)
		staying = append(staying, novasim.Batch{Host: host, Size: capacity - s.room[host] - taken[host]})
	}
	cfg := novasim.Config{Hosts: append([]string{failed}, others...), Instances: moving, RebuildTime: 3 * time.Second,
		ScheduleTime: 300 * time.Millisecond, Now: time.Now}
	cfg.Instances = append(inOrderOfIDs(cfg), staying...)
	cloud := novasim.New(cfg)
	for _, zone := range slices.Sorted(maps.Keys(zones)) {
		cloud.SetAggregate(nova.Aggregate{Name: zone, Hosts: zones[zone],
			Metadata: map[string]string{"availability_zone": zone}})
	}
	err := cloud.ChangeHost(failed, novasim.HostChange{Storage: "nfs"})
	for _, host := range others {
		err = cmp.Or(err, cloud.ChangeHost(host, novasim.HostChange{Storage: "nfs", Capacity: new(capacity)}))
	}
	if w.names {
		err = cmp.Or(err, cloud.AddHost(unshared))
	}
	if err = cmp.Or(err, cloud.ChangeHost(failed, novasim.HostChange{Power: "off"})); err != nil {
		t.Fatal(err)
	}
	return cloud
}

// inOrderOfIDs rearranges cfg.Instances so that they get ascending IDs, which is the order of their evacuation.
func inOrderOfIDs(cfg novasim.Config) []novasim.Batch {
	created := novasim.New(cfg).Servers(failed)
	byID := slices.Clone(created)
	slices.SortFunc(byID, func(a, b novasim.Server) int { return strings.Compare(a.ID, b.ID) })
	var arranged []novasim.Batch
	for _, server := range created {
		rank := slices.IndexFunc(byID, func(other novasim.Server) bool { return other.ID == server.ID })
		arranged = append(arranged, cfg.Instances[rank])
	}
	return arranged
}
