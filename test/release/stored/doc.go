// Package stored tests the promise that whatever a release has stored opens whole in every later one.
//
// Each directory of testdata has what the program of one commit has really written, as ./record has saved it:
//
//	records, records.disarmed, records.verifications    values of the store in a file, each host at several times
//	property_set.xml                                    records and maintenance windows in the CIB
//	disabled_reasons                                    hosts and their reasons in Nova, with and without markers
//	journals/STORY/journal.jsonl                        a supervisor's whole journal
//	setup/before.xml, after.xml, undo.xml               a CIB around 'setup --apply', and the undo file
//
// A file is missing if the program wrote none. Never edit these files: if one does not open, mend its reader. Only
// meaning.txt is today's. It shows what the readers conclude from the records and the reasons, and -update writes it.
//
// Each directory of histories is a controller's history of outages, as TestHistoryOutlastsTheControllers in test/e2e has
// logged it. Add one when a key is added, and edit none.
//
// The recorder has no running cluster. So the data lacks what a program writes only in one, such as the keys of a
// clean shutdown, a cold start, a second power-on or a host's storage, the proofs of disks, and
// a reboot in the journal.
package stored
