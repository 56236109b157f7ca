package hostmonitor

// This file classifies a host in the light of the others.

// fleet is all compute hosts, each classified by its own evidence.
type fleet struct {
	alone map[string]decision // by node
	found map[condition]bool
	// heard counts the spared hosts of which only Nova hears.
	heard int
	// noneFenceable is the result of allUnfenceable.
	noneFenceable []host
}

func classifyAlone(hosts []host) fleet {
	f := fleet{alone: map[string]decision{}, found: map[condition]bool{}, noneFenceable: allUnfenceable(hosts)}
	for _, h := range hosts {
		d := h.classify()
		f.alone[h.name], f.found[d.condition] = d, true
		if h.isHeardOnly(d.condition) {
			f.heard++
		}
	}
	return f
}

// jointRule classifies the hosts of which a fact about the fleet holds. c is the host's condition by its own evidence.
type jointRule struct {
	fact  func(f fleet, h host, c condition) bool
	judge func(host) condition
	text  string // the fact, for the log
}

// jointRules is ordered: the first fact that holds decides. A host to which none applies keeps its condition.
var jointRules = []jointRule{
	{fleet.isHeardAmongMany, always(onlyHeard), "only Nova hears from it, and from many others"},
	{fleet.isUnfenceableLikeAll, always(sharesCause), "no host can be fenced"},
	{fleet.isSilentWithOthers, always(silent), "spared and silent, like another host"},
	{fleet.isDownWithOthers, host.judgeNotUp, "down in Nova, like another host"},
}

func (f fleet) classify(h host) decision {
	for _, rule := range jointRules {
		if rule.fact(f, h, f.alone[h.name].condition) {
			return decision{rule.judge(h), rule.text}
		}
	}
	return f.alone[h.name]
}

func (h host) isHeardOnly(c condition) bool {
	return h.isHeard() && (c == onlyHeard || c == notMonitored)
}

// isHeardAmongMany reports whether only Nova hears from many hosts, and one of them is due. They have then lost the
// cluster's network, and none must be offered for fencing because it was the first.
func (f fleet) isHeardAmongMany(h host, c condition) bool {
	return h.isHeardOnly(c) && f.heard >= manyHosts && f.found[onlyHeard]
}

func (f fleet) isUnfenceableLikeAll(h host, c condition) bool {
	return len(f.noneFenceable) > 0 && !h.disarmed && (c == protected || c == unfenceable || c.isAboutDisks())
}

func (f fleet) isSilentWithOthers(h host, c condition) bool {
	return (c == pending || c == emptyAndDown) && f.found[silent] && h.isSilentAndSpared()
}

// isDownWithOthers ends a host's grace period early, so that hosts that fail together are named together.
func (f fleet) isDownWithOthers(h host, c condition) bool {
	isExcused := h.isSpared() || h.isInFirstBoot() || h.isExcusedByGap(h.doubtedSince)
	return c == pending && h.isDownInNova() && !isExcused && f.found[h.judgeNotUp()]
}
