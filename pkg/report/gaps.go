package report

// The texts of Report.Gaps. Each one continues the heading "This report does not know:".
const (
	gapActions = "the requests and their errors, because Nova does not tell them (%v); " +
		"times are those of Nova's evacuation records"
	gapLaunchTimes = "in which second %d of the instances ran again: Nova forgets it when an instance is rebuilt or " +
		"deleted. The end of the evacuation stands for it, which may be seconds later"
	gapReturnTimes = "when %d of the instances were back: Nova overwrote its record when the host was started, and " +
		"the time of the guest when that was made anew"
	gapRestartTimes = "when %d of the instances that waited for their host ran again: Nova has no time for that"
	gapVanished     = "what became of %d more instances that the journal names: they were deleted, or were moved by " +
		"other means. They are not counted"
	gapJournal = "which controllers evacuated the host, takeovers, holds, and requests that Nova refused: this machine " +
		"has no journal of this fencing in its state_dir (each controller keeps its own: try another one)"
	gapEarlierFencing = "what was before fencing %d: instances that were down then count from this fencing on " +
		"(--gen %d tells of the one before)"
	gapOlderEvacuations = "the evacuations that began more than %v before these: they seem to be of another fencing"
	gapEverything       = "when the host was fenced, and all that has happened: nothing here or in Nova tells"
	gapFencingTime      = "when the host was fenced: it has no record any more, and neither a journal here nor the cluster's " +
		"history tells. Times count from the first evacuation, at %s"
	gapExactFencingTime = "the exact moment of the fencing: the clock of %s is not that of this machine, which saw the " +
		"record up to a second later"
	gapClockSkew = "how far the clock of %s, which has stamped the fencing, is from Nova's"
)
