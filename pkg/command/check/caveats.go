package check

import (
	"cmp"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// Caveats returns a sentence for each thing that a plan or a rehearsal of the hosts cannot judge.
func Caveats(f forecast.Facts, hosts ...string) (caveats []string) {
	c := f.Cloud
	factsOf, demandOf, local := c.HostFacts(), c.Demands(), c.Placement.Value.LocalDisks()
	uncertain := byObstacle{}
	var endangered []string
	for _, host := range hosts {
		on := factsOf(host)
		for _, i := range c.Instances[host].Value {
			o := demandOf(host, i).Obstacle()
			if i.Partial || o.Prevents() || evacuate.SkipReason(i, on, f.Supervisor.Policy) != evacuate.NoReason {
				continue
			}
			name := cmp.Or(i.Name, i.ID)
			if o != nil {
				uncertain.add(o, name)
			}
			if mayLoseDisk(i, on, local) {
				endangered = append(endangered, name)
			}
		}
	}
	uncertain.each(func(_ *obstacleGroup, sentence string) { caveats = append(caveats, sentence+".") })
	if len(endangered) > 0 {
		caveats = append(caveats, endangeredDisks(endangered, hosts)+". 'nova-evac check' shows how to keep them.")
	}
	hasDisks := slices.ContainsFunc(hosts, func(host string) bool { return len(c.Disks.Looks[host].By) > 0 })
	if silent, err := c.Marks.Silent(); hasDisks && err != nil {
		caveats = append(caveats, "No instance monitor has looked for disks on "+abridged(silent)+". The error of "+
			silent[0]+": "+oneLine(err))
	}
	switch {
	case c.NoPlacement:
		caveats = append(caveats, "Capacity was not checked: the catalogue has no placement endpoint.")
	case c.Placement.Err != nil:
		caveats = append(caveats, "Capacity was not checked: "+oneLine(c.Placement.Err))
	}
	if err := c.Aggregates.Err; err != nil {
		caveats = append(caveats, "Host aggregates were not checked: "+oneLine(err))
	}
	if err := c.Groups.Err; err != nil {
		caveats = append(caveats, "Server groups were not checked: "+oneLine(err))
	}
	if err := c.NetworkAgentsErr(); err != nil {
		caveats = append(caveats, "The hosts' network agents were not checked: "+oneLine(err))
	}
	for _, gap := range c.Gaps() {
		caveats = append(caveats, describeGap(gap))
	}
	return caveats
}

// checkFailedQueries reports the queries that failed, and what the forecast misses without them.
func (ck *checker) checkFailedQueries(c *Cloud, set rules.Set) {
	if err := c.Images.Err; err != nil && set.Instances.Images() {
		ck.add(Warning, Instances, "images",
			"Images cannot be read: "+oneLine(err)+
				". Instances that instance_rules selects by image would wait for Glance",
			"check Glance, and allow nova-evac's user to read images")
	}
	if err := c.RootOnVolume.Err; err != nil {
		ck.addQueryError(err, Warning,
			"Volume attachments cannot be read, so instances with both an image and volumes may wait",
			"os_compute_api:os-volumes-attachments:index")
	}
	for _, gap := range c.Gaps() {
		if gap.Subject != "images" || !set.Instances.Images() {
			ck.add(Hint, Instances, gap.Subject, describeGap(gap), "")
		}
	}
}

// describeGap returns a sentence about a failed query.
func describeGap(gap forecast.Gap) string {
	return gap.Missed + " were not checked: " + oneLine(gap.Err)
}
