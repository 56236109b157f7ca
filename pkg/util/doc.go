// Package util is the folder of the leaves, which know nothing of records, hosts or instances.
//
//	timing, loop, prefetch    assumed durations, waiting, and queries in the background
//	lists, parallel           filtering, and calls with a limit on their concurrency
//	safefile, systemca        files and certificates
//	mounts, procstat          the kernel's table of mounts, the mounts that a gate wants, and a process's start
//	screen, suggest           text for people
//
// A turn, in package loop, is the time at which a supervisor steps in for those before it.
package util
