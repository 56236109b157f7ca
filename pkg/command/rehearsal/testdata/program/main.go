// Command program rehearses the death of a host outside of any test, as nova-evac does.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/rehearsal"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func main() {
	reports, err := rehearsal.Run(rehearsal.Facts{
		Now: time.Now(), FailingHosts: []string{"a"}, Controllers: []string{"ctl"}, Rebuild: time.Minute,
		Settings:  settings.Settings{Policy: settings.DefaultPolicy},
		Services:  []nova.Service{{Host: "a", Up: true, Enabled: true}, {Host: "b", Up: true, Enabled: true}},
		Instances: map[string][]nova.Server{"a": {{ID: "1", VMState: "active"}}},
	})
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println(reports[0].Counts.Back)
}
