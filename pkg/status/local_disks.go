package status

// LocalDisksNotChosen: running instances would wait for the host with their disks, only because nobody has chosen. The
// host is protected in every other way.
const LocalDisksNotChosen Cause = "local_disks_not_chosen"
