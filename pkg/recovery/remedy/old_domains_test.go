package remedy

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestOnlyABootDiscountsARefusalWithoutTheMonitors(t *testing.T) {
	refusal := nova.Exception{Guest: nova.FoundGuest}
	actions := []nova.EvacuateAction{{Dest: "other", Failed: true, Finished: time.Unix(1, 0), Exception: refusal}}
	for want, in := range map[string]Inspection{
		"":      NewBoot(nil, "home", history.FencingTime{}, nil).in,
		"other": {GuestReports: func() history.GuestReports { return history.GuestReports{} }},
	} {
		server, discounted := in.discountIdleDomains(nova.Server{Host: "home", Exception: refusal}, actions)
		if got := history.GuestAfterFailure(server, discounted); got != want {
			t.Errorf("got a guest on %q, want %q", got, want)
		}
	}
}
