package status

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Source is something that has to be read before the status may say that there is nothing to do. The values are labels
// of a metric, and stable.
type Source string

// The sources.
const (
	SourceRecords       Source = "records"
	SourceCluster       Source = "cluster"
	SourceNova          Source = "nova"
	SourceVerifications Source = "verifications"
	SourceMonitors      Source = "instance_monitors"
	SourceDisks         Source = "disks"
	SourceNetworks      Source = "network_agents"
	SourceFailures      Source = "past_failures"
	SourceOutside       Source = "outside_hosts"
	// SourceSupervisor is unread if the command gets no answer from the supervisor of its machine.
	SourceSupervisor Source = "supervisor"
)

// sourceNames has each source as a part of a sentence.
var sourceNames = map[Source]string{
	SourceRecords:       "the records of fenced hosts",
	SourceCluster:       "the cluster's state",
	SourceNova:          "Nova's compute services",
	SourceVerifications: "whether evacuated instances work",
	SourceMonitors:      "the instance monitors' findings",
	SourceDisks:         "whether the hosts' disks allow an evacuation",
	SourceNetworks:      "the hosts' network agents",
	SourceFailures:      "past failures",
	SourceOutside:       "the hosts outside the cluster",
	SourceSupervisor:    "what only a supervisor finds, such as crashed guests",
}

// SupervisorSources are the sources that a supervisor reads.
var SupervisorSources = []Source{
	SourceRecords, SourceCluster, SourceNova, SourceVerifications, SourceMonitors, SourceDisks, SourceNetworks,
	SourceFailures, SourceOutside,
}

// Unread are the sources that have not been read yet, or whose last reading has failed or is too old.
type Unread []Source

// With adds a source if isUnread is true. It does not modify u.
func (u Unread) With(source Source, isUnread bool) Unread {
	if !isUnread || u.Has(source) {
		return u
	}
	return append(slices.Clip(u), source)
}

// Without removes a source that the caller has read itself. It does not modify u.
func (u Unread) Without(source Source) Unread {
	return lists.Without(u, func(s Source) bool { return s == source })
}

// Has reports whether any of the sources is unread.
func (u Unread) Has(sources ...Source) bool {
	return slices.ContainsFunc(u, func(s Source) bool { return slices.Contains(sources, s) })
}

// MayHideEntries reports whether an entry that needs an operator may be missing, so that its absence does not show that
// its trouble is over. The alert rules have the same list. Without Nova, the entries say that it is unavailable.
func (u Unread) MayHideEntries() bool {
	return u.Has(SourceRecords, SourceCluster, SourceVerifications, SourceMonitors)
}

// mayHideUnprotected reports whether a host of the census may be counted as protected by mistake.
func (u Unread) mayHideUnprotected() bool { return u.Has(SourceRecords, SourceCluster, SourceDisks) }

// String returns a sentence that lists the sources, or "" if there are none.
func (u Unread) String() string {
	if len(u) == 0 {
		return ""
	}
	var names []string
	for _, source := range u {
		name, isKnown := sourceNames[source]
		if !isKnown { // the supervisor is of a later release
			name = string(source)
		}
		names = append(names, name)
	}
	return "Not known yet, or out of date: " + strings.Join(names, "; ") + "."
}

// hasReadAll reports whether everything is known that could ask for an operator.
func (v Viewer) hasReadAll() bool { return len(v.Unread) == 0 && v.Census.isChecked() }

// gaps returns a sentence for each thing that is not known, each with a leading space.
func (v Viewer) gaps() string {
	unread := v.Unread
	switch {
	case v.Census == nil:
	case v.Census.Starting: // that includes all else
		unread = nil
	case v.Census.NovaUnavailable:
		unread = unread.Without(SourceNova)
	}
	if len(unread) == 0 {
		return v.Census.gaps()
	}
	return v.Census.gaps() + " " + unread.String()
}
