package report

// The texts of Report.Gaps. Each one continues the heading "Missing from this report:".
const (
	gapActions = "request IDs and errors, because Nova refused to list the instances' actions (%v). " +
		"Times are taken from Nova's migration records"
	gapLaunchTimes = "the exact start time of %d of the instances: Nova loses it when an instance is rebuilt or " +
		"deleted. The end of the evacuation is used instead, which may be seconds later"
	gapReturnTimes = "the recovery time of %d of the instances: Nova overwrote the migration's time when the host " +
		"restarted, and the launch time when the instance was rebuilt"
	gapRestartTimes = "the restart time of %d of the instances that waited for their host: Nova does not record it"
	gapVanished     = "%d more instances that the journal lists: they were deleted or moved by other means, and " +
		"are not counted"
	gapJournal = "owners, takeovers, holds and refused requests: this machine has no journal of this fencing in its " +
		"state_dir. Each controller keeps its own, so try another one"
	gapEarlierFencing = "the time before generation %d: instances that were already down count from this fencing " +
		"(--gen %d shows the previous one)"
	gapOlderEvacuations = "evacuations that began more than %v before these: they appear to belong to another fencing"
	gapEverything       = "the fencing and everything after it: neither this machine nor Nova has any data"
	gapFencingTime      = "the time of the fencing: the host's record is gone, and neither the local journal nor the " +
		"cluster's fencing history has it. Times count from the first evacuation, at %s"
	gapExactFencingTime = "the exact time of the fencing: the clock of %s differs from this machine's, which saw the " +
		"record up to a second later"
	gapClockSkew = "the clock skew between Nova and %s, which recorded the fencing"
)
