package chaos

import (
	"fmt"
	"testing"
	"time"
)

var repairFaults = []siteFault{
	{"an operator disables a host, and switches it off", (*site).takeOutForRepair},
	{"a technician switches a booting host off", (*site).interruptBoot},
}

// repairFaultOr returns a site's nth fault, which is now and then one of this file.
func (s *site) repairFaultOr(other siteFault, n int) siteFault {
	const share = 0.06
	draw := s.chance(fmt.Sprint("repair ", n))
	if draw >= share {
		return other
	}
	return repairFaults[int(draw/share*float64(len(repairFaults)))]
}

// interruptBoot has a host hang. A technician switches it off again soon after nova-evac has powered it on.
func (s *site) interruptBoot(about string, h *siteHost) {
	s.hang(about, h)
	for began := time.Now(); time.Since(began) < 15*time.Minute; {
		time.Sleep(5*time.Second + 89*time.Nanosecond)
		isBooting := false
		if s.locked(func() { isBooting = h.hadOurPowerOn && h.power && !h.kernelRuns() }); isBooting {
			s.log("FAULT: a technician switches %s off", h.name)
			s.crash(about, h)
			return
		}
	}
}

func TestAHostThatWasOffIsPoweredOnWithoutTheHooksWitness(t *testing.T) {
	powerLoss := func(s *site) {
		s.crash("power", s.computes[1])
		time.Sleep(2 * time.Minute)
	}
	expectGuardMatters(t, powerLoss, func(s *site) { s.noPowerFound = true }, "which the cluster has not switched off")
}
