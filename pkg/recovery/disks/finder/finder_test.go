package finder

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// cloud counts the lists of a host's instances, and can fail them.
type cloud struct {
	novasim.Direct
	lists atomic.Int32
	err   error
}

func (c *cloud) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	if c.lists.Add(1); c.err != nil {
		return nil, c.err
	}
	return c.Direct.Servers(ctx, host)
}

var hosts = []nova.Service{{Host: "a"}, {Host: "b"}}

func newFinder(batches ...novasim.Batch) (*Finder, *cloud) {
	c := &cloud{Cloud: novasim.New(novasim.Config{Hosts: []string{"a", "b"}, Instances: batches})}
	return &Finder{Nova: c, Now: time.Now}, c
}

// find returns the hosts with a trouble.
func find(t *testing.T, f *Finder) ([]string, error) {
	found, err := f.Find(t.Context(), Request{Services: hosts, Hosts: hosts})
	return slices.Sorted(maps.Keys(found.Troubles)), err
}

func expect(t *testing.T, f *Finder, want ...string) {
	t.Helper()
	if got, err := find(t, f); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and the error %v, want %v", got, err, want)
	}
}

func TestFinderReportsOnlyWhatNobodyHasChosen(t *testing.T) {
	image := novasim.Batch{FromImage: true}
	leave := func(what, name string) rules.Set {
		return rules.Set{Instances: rules.List{{Action: rules.Leave, What: what, Name: name}}}
	}
	for name, c := range map[string]struct {
		batch      novasim.Batch
		rules      rules.Set
		isReported bool
	}{
		"an image":                     {image, rules.Set{}, true},
		"an ephemeral disk":            {novasim.Batch{Ephemeral: true}, rules.Set{}, true},
		"an image and a data volume":   {novasim.Batch{FromImage: true, DataVolume: true}, rules.Set{}, true},
		"a rule for other images":      {image, leave("image", "pet"), true},
		"a rule that only selects it":  {image, rules.Set{Instances: rules.List{{Action: rules.Evacuate, What: rules.All}}}, true},
		"a volume":                     {novasim.Batch{}, rules.Set{}, false},
		"a boot volume, and an image":  {novasim.Batch{BootVolume: true}, rules.Set{}, false},
		"it is stopped":                {novasim.Batch{FromImage: true, VMState: "stopped"}, rules.Set{}, false},
		"it is paused, and would stay": {novasim.Batch{FromImage: true, VMState: "paused"}, rules.Set{}, false},
		"the site says leave":          {image, rules.Set{LocalDisks: rules.Leave}, false},
		"the site says evacuate":       {image, rules.Set{LocalDisks: rules.Evacuate}, false},
		"a rule says leave":            {image, leave(rules.All, ""), false},
		"its flavor says leave": {novasim.Batch{FromImage: true, ExtraSpecs: map[string]string{rules.LocalDisks: rules.Leave}},
			rules.Set{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			c.batch.Host = "b"
			f, _ := newFinder(c.batch)
			f.Policy.Rules = c.rules
			if c.isReported {
				expect(t, f, "b")
			} else {
				expect(t, f)
			}
		})
	}
}

func TestFinderListsEachHostOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, c := newFinder(novasim.Batch{Host: "a", Count: 5}, novasim.Batch{Host: "b", Count: 5, FromImage: true})
		for range 5 {
			expect(t, f, "b")
			time.Sleep(time.Hour)
		}
		if _, err := c.Cloud.AddInstances(novasim.Batch{Host: "a", FromImage: true}); err != nil {
			t.Fatal(err)
		}
		expect(t, f, "a", "b")
		if got := c.lists.Load(); got != 2 {
			t.Errorf("lists of a host: got %d, want 2", got)
		}
	})
}

func TestFinderKeepsItsResultWhileNovaFails(t *testing.T) {
	f, c := newFinder(novasim.Batch{Host: "b", Count: 2, FromImage: true})
	expect(t, f, "b")
	if err := c.Cloud.Delete(f.known[suspect{"b", disks.NotChosen}].witness); err != nil {
		t.Fatal(err)
	}
	c.err = errors.New("no answer")
	if got, err := find(t, f); !errors.Is(err, c.err) || !slices.Equal(got, []string{"b"}) {
		t.Errorf("got %v and the error %v, want b and Nova's error", got, err)
	}
	c.err = nil
	expect(t, f, "b") // its other instance
}
