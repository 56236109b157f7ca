package supervisor

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/guests"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// Observer receives a supervisor's observations, to report them to operators. Its methods must not block.
type Observer interface {
	// OnRecords receives all records each time they are read.
	OnRecords(records []record.Stored)
	// OnProgress receives an evacuation's progress after each poll of Nova.
	OnProgress(r record.Record, p evacuate.Progress)
	// OnRemoval receives each leftover guest of r's host whose removal a monitor has accepted.
	OnRemoval(r record.Record, removal evacuate.Removal)
	hostmonitor.Observer
	guests.Observer
	// OnVerifications receives all verifications, every few seconds.
	OnVerifications(all []verify.Verification)
	// OnRestartWorks receives the result of a guest that this supervisor has started without an evacuation.
	OnRestartWorks(r verify.Result)
	// OnServices receives each list of Nova's compute services.
	OnServices(services []nova.Service)
}

// unobserved is the Observer of a supervisor that reports no events.
type unobserved struct{}

func (unobserved) OnRecords([]record.Stored)                   {}
func (unobserved) OnProgress(record.Record, evacuate.Progress) {}
func (unobserved) OnRemoval(record.Record, evacuate.Removal)   {}
func (unobserved) Unfenced(status.Host, bool)                  {}
func (unobserved) Unprotected(status.Host)                     {}
func (unobserved) OnSpared(string, string, time.Time)          {}
func (unobserved) OnCensus(status.Census)                      {}
func (unobserved) OnCrash(status.Crash)                        {}
func (unobserved) OnRestart(status.Crash)                      {}
func (unobserved) OnHang(status.Crash)                         {}
func (unobserved) OnVerifications([]verify.Verification)       {}
func (unobserved) OnRestartWorks(verify.Result)                {}
func (unobserved) OnServices([]nova.Service)                   {}
