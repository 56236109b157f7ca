package e2e

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestSoftAntiAffinityOnSharedDisks evacuates members of soft anti-affinity groups. The host that they should go to has
// the most instances, so that only their groups speak for it.
func TestSoftAntiAffinityOnSharedDisks(t *testing.T) {
	const want = "compute-4"
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, CloudOnly: true})
	cloud := planCloudOf(c)
	c.declareShared(computes...)
	for _, host := range computes {
		c.must(c.SetKnob(host, "storage", "ceph"))
	}
	_, err := c.Boot(c.Context(), 6, want)
	c.must(err)
	var ids []string
	for n := range 4 {
		ids = append(ids, cloud.bootApart(fmt.Sprint("cluster-", n), []string{failingHost, "compute-2", "compute-3"})[0])
	}

	program, err := filepath.Abs("../../bin/nova-evac")
	c.must(err)
	c.must(c.ComputeKill(failingHost))
	dir := t.TempDir()
	_, err = c.BesideNova(c.Context(), program, "host", "--records", filepath.Join(dir, "records"),
		"--state-dir", dir, "--i-have-powered-it-off", failingHost)
	c.must(err)
	for _, id := range ids {
		if host := cloud.server(c, id).Host; host != want {
			t.Errorf("%s is on %s, and not on %s", id, host, want)
		}
	}
}

// bootApart boots an instance from an image on each of the hosts, all in a new group with soft anti-affinity.
func (a planCloud) bootApart(name string, hosts []string) (ids []string) {
	image := a.post(a.glance, "/images", object{})
	group := a.post(a.novaAPI, "/os-server-groups", object{"server_group": object{"name": name, "policy": "soft-anti-affinity"}})
	for _, host := range hosts {
		ids = append(ids, a.post(a.novaAPI, "/servers", object{"os:scheduler_hints": object{"group": group},
			"server": object{"name": name, "networks": "none", "host": host, "flavorRef": "1", "imageRef": image}}))
	}
	for _, id := range ids {
		a.awaitStatus(id, "ACTIVE")
	}
	return ids
}
