package chaos

import "testing"

func TestAnOldDomainBindsTheRetriesIfNoMonitorShowsItsAge(t *testing.T) {
	expectGuardsMatter(t, []guardedStory{{"old-domain", guards{noDomainAge: true}, "want it to run on compute-3"}})
}
