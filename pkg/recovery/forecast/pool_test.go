package forecast

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// randomCloud has two zones, hosts of several sizes, some of them disabled, and instances with and without a trait.
func randomCloud(seed uint64) Facts {
	random := rand.New(rand.NewPCG(seed, 0))
	f := cloudOf(strings.Fields("a b c d e f g h")...)
	for n := range f.Cloud.Services.Value {
		s := &f.Cloud.Services.Value[n]
		s.Zone, s.Enabled = fmt.Sprint(random.IntN(2)), random.IntN(8) > 0
		f.Cloud.inventory(s.Host, "MEMORY_MB", func(i *nova.Inventory) { i.Total += 1024 * random.Int64N(3) })
		if random.IntN(2) == 0 {
			f.Cloud.traits(s.Host, "HW_GPU")
		}
		for i := range random.IntN(5) {
			server := f.Cloud.boot(s.Host, fmt.Sprint(s.Host, i), 1+random.Int64N(2), 512*(1+random.Int64N(3)))
			if random.IntN(4) == 0 {
				server.ExtraSpecs = map[string]string{"trait:HW_GPU": "required"}
			}
		}
	}
	return *f
}

func TestPoolChoosesAsAScanOfAllHosts(t *testing.T) {
	for seed := range uint64(100) {
		s, _ := newInventory(randomCloud(seed))
		p := newPool(s.hosts, func(*hostCapacity) bool { return true })
		for _, dead := range s.hosts[:4] {
			p.remove(dead)
			for _, g := range s.instances[dead.host] {
				var want *hostCapacity
				for _, r := range p.hosts {
					if r.shortage(g) == "" && (want == nil || r.freeShare(g.needs) > want.freeShare(g.needs)) {
						want = r
					}
				}
				if got := p.best(g); got != want {
					t.Fatalf("seed %d: %s goes to %+v, want %+v", seed, g.id, got, want)
				}
				p.fit([]instance{g})
			}
		}
	}
}

func TestLossesDoNotAffectEachOther(t *testing.T) {
	for seed := range uint64(100) {
		f := randomCloud(seed)
		for _, got := range Losses(f) {
			fresh, _ := newInventory(f)
			want := fresh.simulateLoss(fresh.byName[got.Host][0], fresh.instances[got.Host])
			want.Blocked = len(fresh.blocked[got.Host]) // some hosts are over their capacity
			want.Instances += want.Blocked
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: %+v, but alone %+v", seed, got, want)
			}
		}
	}
}

// TestScale counts work, since time depends on the machine.
func TestScale(t *testing.T) {
	examined := func(size int) int {
		var hosts []string
		for n := range size {
			hosts = append(hosts, fmt.Sprint("compute-", n))
		}
		f := cloudOf(hosts...)
		for _, host := range hosts {
			for n := range 2 {
				f.Cloud.boot(host, fmt.Sprint(host, "-", n), 1, int64(256+384*n))
			}
		}
		inv, _ := newInventory(*f)
		inv.losses()
		inv.tolerance(nil, 0)
		return inv.inZone["nova"].examined
	}
	if few, many := examined(40), examined(400); many > 15*few {
		t.Errorf("%d hosts are examined among 40, and %d among 400", few, many)
	}
}
