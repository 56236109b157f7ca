package site

import (
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/nova-evac/nova-evac/pkg/status"
)

// followAdviceAfterRole has Kolla's hacluster role run without the playbook around it. The advice of check and status has
// to work in Pacemaker's container, which has neither crmsh, pcs nor systemd.
func followAdviceAfterRole(s *site) {
	for _, advice := range []func() string{s.adviceOfCheck, s.adviceOfStatus} {
		s.changeCIBAsKollaDoes()
		s.share("advice.sh", withInput("y", advice()))
		s.Log(s.run("ctl1", "cat advice.sh; "+*engine+" exec --interactive hacluster_pacemaker bash -e <advice.sh"))
		s.run("ctl1", "crm_attribute --name stonith-enabled --query --quiet | grep -x true")
	}
	s.expectNothingToSetUp()
	s.awaitService(computes...)
}

// changeCIBAsKollaDoes turns fencing off, and merges the role's remote nodes into the resources, by the role's ids.
func (s *site) changeCIBAsKollaDoes() {
	s.run("ctl1", "crm_attribute --name stonith-enabled --update false")
	for _, host := range computes {
		s.run("ctl1", fmt.Sprintf(`cibadmin --modify --scope resources --xml-text '<resources><primitive id="%[1]s">
			<operations><op id="%[1]s-monitor" name="monitor" interval="60" timeout="30"/></operations>
			</primitive></resources>'`, host))
	}
	s.awaitIdle(computes...)
}

// adviceOfCheck returns the command with which check has an operator turn fencing on.
func (s *site) adviceOfCheck() string {
	var report struct {
		Findings []struct{ Severity, About, Do string }
	}
	s.must(json.Unmarshal([]byte(s.run("ctl1", "nova-evac check --output json 2>/dev/null || :")), &report))
	for _, f := range report.Findings {
		if f.About == "stonith-enabled" && f.Severity == "broken" {
			return f.Do
		}
	}
	s.Fatalf("check does not report that fencing is off: %+v", report)
	return ""
}

// adviceOfStatus waits until status reports that fencing is off, and returns the command in its advice.
func (s *site) adviceOfStatus() (command string) {
	s.await("status to report that fencing is off", func() error {
		records, err := s.records()
		if err != nil {
			return err
		}
		for _, h := range records {
			if h.Cause == status.FencingOff {
				command = regexp.MustCompile(`nova-evac setup( --\w+)*`).FindString(h.WaitingFor)
				return nil
			}
		}
		return fmt.Errorf("status lists %+v", records)
	})
	return command
}
