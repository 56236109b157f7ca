package e2e

import (
	"context"
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim/conformance"
)

// Real guests with their disks in files. The hosts begin with one shared directory.
func TestGuestsOnLibvirt(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.SharedDisks})
	c.scenario("a host loses its power and its guests write to their disks again", powerCut("a", "b", "c"))
	c.scenario("libvirt behaves as the conformance suite says", libvirtConforms)
	c.scenario("one host has its own disks", ownDisks)
}

func libvirtConforms(c *cluster) {
	const host = "compute-2"
	c.awaitReturnOnNova(host)
	cloud := c.conformanceCloud()
	cloud.Boot = func(ctx context.Context, n int, host string) (ids []string, err error) {
		guests, err := c.BootGuests(ctx, host, slices.Repeat([]string{"guest"}, n)...)
		for _, g := range guests {
			ids = append(ids, g.ID)
		}
		return ids, err
	}
	cloud.Guests = func(host string) (map[string]bool, error) {
		ids, err := c.Running(c.Context(), host)
		running := map[string]bool{}
		for _, id := range ids {
			running[id] = true
		}
		return running, err
	}
	conformance.RunPowerCut(c.T, cloud, host)
}
