// Package status builds what operators are told about the hosts, and renders it as a table, a live view, lines, JSON
// and a web page. It is pure: it reads no clock and opens no file or socket.
//
//	the store: records, windows, verifications --.                        .-> nova-evac status
//	the local supervisor: its entries, a census -+-> Build -> Snapshot ---+-> metrics, and the page
//	Pacemaker: grace periods, members, quorum ---'                        '-> event.Announcer -> the webhook
//
// Two readers fill Sources, and call Build: the command, and a supervisor's process for the other three channels.
// A new kind of entry is one row of the table in build.go, which says which entry of a host wins.
//
// An entry (Host) is one row of the status: a host, a controller, or "*" for all hosts. Its phase is that of the
// host's record, or says why a host without one is listed. Its cause is the finer reason for that. The census accounts
// for the compute hosts without an entry. Arrivals are the instances that have moved, with their verification. The
// headline is the first line, and says whether an operator has to act. It says "Nothing to do" only if no source is
// Unread. Warnings are about past failures, controllers and the hosts outside the cluster, and are no entries.
//
// An entry's reason and urgency are typed. Metrics, alerts and events use only those, so rewording a message cannot
// raise an alert. A missing or unknown urgency requires action. The reader applies the timeout (Host.UrgencyAt), so a
// host becomes overdue even if no supervisor writes.
package status
